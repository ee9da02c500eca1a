// The users that a configuration defines: by `user` lines, by `aclfile`, and by `requirepass`.
#ifndef SKEIN_NODE_ACL_USER_DEFINITIONS_H_
#define SKEIN_NODE_ACL_USER_DEFINITIONS_H_

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "node/acl/user.h"
#include "node/config/config.h"

namespace skein::node {

inline constexpr std::string_view kDefaultUser = "default";
inline constexpr size_t kMaxUsers = 100'000;

using UserDefinitions = std::map<std::string, UserRules, std::less<>>;

absl::Status CheckUserName(std::string_view name);
// Replaces the passwords as requirepass does. Empty: no password is needed.
void SetOnlyPassword(const std::string& password, const AclEnvironment& env, UserRules* user);
// The default user if no rule defines it.
UserRules ImplicitDefaultUser(const std::string& requirepass, const AclEnvironment& env);
// A relative name is resolved in the data folder.
std::string AclFilePath(const Config& config);

// Always includes the default user. `has_default`, unless null, is set to whether a rule defines that user. An error
// names the line, and never contains a password.
absl::StatusOr<UserDefinitions> ReadUserDefinitions(const Config& config, const AclEnvironment& env,
                                                    bool* has_default = nullptr);
// Gives the default user of an ACL file the passwords of `current`, if the file defines it. Keeps all other lines.
absl::Status SaveDefaultPasswords(const std::string& path, const UserRules& current, const AclEnvironment& env);

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_USER_DEFINITIONS_H_
