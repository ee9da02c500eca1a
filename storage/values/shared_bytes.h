// Bytes in an allocation of their own, which any number of values can share: never changed, freed by who drops the last
// share, on whatever thread.
#ifndef SKEIN_STORAGE_VALUES_SHARED_BYTES_H_
#define SKEIN_STORAGE_VALUES_SHARED_BYTES_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <new>
#include <string_view>

#include "storage/base/memory.h"
#include "storage/base/relocator.h"

namespace skein::storage {

class SharedBytes {
 public:
  // One share in a copy of the two, one behind the other.
  static SharedBytes* New(std::string_view bytes, std::string_view more = {}) {
    const size_t size = bytes.size() + more.size();
    auto* const made = new (Allocate(sizeof(SharedBytes) + size)) SharedBytes(static_cast<uint32_t>(size));
    if (!bytes.empty()) std::memcpy(made->bytes_, bytes.data(), bytes.size());
    if (!more.empty()) std::memcpy(made->bytes_ + bytes.size(), more.data(), more.size());
    return made;
  }
  void Share() { owners_.fetch_add(1, std::memory_order_relaxed); }
  static void Drop(SharedBytes* bytes) {
    if (bytes->owners_.fetch_sub(1, std::memory_order_acq_rel) == 1) std::free(bytes);
  }
  [[nodiscard]] SharedBytes* Relocate(Relocator* relocator) { return relocator->RelocateOwned(this, owners_); }
  std::string_view view() const { return {bytes_, size_}; }
  // What the allocator gives for so many.
  static size_t Allocated(size_t size) { return FootprintOf(sizeof(SharedBytes) + size); }

 private:
  explicit SharedBytes(uint32_t size) : size_(size) {}

  std::atomic<uint32_t> owners_{1};
  const uint32_t size_;
  char bytes_[];
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SHARED_BYTES_H_
