// How two members of a cluster recognize each other without a cluster-secret, on the bus and on their client ports.
//
// Each node keeps an X25519 key (RFC 7748) in its state file, and announces the public half in its record. Any two
// members can then compute a secret that no third party knows, and use it like a cluster-secret.
#ifndef SKEIN_BUS_TRUST_MEMBER_KEY_H_
#define SKEIN_BUS_TRUST_MEMBER_KEY_H_

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "bus/trust/trust.h"

namespace skein::bus {

inline constexpr size_t kMemberKeyBytes = 32;

// Immutable. Any thread may use it.
class MemberKey {
 public:
  // The same seed gives the same key. Returns null if OpenSSL does not provide X25519.
  static std::shared_ptr<const MemberKey> FromSeed(const SecretKey& seed);

  // Continues with the key whose private_key() was saved. Generates a new one if `saved` is not such a value.
  static std::shared_ptr<const MemberKey> LoadOrGenerate(std::string_view saved);

  // The value of NodeState::private_member_key.
  std::string private_key() const { return {private_key_.bytes.begin(), private_key_.bytes.end()}; }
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
