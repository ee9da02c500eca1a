// Finds out in advance whether the system would refuse memory, because most allocations end the process if they fail.
//
// Linux refuses memory under RLIMIT_AS, RLIMIT_DATA and strict overcommit. These limits count mapped addresses, which
// the allocator reuses but never returns. Work that can fail therefore asks first, and is refused while a margin is
// left for the small allocations of all other work. A cgroup refuses nothing and kills the process instead, so large
// amounts are also compared with the limit that SetResidentLimit has given.
//
// Any thread may call these functions.
#ifndef SKEIN_STORAGE_BASE_ADDRESS_SPACE_H_
#define SKEIN_STORAGE_BASE_ADDRESS_SPACE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"

namespace skein::storage {

inline constexpr size_t kAddressSpaceMargin = size_t{32} << 20;
// Smaller amounts are checked only while the address space is low.
inline constexpr size_t kLargeAllocation = size_t{1} << 20;
// A write can exist at once in the keyspace, in the buffer of the log, and in the backlog.
inline constexpr size_t kCopiesOfWrite = 3;

namespace address_space_internal {
extern std::atomic<size_t> measured, resident_limit;
bool Probe(size_t bytes);
}  // namespace address_space_internal

// Returns how many more bytes the process may map, or SIZE_MAX if nothing limits that. It does not allocate.
size_t MeasureAddressSpace();
// These three describe the latest measurement.
inline size_t LastMeasuredAddressSpace() { return address_space_internal::measured.load(std::memory_order_relaxed); }
inline bool IsAddressSpaceLimited() { return LastMeasuredAddressSpace() != SIZE_MAX; }
inline bool IsAddressSpaceLow() { return LastMeasuredAddressSpace() < 2 * kAddressSpaceMargin; }

// Refuses large allocations that would take the resident memory of the process past `bytes`. 0 means no limit.
void SetResidentLimit(size_t bytes);
// Whether CanAllocate can refuse anything, so that an estimate is worth computing.
inline bool MayRefuseMemory() {
  return IsAddressSpaceLimited() || address_space_internal::resident_limit.load(std::memory_order_relaxed) != 0;
}

// Whether the calling thread can allocate `bytes` now. Near the limit, this moves the addresses into the thread's arena
// of the allocator, so that another loop cannot take them first.
inline bool CanAllocate(size_t bytes) {
  return (bytes < kLargeAllocation && !IsAddressSpaceLow()) || address_space_internal::Probe(bytes);
}
// Like CanAllocate, but reports a refusal as a ResourceExhausted status that tells the operator what to do.
absl::Status CheckAllocation(size_t bytes);
absl::Status AllocationRefusal(size_t bytes);

// Whether a buffer may map `bytes` by itself. Such buffers are returned soon, so they may use half of the margin.
bool CanMap(size_t bytes);

// For the allocator's hooks: the calling thread has its own arena, whose hooks keep the margin while IsProbing is true.
void NoteOwnArena(unsigned arena);
bool IsProbing();

struct MemoryRefusals {
  uint64_t count = 0;
  bool recent = false;  // the last refusal was less than five minutes ago
};
MemoryRefusals ReadMemoryRefusals();
void ResetMemoryRefusals();

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_ADDRESS_SPACE_H_
