#include <span>
#include <vector>

#include "node/commands/families.h"

namespace skein::node {

std::vector<std::span<const CommandSpec>> NodeFamilies() {
  return {ConnectionCommands(),  ServerCommands(),  PersistenceCommands(), PubsubCommands(),
          ReplicationCommands(), ClusterCommands(), ScriptingCommands()};
}

}  // namespace skein::node
