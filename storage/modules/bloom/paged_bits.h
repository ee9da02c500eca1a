// The bits of a large Bloom filter: pages below two levels of tables, shared with snapshots and copies.
//
// Adding items touches pages at random, so copying each shared page would soon duplicate the filter. A bit that is set
// in a shared page goes into a small patch in front of it instead. The next write merges the patch if it is full, or if
// the page is no longer shared. Pages that were never written do not exist.
//
// Thread: one writer; any thread may read and drop a reference that it holds.
#ifndef SKEIN_STORAGE_MODULES_BLOOM_PAGED_BITS_H_
#define SKEIN_STORAGE_MODULES_BLOOM_PAGED_BITS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/relocator.h"

namespace skein::storage {

struct BitsNode;

// A trivially copyable handle: the holder calls Share and DropSome. In writes, `size` is that of the whole bitmap in
// bytes; it may grow from call to call.
class PagedBits {
 public:
  static constexpr uint64_t kMaxBytes = uint64_t{16} << 30;

  // The memory of a bitmap once all its pages are written.
  static size_t FullFootprint(uint64_t size);

  void Share() const;
  // True if more is left.
  bool DropSome();
  // See EntryOps::RelocateValue.
  uint64_t Relocate(uint64_t cursor, Relocator* relocator);

  bool Test(uint64_t bit) const;
  void Set(uint64_t bit, uint64_t size);
  void Read(uint64_t offset, uint64_t count, absl::FunctionRef<void(std::string_view)> part) const;
  void Write(uint64_t offset, std::string_view bytes, uint64_t size);

 private:
  BitsNode* Find(uint64_t page) const;
  // The place of a page, in tables that are not shared.
  BitsNode** OwnPlace(uint64_t page, uint64_t size);

  BitsNode* root_ = nullptr;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_MODULES_BLOOM_PAGED_BITS_H_
