// Moves allocations out of sparsely used slabs, so that the allocator can free their pages. One thread.
#ifndef SKEIN_STORAGE_BASE_RELOCATOR_H_
#define SKEIN_STORAGE_BASE_RELOCATOR_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace skein::storage {

class Relocator {
 public:
  // kSparse needs jemalloc, and moves nothing without it. kAll is for tests.
  enum class Moves : uint8_t { kSparse, kAll };

  // `budget`: the work after which spent() is true. Examining an allocation costs 1, and so does copying 512 bytes.
  explicit Relocator(uint64_t budget, Moves moves = Moves::kSparse) : budget_(budget), moves_(moves) {}

  // Returns the allocation, or a copy that replaces it. The caller has the only pointers to it.
  template <typename T>
  [[nodiscard]] T* Relocate(T* allocation) {
    return static_cast<T*>(RelocateBytes(allocation));
  }
  // The same for an allocation that counts its owners. A shared one stays where it is.
  template <typename T>
  [[nodiscard]] T* RelocateOwned(T* allocation, const std::atomic<uint32_t>& owners) {
    return owners.load(std::memory_order_acquire) == 1 ? Relocate(allocation) : allocation;
  }

  // Calls `relocate(i)` for the children of a tree node at `level` (1 above the leaves), which returns false if it has
  // stopped early. `*cursor` holds one byte per level: 0 at the start, and again when the node is finished. Returns
  // false if the budget was spent first. A tree that changes between calls may have nodes skipped or visited twice.
  template <typename F>
  bool VisitChildren(uint32_t level, uint32_t count, uint64_t* cursor, F&& relocate) {
    if (level > sizeof(*cursor)) return true;
    const uint32_t shift = 8 * (level - 1);
    const auto move_to = [&](uint64_t i) { *cursor = (*cursor & ~(uint64_t{0xff} << shift)) | i << shift; };
    for (auto i = static_cast<uint32_t>(*cursor >> shift & 0xff); i < count;) {
      if (!relocate(i)) return false;
      move_to(++i);
      if (i < count && spent()) return false;
    }
    move_to(0);
    return true;
  }

  bool spent() const { return hits_ + misses_ + moved_bytes_ / 512 >= budget_; }
  uint64_t hits() const { return hits_; }
  uint64_t misses() const { return misses_; }
  uint64_t moved_bytes() const { return moved_bytes_; }

 private:
  void* RelocateBytes(void* allocation);

  const uint64_t budget_;
  const Moves moves_;
  uint64_t hits_ = 0, misses_ = 0, moved_bytes_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_RELOCATOR_H_
