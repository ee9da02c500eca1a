// Immutable, reference-counted bytes. The thread that drops the last reference frees them.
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
  // Returns one reference to a concatenation of the two.
  static SharedBytes* New(std::string_view bytes, std::string_view more = {}) {
    char* data;
    SharedBytes* const made = NewUnwritten(bytes.size() + more.size(), &data);
    if (!bytes.empty()) std::memcpy(data, bytes.data(), bytes.size());
    if (!more.empty()) std::memcpy(data + bytes.size(), more.data(), more.size());
    return made;
  }
  // One share in `size` bytes, which the caller writes to `*data` before anything reads them.
  static SharedBytes* NewUnwritten(size_t size, char** data) {
    auto* const made = new (Allocate(sizeof(SharedBytes) + size)) SharedBytes(static_cast<uint32_t>(size));
    *data = made->bytes_;
    return made;
  }
  // The object whose view() this is.
  static SharedBytes* OfView(std::string_view view) {
    return reinterpret_cast<SharedBytes*>(const_cast<char*>(view.data()) - offsetof(SharedBytes, bytes_));
  }
  void Share() { owners_.fetch_add(1, std::memory_order_relaxed); }
  static void Drop(SharedBytes* bytes) {
    if (bytes->owners_.fetch_sub(1, std::memory_order_acq_rel) == 1) std::free(bytes);
  }
  [[nodiscard]] SharedBytes* Relocate(Relocator* relocator) { return relocator->RelocateOwned(this, owners_); }
  std::string_view view() const { return {bytes_, size_}; }
  // The allocated size for `size` bytes of content.
  static size_t Allocated(size_t size) { return FootprintOf(sizeof(SharedBytes) + size); }

 private:
  explicit SharedBytes(uint32_t size) : size_(size) {}

  std::atomic<uint32_t> owners_{1};
  const uint32_t size_;
  char bytes_[];
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SHARED_BYTES_H_
