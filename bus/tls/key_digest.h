// Derives other keys from the private key of a node's certificate.
#ifndef SKEIN_BUS_TLS_KEY_DIGEST_H_
#define SKEIN_BUS_TLS_KEY_DIGEST_H_

#include <array>
#include <cstdint>
#include <string_view>

#include "bus/tls/tls.h"

namespace skein::bus {

// Computes the HMAC-SHA-256 of `purpose` under the key of tls-key-file. The result is as secret as that key. Returns
// false if OpenSSL cannot export the key.
bool DigestPrivateKey(const TlsContext& context, std::string_view purpose, std::array<uint8_t, 32>* digest);

}  // namespace skein::bus

#endif  // SKEIN_BUS_TLS_KEY_DIGEST_H_
