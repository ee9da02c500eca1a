// A scalable Bloom filter. The value is its header, followed by a small bitmap or by the PagedBits of a larger one.
#ifndef SKEIN_STORAGE_MODULES_BLOOM_FILTER_H_
#define SKEIN_STORAGE_MODULES_BLOOM_FILTER_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/modules/bloom/header.h"
#include "storage/modules/bloom/item_hash.h"
#include "storage/modules/bloom/paged_bits.h"
#include "storage/modules/module_type.h"

namespace skein::storage {

// Indexes into BloomType().effects(). See storage/FORMAT.md.
enum BloomEffect : size_t { kBloomAdd, kBloomGrow, kBloomLoadChunk };

// A view of a value, valid until it changes.
class BloomFilter : public BloomHeader {
 public:
  static constexpr size_t kMaxInlineBytes = 2048;

  // Overwrites `value`. `header` is valid. The bitmap starts with `small`, or is `large`, whose share this takes.
  static void Create(ModuleValue& value, std::string_view header, std::string_view small = {}, PagedBits large = {});
  // Does nothing if the header would become invalid.
  static void Grow(ModuleValue& value, const BloomLayer& next);
  // Puts an item into the last layer, which has room.
  static void Insert(std::span<char> value, const BloomItemHash& hash);
  // The same, unless the filter contains the item or has no room. Returns whether it was added.
  static bool Add(std::span<char> value, std::string_view item);
  // Overwrites a part of the bitmap.
  static void Write(std::span<char> value, uint64_t offset, std::string_view bytes);
  // Stores a handle that has changed. Only if paged().
  static void SetPages(std::span<char> value, PagedBits pages);

  explicit BloomFilter(std::string_view value) : BloomHeader(value), size_(bitmap_bytes()) {}
  static BloomFilter Of(std::span<char> value) { return BloomFilter({value.data(), value.size()}); }

  bool Contains(const BloomItemHash& hash) const;
  void Read(uint64_t offset, uint64_t count, absl::FunctionRef<void(std::string_view)> part) const;

  bool paged() const { return size_ > kMaxInlineBytes; }
  PagedBits pages() const { return paged() ? LoadUnaligned<PagedBits>(tail()) : PagedBits(); }
  // Pages count before they are written: a filter reserves its memory, as in Redis.
  size_t outside_bytes() const { return paged() ? PagedBits::FullFootprint(size_) : 0; }

 private:
  const char* tail() const { return bytes().data() + bytes().size(); }

  uint64_t size_;  // of the bitmap
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_MODULES_BLOOM_FILTER_H_
