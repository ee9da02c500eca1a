#include "node/commands/working_memory.h"

#include <algorithm>

#include "absl/container/flat_hash_set.h"
#include "storage/algebra/sort.h"

namespace skein::node {

bool CheckCombinationMemory(Call& call, storage::SetOperation operation, std::span<const storage::Entry* const> sources,
                            bool stores) {
  if (!storage::MayRefuseMemory()) return true;
  const auto memory_of = [stores](const storage::Entry* source) {
    return source == nullptr ? 0 : MemoryToWrite(stores ? source->memory_usage() : 0, storage::CountSortItems(*source));
  };
  size_t bytes = memory_of(sources.front());
  absl::flat_hash_set<const storage::Entry*> seen = {sources.front()};
  for (const storage::Entry* const source : sources.subspan(1)) {
    if (!seen.insert(source).second) continue;
    if (operation == storage::SetOperation::kUnion) bytes += memory_of(source);
    if (operation == storage::SetOperation::kIntersection) bytes = std::min(bytes, memory_of(source));
  }
  return CheckAddressSpace(call, bytes);
}

}  // namespace skein::node
