// For commands that turn a small request into a large allocation.
#ifndef SKEIN_NODE_COMMANDS_WORKING_MEMORY_H_
#define SKEIN_NODE_COMMANDS_WORKING_MEMORY_H_

#include <cstddef>
#include <span>
#include <string>

#include "node/api/allocation_check.h"
#include "node/api/call.h"
#include "node/api/node.h"
#include "storage/algebra/set_combination.h"

namespace skein::node {

// Whether the command can safely allocate `bytes`; if not, writes the error.
inline bool CheckWorkingMemory(Call& call, size_t bytes) {
  // An import of an append-only file runs without a node.
  if (call.node == nullptr || call.node->HasWorkingMemory(bytes)) return CheckAddressSpace(call, bytes);
  call.reply->Error("OOM the command needs " + std::to_string(bytes) +
                    " bytes, too much of the available memory; use a smaller request or add memory");
  return false;
}

// The same for a union, intersection or difference of sets or sorted sets. A missing key is null.
bool CheckCombinationMemory(Call& call, storage::SetOperation operation, std::span<const storage::Entry* const> sources,
                            bool stores);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_WORKING_MEMORY_H_
