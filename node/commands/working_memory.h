// For commands that turn a small request into a large allocation.
#ifndef SKEIN_NODE_COMMANDS_WORKING_MEMORY_H_
#define SKEIN_NODE_COMMANDS_WORKING_MEMORY_H_

#include <cstddef>
#include <string>

#include "node/api/call.h"
#include "node/api/node.h"

namespace skein::node {

// Whether the command can safely allocate `bytes`; if not, writes the error.
inline bool CheckWorkingMemory(Call& call, size_t bytes) {
  // An import of an append-only file runs without a node.
  if (call.node == nullptr || call.node->HasWorkingMemory(bytes)) return true;
  call.reply->Error("OOM the command needs " + std::to_string(bytes) +
                    " bytes, too much of the available memory; use a smaller request or add memory");
  return false;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_WORKING_MEMORY_H_
