#include <span>
#include <vector>

#include "node/commands/families.h"

namespace skein::node {

// Weak, so that tests can replace it with no_other_families.cc.
[[gnu::weak]] std::vector<std::span<const CommandSpec>> NodeFamilies() {
  return {ConnectionCommands(), ServerCommands(),    PersistenceCommands(), PubsubCommands(), ReplicationCommands(),
          ClusterCommands(),    ScriptingCommands(), SearchCommands(),      StandbyCommands()};
}

}  // namespace skein::node
