// An ACL user. A User never changes: ACL SETUSER makes a new one, and marks the old one as outdated.
#ifndef SKEIN_NODE_ACL_USER_H_
#define SKEIN_NODE_ACL_USER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "node/acl/selector.h"
#include "node/api/login.h"

namespace skein::node {

// The context needed to parse ACL rules.
struct AclEnvironment {
  CommandTable commands;
  bool all_channels = false;  // acl-pubsub-default
};

// A rule that could not be applied.
struct RuleError {
  std::string rule;  // empty: `reason` is a whole sentence
  std::string reason;
};

struct UserRules {
  // A disabled user without passwords or permissions.
  explicit UserRules(const AclEnvironment& env) : selectors{Selector(env.all_channels)} {}

  // A selector in parentheses may span several arguments. After an error, the object is partly changed.
  std::optional<RuleError> Apply(Args words, const AclEnvironment& env);
  // Returns ACL rules that reproduce this user.
  std::string Describe() const;
  std::vector<std::string_view> Flags() const;

  bool enabled = false, nopass = false;
  bool skip_sanitize = false;          // only stored: Skein validates every payload
  std::vector<std::string> passwords;  // SHA-256, in hexadecimal
  std::vector<Selector> selectors;     // the first holds the rules outside parentheses
};

// Digests for comparing a user with the same user on another node.
struct UserDigests {
  uint64_t permissions = 0;
  uint64_t without_passwords = 0;  // the name, the flags and the permissions
  uint64_t whole = 0;              // also the passwords, in any order
  bool reaches_data = false;       // The user is enabled, and may use keys, replicate, or change users.
};

class User {
 public:
  // `id` stays the same until the user is deleted or disabled, which ends its logins. It is never reused.
  // `version` grows with each change.
  User(std::string name, uint64_t id, UserRules rules, uint64_t version = 0,
       std::shared_ptr<const User> recheck = nullptr);

  const std::string& name() const { return name_; }
  uint64_t id() const { return id_; }
  uint64_t version() const { return version_; }
  // The version of this user that older logins have to satisfy (AccessControl::RecheckLogins), or null.
  const std::shared_ptr<const User>& recheck() const { return recheck_; }
  const UserRules& rules() const { return rules_; }
  const UserDigests& digests() const { return digests_; }

  bool AcceptsPassword(std::string_view password) const;
  bool Accepts(const Login& login) const;
  // Whether the user needs no password, or has one with this PasswordTag.
  bool AcceptsTag(uint64_t tag) const;
  Denial Check(const CommandSpec& spec, Args argv, uint32_t db) const;
  bool AllowsChannel(std::string_view channel, bool is_pattern) const;
  // The user of a replica or an archive has no rules about keys or databases. Other rules must cover all keys.
  bool MayCopyEverything() const;
  // Checks only the key and database permissions, not the allowed commands.
  bool AllowsReading(uint32_t db, std::string_view key) const;

  // Whether this version of the user has all permissions, even if it is outdated.
  bool allows_all() const { return allows_all_; }
  // Whether the user has all permissions and is not outdated. This is the only cost of ACLs for such a user.
  bool needs_no_check() const { return state_.load(std::memory_order_relaxed) == State::kUnrestricted; }
  bool outdated() const { return state_.load(std::memory_order_relaxed) == State::kOutdated; }
  void MarkOutdated() const { state_.store(State::kOutdated); }

 private:
  enum class State : uint8_t { kUnrestricted, kRestricted, kOutdated };

  const std::string name_;
  const uint64_t id_, version_;
  const std::shared_ptr<const User> recheck_;
  const UserRules rules_;
  const UserDigests digests_;
  const bool allows_all_;
  mutable std::atomic<State> state_;
};

using UserPtr = std::shared_ptr<const User>;

Login PasswordLogin(std::string_view password);
// Tells another node which of a user's passwords the login has used. It is no substitute for the password.
uint64_t PasswordTag(const Login& login);

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_USER_H_
