#include "node/acl/command_renames.h"

#include <algorithm>

#include "node/api/unsupported_commands.h"
#include "node/config/text.h"
#include "node/util/words.h"

namespace skein::node {

absl::StatusOr<CommandRenames> CommandRenames::Of(const Config& config, CommandLookup lookup) {
  CommandRenames renames(lookup);
  const auto find = [&](std::string_view name) { return renames.Find({&name, 1}); };
  const auto set = [&](std::string_view name, const CommandSpec* spec) {
    renames.names_[LowerAscii(name)] = spec;
    renames.longest_name_ = std::max(renames.longest_name_, name.size());
  };
  for (const auto& [from, to] : config.renamed_commands) {
    const auto refuse = [name = from](const char* why) {
      return absl::InvalidArgumentError(Cat("'rename-command ", name, "': ", why));
    };
    const CommandSpec* const spec = find(from);
    if (spec == nullptr && !UnsupportedReason(from).empty()) continue;
    if (spec == nullptr) return refuse("No such command in rename-command");
    if (config.cluster_enabled && IsWord(spec->name, "cluster")) {
      return refuse("nodes need this command for replication and migration; restrict it with ACL rules instead");
    }
    set(from, nullptr);
    // Whoever hides PSYNC wants no replicas.
    if (IsWord(spec->name, "psync")) set("logsync", nullptr);
    if (to.empty()) continue;
    if (find(to) != nullptr) return refuse("Target command name already exists");
    set(to, spec);
  }
  return renames;
}

const CommandSpec* CommandRenames::FindRenamed(Args argv) const {
  const auto renamed = argv.empty() || argv[0].size() > longest_name_ ? names_.end() : names_.find(LowerAscii(argv[0]));
  if (renamed == names_.end()) return lookup_(argv);
  if (renamed->second == nullptr || argv.size() == 1) return renamed->second;
  const std::string_view words[] = {renamed->second->name, argv[1]};
  return lookup_(Args(words));
}

}  // namespace skein::node
