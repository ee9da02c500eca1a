// How two members of a cluster with tls-cluster recognize each other outside the bus, without a cluster-secret.
//
// Each node announces the public half of an X25519 key (RFC 7748) in its record. Any two members can then compute a
// secret that no third party knows, and use it like a cluster-secret. Records travel only on the bus, so a certificate
// that has not joined the cluster is of no use on a client port, even if the cluster's CA has signed it.
#ifndef SKEIN_BUS_TRUST_MEMBER_KEY_H_
#define SKEIN_BUS_TRUST_MEMBER_KEY_H_

#include <memory>
#include <string>
#include <string_view>

#include "bus/trust/trust.h"

namespace skein::bus {

// Immutable. Any thread may use it.
class MemberKey {
 public:
  // The same seed gives the same key. Returns null if OpenSSL does not provide X25519.
  static std::shared_ptr<const MemberKey> FromSeed(const SecretKey& seed);

  // The value of NodeRecord::member_key.
  const std::string& public_key() const { return public_key_; }
  // Returns the secret that this node has in common with the owner of `public_key`, or null if that is not a valid key.
  SecretsPtr SharedWith(std::string_view public_key) const;

 private:
  MemberKey(const SecretKey& private_key, std::string public_key)
      : private_key_(private_key), public_key_(std::move(public_key)) {}

  const SecretKey private_key_;
  const std::string public_key_;
};
using MemberKeyPtr = std::shared_ptr<const MemberKey>;

}  // namespace skein::bus

#endif  // SKEIN_BUS_TRUST_MEMBER_KEY_H_
