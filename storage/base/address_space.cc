#include "storage/base/address_space.h"

#include <jemalloc/jemalloc.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <string>

#include "storage/base/system_file.h"

// Present when jemalloc is linked.
extern "C" decltype(mallctl) mallctl __attribute__((weak));

namespace skein::storage {
namespace {

using Clock = std::chrono::steady_clock;

// A smaller probe could be served from the thread's cache, which says nothing about other sizes.
constexpr size_t kSmallestProbe = size_t{64} << 10;
constexpr size_t kMostProbeBlocks = (kAddressSpaceMargin + 2 * kLargeAllocation) / kSmallestProbe;
// With room for so many requests of the same size, threads that ask at once cannot exhaust the limit.
constexpr size_t kAmpleFactor = 16;

std::atomic<uint64_t> refusal_count{0};
std::atomic<Clock::time_point> last_refusal{Clock::time_point()};

thread_local unsigned own_arena = 0;  // 0: the thread shares the allocator's default arenas
// The allocator's count of all bytes that the thread has ever allocated, and the value up to which a probe holds.
thread_local const uint64_t* allocated_by_thread = nullptr;
thread_local uint64_t probed_until = 0;
// Volatile, because the compiler assumes that malloc reads no variable.
thread_local volatile bool probing = false;

size_t Remaining(uint64_t limit, const char* path, const char* usage) {
  uint64_t kilobytes = 0;
  // A process without a free descriptor cannot open the file, and relies on its previous measurement.
  if (!ReadSystemNumber(path, usage, &kilobytes)) {
    return std::min<uint64_t>(limit, address_space_internal::measured.load(std::memory_order_relaxed));
  }
  return limit - std::min(limit, kilobytes << 10);
}

size_t LeftUnderRlimit(int resource, const char* usage) {
  rlimit limit{};
  if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return SIZE_MAX;
  return Remaining(limit.rlim_cur, "/proc/self/status", usage);
}

size_t LeftUnderCommitLimit() {
  static const bool strict = [] {
    uint64_t mode = 0;
    return ReadSystemNumber("/proc/sys/vm/overcommit_memory", "", &mode) && mode == 2;
  }();
  uint64_t kilobytes = 0;
  if (!strict || !ReadSystemNumber("/proc/meminfo", "CommitLimit:", &kilobytes)) return SIZE_MAX;
  return Remaining(kilobytes << 10, "/proc/meminfo", "Committed_AS:");
}

// Returns whether `count` blocks of `bytes` each can exist at once.
bool AllocateAndFree(size_t bytes, size_t count = 1) {
  std::array<void* volatile, kMostProbeBlocks> blocks{};  // volatile, or the compiler would remove the calls
  size_t allocated = 0;
  probing = true;
  while (allocated < count) {
    void* const block = std::malloc(bytes);
    if (block == nullptr) break;
    blocks.at(allocated++) = block;
  }
  probing = false;
  for (size_t i = 0; i < allocated; ++i) std::free(blocks[i]);
  return allocated == count;
}

// Until free extents are purged, jemalloc neither merges small ones nor splits a large one for small requests.
void PurgeOwnArena() {
  mallctl(("arena." + std::to_string(own_arena) + ".purge").c_str(), nullptr, nullptr, nullptr, 0);
}

bool ProbeOwnArena(size_t bytes) {
  PurgeOwnArena();
  if (!AllocateAndFree(bytes)) return false;
  PurgeOwnArena();
  return true;
}

// What work that cannot fail has taken from the margin stays in the arena when it is freed. Data must leave that much
// unused, or the same work would take more of the margin next time.
bool ProbeForSmallWork() {
  if (*allocated_by_thread < probed_until) return true;
  const size_t taken = kAddressSpaceMargin - std::min(kAddressSpaceMargin, MeasureAddressSpace());
  const size_t count = (taken + 2 * kLargeAllocation) / kSmallestProbe;
  if (!AllocateAndFree(kSmallestProbe, count)) {
    PurgeOwnArena();
    if (!AllocateAndFree(kSmallestProbe, count)) return false;
  }
  PurgeOwnArena();
  probed_until = *allocated_by_thread + kLargeAllocation;
  return true;
}

// No hook keeps the margin here, so a new mapping must either leave some of it or be impossible.
bool ProbeSharedArena(size_t bytes, size_t left) {
  return (left < bytes || left - bytes >= kAddressSpaceMargin / 2) && AllocateAndFree(bytes);
}

bool FitsResidentLimit(size_t bytes) {
  constexpr size_t kMargin = size_t{16} << 20;  // for small allocations, and the kernel's memory for this process
  const size_t limit = address_space_internal::resident_limit.load(std::memory_order_relaxed);
  const auto fits = [&] {
    uint64_t kilobytes = 0;
    return !ReadSystemNumber("/proc/self/status", "RssAnon:", &kilobytes) ||
           bytes <= limit - std::min<size_t>(limit, (kilobytes << 10) + kMargin);
  };
  if (limit == 0 || fits()) return true;
  // Freed pages stay resident for a while.
  if (mallctl != nullptr)
    mallctl(("arena." + std::to_string(MALLCTL_ARENAS_ALL) + ".purge").c_str(), nullptr, nullptr, nullptr, 0);
  return fits();
}

bool Refuse() {
  last_refusal.store(Clock::now());
  refusal_count.fetch_add(1);
  return false;
}

}  // namespace

namespace address_space_internal {

// Every write reads this, so it does not share a cache line with a variable that changes often.
alignas(64) std::atomic<size_t> measured{SIZE_MAX};
alignas(64) std::atomic<size_t> resident_limit{0};

bool Probe(size_t bytes) {
  if (bytes < kLargeAllocation) return own_arena == 0 || ProbeForSmallWork() || Refuse();
  if (!FitsResidentLimit(bytes)) return false;
  const size_t left = MeasureAddressSpace();
  if (left == SIZE_MAX || (left - std::min(left, kAddressSpaceMargin)) / kAmpleFactor >= bytes) return true;
  return (own_arena != 0 ? ProbeOwnArena(bytes) : ProbeSharedArena(bytes, left)) || Refuse();
}

}  // namespace address_space_internal

size_t MeasureAddressSpace() {
  const size_t left = std::min(
      {LeftUnderRlimit(RLIMIT_AS, "VmSize:"), LeftUnderRlimit(RLIMIT_DATA, "VmData:"), LeftUnderCommitLimit()});
  std::atomic<size_t>& measured = address_space_internal::measured;
  if (measured.load(std::memory_order_relaxed) != left) measured.store(left, std::memory_order_relaxed);
  return left;
}

void SetResidentLimit(size_t bytes) {
  std::atomic<size_t>& limit = address_space_internal::resident_limit;
  if (limit.load(std::memory_order_relaxed) != bytes) limit.store(bytes, std::memory_order_relaxed);
}

absl::Status AllocationRefusal(size_t bytes) {
  if (!IsAddressSpaceLimited() && MayRefuseMemory()) {
    return absl::ResourceExhaustedError("cannot allocate " + std::to_string(bytes) +
                                        " bytes within the container's memory limit; raise that limit");
  }
  return absl::ResourceExhaustedError("cannot allocate " + std::to_string(std::max(bytes, kSmallestProbe)) +
                                      " bytes: the process is near the limit of its address space; raise ulimit -v, "
                                      "ulimit -d or the system's commit limit");
}

absl::Status CheckAllocation(size_t bytes) { return CanAllocate(bytes) ? absl::OkStatus() : AllocationRefusal(bytes); }

bool CanMap(size_t bytes) { return MeasureAddressSpace() >= bytes + kAddressSpaceMargin / 2 || Refuse(); }

void NoteOwnArena(unsigned arena) {
  size_t size = sizeof(allocated_by_thread);
  if (mallctl("thread.allocatedp", &allocated_by_thread, &size, nullptr, 0) == 0) own_arena = arena;
}

bool IsProbing() { return probing; }

MemoryRefusals ReadMemoryRefusals() {
  const uint64_t count = refusal_count.load();
  return {.count = count, .recent = count != 0 && Clock::now() - last_refusal.load() < std::chrono::minutes(5)};
}

void ResetMemoryRefusals() { refusal_count.store(0); }

}  // namespace skein::storage
