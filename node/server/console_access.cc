#include "node/server/console_access.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "node/commands/table.h"

namespace skein::node {
namespace {

// The console shows what these commands return.
bool MayUseConsole(const User& user) {
  const std::vector<std::string_view> commands[] = {{"info"}, {"slowlog", "get"}, {"cluster", "nodes"}};
  return std::ranges::none_of(commands, [&](Args argv) { return bool{user.Check(*FindCommand(argv), argv, 0)}; });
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
          [user](uint32_t db, std::string_view key) { return user->AllowsReading(db, key); }};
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
  return {ConsoleIsOpen(*acl), config.protected_mode, log_in, data_user, config.http_data_access == "no"};
}

bool ExposesPasswords(const AccessControl& acl, const Config& config) {
  const bool offers_tls = config.tls_port != 0 || config.https_port != 0;
  return offers_tls && config.http_port != 0 && config.http_plain_logins && !ConsoleIsOpen(acl);
}

}  // namespace skein::node
