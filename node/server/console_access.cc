#include "node/server/console_access.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "node/commands/table.h"

namespace skein::node {
namespace {

bool MayRunInDatabase0(const User& user, const std::vector<std::string_view>& argv) {
  return !user.Check(*FindCommand(argv), argv, 0);
}

// The console shows what these commands return.
bool MayUseConsole(const User& user) {
  return MayRunInDatabase0(user, {"info"}) && MayRunInDatabase0(user, {"cluster", "nodes"});
}

// The slow log has the commands of all users, with any key or channel.
bool MaySeeWholeSlowLog(const User& user) {
  return MayRunInDatabase0(user, {"slowlog", "get"}) && user.AllowsChannel("*", /*is_pattern=*/true) &&
         std::ranges::any_of(user.rules().selectors, &Selector::ReadsEverything);
}

// Whether the member has the same user, with the same passwords and permissions. Nodes need not share their users.
bool HasSameUser(const proto::NodeStatus& member, const User& user) {
  return std::ranges::any_of(member.access().user(), [&user](const proto::AccessRules::User& theirs) {
    return theirs.name() == user.name() && theirs.digest() == user.digests().whole;
  });
}

bool ConsoleIsOpen(const AccessControl& acl) { return acl.open() && MayUseConsole(*acl.Find(kDefaultUser)); }

// Returns why http-data-access refuses such a request, or null. With "auto", the HTTP ports must not be an easier way
// to the data than the client ports, which a firewall or client certificates may protect in place of a password.
const char* DataRefusal(const Config& config, bool local_or_password) {
  if (config.http_data_access == "yes") return nullptr;
  if (config.http_data_access == "no") return "This node shows no keys or clients, because http-data-access is no.";
  if (config.port == 0 && (config.tls_port == 0 || config.tls_auth_clients == "yes")) {
    return "This node admits only clients with a certificate or on its Unix socket, and the console can check neither. "
           "To show keys and clients nevertheless, set http-data-access yes.";
  }
  return local_or_password ? nullptr
                           : "Without a password, the console shows keys and clients only on localhost. Set "
                             "requirepass, or http-data-access yes.";
}

ConsoleUser ConsoleUserOf(const UserPtr& user, std::string_view password) {
  const auto may_run = [user](uint32_t db, Args argv) {
    const CommandSpec* const spec = FindCommand(argv);
    return spec != nullptr && !user->Check(*spec, argv, db);
  };
  // A user without a password accepts any, so passing it on would let a stranger try passwords on other nodes.
  return {user->name(), std::string(user->rules().nopass ? "" : password), may_run,
          [user](uint32_t db, std::string_view key) { return user->AllowsReading(db, key); },
          [user](const proto::NodeStatus* member) {
            return MaySeeWholeSlowLog(*user) && (member == nullptr || HasSameUser(*member, *user));
          }};
}

}  // namespace

ConsoleAccess ConsoleAccessOf(AccessControl* acl, const Config& config) {
  const auto log_in = [acl](std::string_view name, std::string_view password) {
    const UserPtr user = acl->Authenticate(name, password, "console", /*session=*/nullptr);
    if (user == nullptr) return ConsoleAccess::Login::kRejected;
    return MayUseConsole(*user) ? ConsoleAccess::Login::kAccepted : ConsoleAccess::Login::kNotPermitted;
  };
  const auto data_user = [acl, for_known = DataRefusal(config, true), for_anonymous = DataRefusal(config, false)](
                             std::string_view name, std::string_view password,
                             bool local) -> absl::StatusOr<ConsoleUser> {
    const UserPtr user = acl->Authenticate(name, password, "console", /*session=*/nullptr);
    if (user == nullptr) return absl::PermissionDeniedError("The user name or the password is wrong.");
    const char* const refusal = local || !user->rules().nopass ? for_known : for_anonymous;
    if (refusal != nullptr) return absl::PermissionDeniedError(refusal);
    return ConsoleUserOf(user, password);
  };
  const auto is_command = [](std::string_view word) { return FindCommand(Args(&word, 1)) != nullptr; };
  return {ConsoleIsOpen(*acl), config.protected_mode, log_in, data_user, is_command};
}

bool ExposesPasswords(const AccessControl& acl, const Config& config) {
  const bool offers_tls = config.tls_port != 0 || config.https_port != 0;
  return offers_tls && config.http_port != 0 && config.http_plain_logins && !ConsoleIsOpen(acl);
}

}  // namespace skein::node
