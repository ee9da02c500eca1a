#include "node/server/console_access.h"

#include <algorithm>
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

}  // namespace

ConsoleAccess ConsoleAccessOf(AccessControl* acl, const Config& config) {
  const auto log_in = [acl](std::string_view name, std::string_view password) {
    const UserPtr user = acl->Authenticate(name, password, "console", /*session=*/nullptr);
    if (user == nullptr) return ConsoleAccess::Login::kRejected;
    return MayUseConsole(*user) ? ConsoleAccess::Login::kAccepted : ConsoleAccess::Login::kNotPermitted;
  };
  return {ConsoleIsOpen(*acl), config.protected_mode, log_in};
}

bool ExposesPasswords(const AccessControl& acl, const Config& config) {
  const bool offers_tls = config.tls_port != 0 || config.https_port != 0;
  return offers_tls && config.http_port != 0 && config.http_plain_logins && !ConsoleIsOpen(acl);
}

}  // namespace skein::node
