#include "bus/tls/key_digest.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "bus/tls/context.h"

namespace skein::bus {

bool DigestPrivateKey(const TlsContext& context, std::string_view purpose, std::array<uint8_t, 32>* digest) {
  const EVP_PKEY* const key = SSL_CTX_get0_privatekey(static_cast<const TlsContextImpl&>(context).server());
  unsigned char* encoded = nullptr;
  const int size = i2d_PrivateKey(key, &encoded);
  const auto* const text = reinterpret_cast<const unsigned char*>(purpose.data());
  const bool done = size > 0 && HMAC(EVP_sha256(), encoded, size, text, purpose.size(), digest->data(), nullptr);
  if (size > 0) OPENSSL_clear_free(encoded, static_cast<size_t>(size));
  if (!done) ERR_clear_error();
  return done;
}

}  // namespace skein::bus
