// rename-command: the names under which clients and scripts find commands.
#ifndef SKEIN_NODE_ACL_COMMAND_RENAMES_H_
#define SKEIN_NODE_ACL_COMMAND_RENAMES_H_

#include <functional>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "node/api/command.h"
#include "node/config/config.h"

namespace skein::node {

// Immutable, so any thread may use it.
class CommandRenames {
 public:
  explicit CommandRenames(CommandLookup lookup) : lookup_(lookup) {}
  static absl::StatusOr<CommandRenames> Of(const Config& config, CommandLookup lookup);

  // As CommandLookup, with the new names.
  const CommandSpec* Find(Args argv) const { return names_.empty() ? lookup_(argv) : FindRenamed(argv); }

 private:
  const CommandSpec* FindRenamed(Args argv) const;

  CommandLookup lookup_;
  // By lower-case name. Null: the name no longer exists.
  std::map<std::string, const CommandSpec*, std::less<>> names_;
  size_t longest_name_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_COMMAND_RENAMES_H_
