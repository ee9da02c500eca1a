// Estimates the memory that changes will take in an index, which is known only after they have been applied.
#ifndef SKEIN_NODE_SEARCH_INDEX_GROWTH_H_
#define SKEIN_NODE_SEARCH_INDEX_GROWTH_H_

#include <algorithm>
#include <cstdint>

#include "storage/base/address_space.h"

namespace skein::node {

// The approximate ratio of index memory to text size in the worst case, a text of short words that are all distinct.
inline constexpr uint64_t kLargestIndexGrowth = 24;

// Includes the doubling of a table in the existing indexes.
inline uint64_t AddressSpaceToIndex(uint64_t changed_bytes, uint64_t index_bytes) {
  return kLargestIndexGrowth * changed_bytes + index_bytes / 8;
}

// Whether changes of `changed_bytes` may be queued. This check requires more free address space than the worker's check
// before it applies them. `reusable_bytes` is address space that the workers have freed. It may be fragmented, so it
// reduces only the safety margin.
inline bool HasAddressSpaceToIndex(uint64_t changed_bytes, uint64_t index_bytes, uint64_t reusable_bytes) {
  constexpr uint64_t kLeastMargin = storage::kAddressSpaceMargin * 3 / 4, kMargin = 2 * storage::kAddressSpaceMargin;
  const uint64_t margin = kMargin - std::min(reusable_bytes, kMargin - kLeastMargin);
  return storage::LastMeasuredAddressSpace() >= margin + AddressSpaceToIndex(changed_bytes, index_bytes);
}

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_INDEX_GROWTH_H_
