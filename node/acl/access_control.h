// The users of a node, and the one check that decides whether a command may run.
//
// A session keeps a pointer to its User, so a check takes no lock. After a change that User is marked as outdated, and
// the session fetches the new one before its next command.
#ifndef SKEIN_NODE_ACL_ACCESS_CONTROL_H_
#define SKEIN_NODE_ACL_ACCESS_CONTROL_H_

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "node/acl/acl_log.h"
#include "node/acl/administrators.h"
#include "node/acl/command_renames.h"
#include "node/acl/user.h"
#include "node/acl/user_definitions.h"
#include "node/api/session.h"
#include "node/config/config.h"
#include "storage/base/mutex.h"

namespace skein::node {

// The name with which other nodes log in (node/catalog/member_login.h). No ACL user can have a space in its name.
inline constexpr std::string_view kMemberUser = "(cluster member)";

// Thread-safe, except for Start.
class AccessControl {
 public:
  // Returns a client's line of CLIENT LIST. Called on the client's loop.
  using DescribeClient = std::string (*)(Session&);

  AccessControl(CommandTable commands, CommandLookup lookup, DescribeClient describe_client);

  // Reads the users and the renamed commands, before any loop runs.
  absl::Status Start(const Config& config);
  // Applies the directives that can change at run time, other than requirepass.
  void Configure(const Config& config);

  const CommandRenames& renames() const { return renames_; }
  const Administrators& administrators() const { return administrators_; }
  AclLog& log() { return log_; }
  AclEnvironment environment() const { return {commands_, all_channels_.load(std::memory_order_relaxed)}; }

  // ---- Users. A change is all or nothing.
  UserPtr Find(std::string_view name) const;
  std::vector<UserPtr> All() const;  // by name
  // The error's message is the whole reply.
  absl::Status SetUser(std::string_view name, Args rules);
  // Returns how many of the users existed. `names` must not include the default user.
  size_t DeleteUsers(Args names);
  // Defines and deletes users. The default user is never deleted.
  void Update(UserDefinitions defined, const std::vector<std::string>& deleted);
  // Revokes the existing logins of these users that their present rules would refuse. An ordinary change of
  // passwords keeps existing logins; this method is for a change that has reached the node late.
  void RecheckLogins(const std::vector<std::string>& names);
  void SetRequirepass(const std::string& password);
  // Replaces all users with those that the configuration or its aclfile defines.
  absl::Status Load(const Config& config);
  absl::Status Save(const std::string& path) const;
  // For CONFIG REWRITE: an aclfile overrides requirepass at startup, so a changed password is written there too.
  absl::Status SaveRequirepass(const Config& config);
  // Puts the present users into a configuration that is about to be rewritten.
  void Export(Config* config) const;

  // ---- Sessions
  // Whether new clients are the default user without AUTH.
  bool open() const { return open_.load(std::memory_order_relaxed); }
  // Makes the client the default user, as a new connection is.
  void Reset(ClientState* client) const;
  // Gives the client all permissions. The node uses this for its own connections.
  void GrantAll(ClientState* client) const;
  const UserPtr& member() const { return member_; }
  // Failures are logged. `session` may be null, as for the console.
  UserPtr Authenticate(std::string_view name, std::string_view password, std::string_view command, Session* session);
  // Logs the client in as the first of these users that exists and is enabled.
  void AuthenticateByCertificate(const std::vector<std::string>& names, Session& session);
  // Replaces an outdated user. Returns false if the user has been deleted or disabled since, even if it is back by now.
  // The replacement then has no permissions.
  bool Refresh(UserPtr* user) const { return !(*user)->outdated() ? (*user)->id() != kDeletedId : Replace(user); }
  // The same, but it also returns false if the client's login has been revoked. A client that has not logged in
  // outlasts the disabling of the default user.
  bool Refresh(ClientState* client) const {
    if (!client->account->outdated()) return client->account->id() != kDeletedId;
    return Replace(client);
  }
  // Whether a connection has to be closed: `user` has been deleted or disabled, or RecheckLogins has revoked the login.
  // `stream`, unless null, is a keyless command that keeps sending data to the connection. The user must still be
  // allowed to run that command too.
  bool Revokes(UserPtr user, const Login& login, const CommandSpec* stream = nullptr) const;

  // ---- The check
  // Returns the error reply, or nothing if the user may run the command. A denial is logged.
  std::optional<std::string> Authorize(const User& user, const CommandSpec& spec, Args argv, uint32_t db,
                                       AclContext context, Session* session) {
    if (user.allows_all()) return std::nullopt;
    const Denial denial = user.Check(spec, argv, db);
    if (!denial) return std::nullopt;
    return Deny(denial, user, spec, argv, context, session);
  }
  // Whether the session's user may run the command on all keys of database 0 that have these prefixes. A denial is
  // logged.
  bool AuthorizePrefixes(const CommandSpec& spec, Args argv, std::span<const std::string> prefixes, bool writes,
                         AclContext context, Session* session);

 private:
  static constexpr uint64_t kDeletedId = 0, kSuperuserId = 1, kMemberId = 2;

  void Put(std::string_view name, UserRules rules, UserPtr recheck = nullptr) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool Replace(UserPtr* user, const Login* login = nullptr) const;
  bool Replace(ClientState* client) const;
  std::string Deny(const Denial& denial, const User& user, const CommandSpec& spec, Args argv, AclContext context,
                   Session* session);
  void Record(Denial::Reason reason, AclContext context, std::string object, std::string_view user, Session* session);

  const CommandTable commands_;
  const CommandLookup lookup_;
  const DescribeClient describe_client_;
  const UserPtr superuser_, member_;
  CommandRenames renames_;
  Administrators administrators_{lookup_};
  std::atomic<bool> open_{false}, all_channels_{false};
  AclLog log_;
  mutable storage::Mutex file_mutex_;  // orders ACL SAVE and ACL LOAD
  mutable storage::Mutex mutex_;
  std::map<std::string, UserPtr, std::less<>> users_ ABSL_GUARDED_BY(mutex_);
  bool requirepass_unsaved_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t next_id_ ABSL_GUARDED_BY(mutex_) = kMemberId + 1;
};

// Makes the client this user.
inline void LogIn(UserPtr user, const Login& login, ClientState* client) {
  client->login = login;
  client->login.user_version = user->version();
  client->account = std::move(user);
  client->authenticated = true;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_ACCESS_CONTROL_H_
