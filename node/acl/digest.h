// Short digests with which nodes compare their state. They are the same in every release and on every machine.
#ifndef SKEIN_NODE_ACL_DIGEST_H_
#define SKEIN_NODE_ACL_DIGEST_H_

#include <openssl/sha.h>

#include <cstdint>
#include <string_view>

namespace skein::node {

// The first 64 bits of SHA-256.
inline uint64_t Digest64(std::string_view bytes) {
  unsigned char hash[SHA256_DIGEST_LENGTH];
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), hash);
  uint64_t digest = 0;
  for (int i = 0; i < 8; ++i) digest = digest << 8 | hash[i];
  return digest;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_DIGEST_H_
