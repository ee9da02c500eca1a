// Refuses a command before it starts if the system would refuse its memory. See storage/base/address_space.h.
#ifndef SKEIN_NODE_API_ALLOCATION_CHECK_H_
#define SKEIN_NODE_API_ALLOCATION_CHECK_H_

#include <cstddef>
#include <string>

#include "node/api/call.h"
#include "storage/base/address_space.h"

namespace skein::node {

// An upper estimate of what a command needs for each argument or element that it handles, besides its text.
inline constexpr size_t kMemoryPerElement = 128;

// The memory for storing and logging `elements` that have `bytes` in total.
constexpr size_t MemoryToWrite(size_t bytes, size_t elements) {
  return storage::kCopiesOfWrite * bytes + kMemoryPerElement * elements;
}

inline size_t MemoryToWrite(Args words) {
  size_t bytes = 0;
  for (const std::string_view word : words) bytes += word.size();
  return MemoryToWrite(bytes, words.size());
}

// The memory for the value's DUMP payload, whose buffer may double once.
inline size_t MemoryToSerialize(const storage::Entry& entry) { return 3 * entry.memory_usage(); }

// Small amounts are always allowed, so that reads and deletions work on a full node.
inline bool FitsAddressSpace(size_t bytes) { return bytes < storage::kLargeAllocation || storage::CanAllocate(bytes); }

inline std::string AllocationError(size_t bytes) {
  return "OOM " + std::string(storage::AllocationRefusal(bytes).message());
}

// Returns false, and writes the error, if the command cannot allocate `bytes`.
inline bool CheckAddressSpace(Call& call, size_t bytes) {
  if (FitsAddressSpace(bytes)) return true;
  call.reply->Error(AllocationError(bytes));
  return false;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_API_ALLOCATION_CHECK_H_
