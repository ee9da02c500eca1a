// Source: jemalloc 5.3, experimental.utilization.query and arenas.lookup.
#include "storage/base/relocator.h"

#include <jemalloc/jemalloc.h>
#include <malloc.h>

#include <cstdlib>
#include <cstring>

#include "glog/logging.h"

// Present when jemalloc is linked.
extern "C" {
decltype(mallctlnametomib) mallctlnametomib __attribute__((weak));
decltype(mallctlbymib) mallctlbymib __attribute__((weak));
decltype(mallocx) mallocx __attribute__((weak));
decltype(sdallocx) sdallocx __attribute__((weak));
}

namespace skein::storage {
namespace {

// A question to jemalloc about an allocation.
class AllocationQuery {
 public:
  explicit AllocationQuery(const char* name)
      : known_(mallctlnametomib != nullptr && mallctlnametomib(name, mib_, &length_) == 0) {}

  template <typename T>
  bool Ask(void* allocation, T* answer) const {
    size_t size = sizeof(T);
    return known_ &&
           mallctlbymib(mib_, length_, answer, &size, static_cast<void*>(&allocation), sizeof(allocation)) == 0;
  }

 private:
  size_t mib_[4] = {};
  size_t length_ = 4;
  const bool known_;
};

// The answer to experimental.utilization.query. A bin consists of the slabs of one size class in one arena.
struct SlabUse {
  const char* current_slab;  // where the bin allocates next
  size_t free_regions, regions, bytes;
  size_t bin_free_regions, bin_regions;
};

// A copy goes to the current slab, which is used until it is full. Moving everything out of the other sparse slabs
// therefore empties them, and moves nothing twice.
bool IsWorthMoving(const void* allocation, const SlabUse& slab) {
  const auto offset = reinterpret_cast<uintptr_t>(allocation) - reinterpret_cast<uintptr_t>(slab.current_slab);
  return slab.free_regions * 16 > slab.regions && slab.bin_free_regions * 64 > slab.bin_regions && offset >= slab.bytes;
}

}  // namespace

void* Relocator::RelocateBytes(void* allocation) {
  static const AllocationQuery slab_query("experimental.utilization.query"), arena_query("arenas.lookup");
  size_t size;
  void* copy;
  if (moves_ == Moves::kAll) {
    size = malloc_usable_size(allocation);
    copy = size % 64 == 0 ? memalign(64, size) : std::malloc(size);
    CHECK(copy != nullptr);
    std::memcpy(copy, allocation, size);
    std::free(allocation);
  } else {
    SlabUse slab{};
    unsigned arena = 0;
    const bool moves =
        slab_query.Ask(allocation, &slab) && IsWorthMoving(allocation, slab) && arena_query.Ask(allocation, &arena);
    size = moves ? slab.bytes / slab.regions : 0;
    // In the same arena the copy fills a gap, so that moving takes no new pages. Its alignment is that of the original.
    copy = moves ? mallocx(size, static_cast<int>(MALLOCX_ARENA(arena) | MALLOCX_TCACHE_NONE)) : nullptr;
    if (copy == nullptr) {
      ++misses_;
      return allocation;
    }
    std::memcpy(copy, allocation, size);
    sdallocx(allocation, size, MALLOCX_TCACHE_NONE);
  }
  ++hits_;
  moved_bytes_ += size;
  return copy;
}

}  // namespace skein::storage
