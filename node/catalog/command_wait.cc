#include "node/catalog/command_wait.h"

#include <string_view>

#include "node/acl/access_control.h"
#include "node/catalog/catalog_service.h"
#include "node/catalog/entries.h"
#include "node/config/common_directives.h"
#include "node/util/clock.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

bool RejectsLogin(Node& node, std::string_view name, std::string_view password) {
  if (name == kMemberUser) return false;
  const UserPtr user = node.acl()->Find(name);
  return user == nullptr || !user->AcceptsPassword(password);
}

bool IsFailingLogin(Node& node, std::string_view command, Args argv) {
  if (command == "auth" && argv.size() == 2)
    return node.acl()->Find(kDefaultUser)->rules().nopass || RejectsLogin(node, kDefaultUser, argv[1]);
  if (command == "auth") return RejectsLogin(node, argv[1], argv[2]);
  if (command != "hello") return false;
  for (size_t i = 2; i + 2 < argv.size(); i += 2) {
    if (IsWord(argv[i], "AUTH")) return RejectsLogin(node, argv[i + 1], argv[i + 2]);
  }
  return false;
}

bool NamesPassword(Args argv) {
  for (size_t i = 2; i < argv.size(); i += 2) {
    if (IsWord(argv[i], "REQUIREPASS")) return true;
  }
  return false;
}

bool IsSharedChange(const Config& config, const CommandSpec& spec, Args argv) {
  const std::string_view parent = spec.parent != nullptr ? spec.parent : "", name = spec.name;
  if (parent == "acl") return name == "setuser" || name == "deluser" || name == "load";
  if (parent == "function") return (spec.flags & kFlagWrite) != 0;
  if (parent == "config") return name == "set" && (NamesPassword(argv) || NamesSharedSetting(config, argv));
  return name == "shared-state" && !IsWord(argv[2], "STATUS") && !IsWord(argv[2], "DIRECTIVES");
}

bool MayPublish(const CommandSpec& spec) {
  return (spec.flags & kFlagPubsub) != 0 || RunsScript(spec) || std::string_view(spec.name) == "exec";
}

}  // namespace

bool AwaitsSharedState(Node& node, const CommandSpec& spec, Args argv, bool monitored) {
  CatalogService& catalog = *node.catalog();
  const bool is_shown = monitored && argv.size() > 1 && (spec.flags & kFlagAdmin) == 0;
  if ((is_shown || MayPublish(spec)) && ReadMonoMs() >= catalog.awake_until_ms()) return true;
  if (!catalog.IsSettling()) [[likely]]
    return false;
  if (std::string_view(spec.name) == "monitor") return catalog.current_until_ms() == 0;
  const ConfigPtr config = node.config();
  if ((spec.flags & kFlagAsksOwners) != 0) return Sharded(*config);
  const CatalogReport report = catalog.report();
  if (report.active || report.blocked || report.locked) return false;
  return IsSharedChange(*config, spec, argv) || IsFailingLogin(node, spec.name, argv);
}

bool KnowsCurrentUsers(Node& node, int64_t now_ms) { return now_ms < node.catalog()->current_until_ms(); }

bool NamesSharedSetting(const Config& config, Args argv) {
  for (size_t i = 2; i < argv.size(); i += 2) {
    const Directive* const directive = FindDirective(argv[i]);
    if (directive != nullptr && IsCommonDirective(*directive) && !IsLocalEntry(config, kSettingPrefix, directive->name))
      return true;
  }
  return false;
}

}  // namespace skein::node
