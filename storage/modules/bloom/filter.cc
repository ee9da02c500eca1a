#include "storage/modules/bloom/filter.h"

#include <algorithm>
#include <cstring>
#include <string>

namespace skein::storage {

static_assert(BloomHeader::LayerOffset(BloomHeader::kMaxLayers) + sizeof(BloomValkeyFields) +
                  BloomFilter::kMaxInlineBytes <=
              ModuleValue::kMaxBytes);

void BloomFilter::Create(ModuleValue& value, std::string_view header, std::string_view small, PagedBits large) {
  const BloomFilter shape(header);
  const size_t tail = shape.paged() ? sizeof(PagedBits) : shape.size_;
  std::memset(std::ranges::copy(header, value.Resize(header.size() + tail)).out, 0, tail);
  if (shape.paged()) SetPages(value.bytes(), large);
  Write(value.bytes(), 0, small);
}

void BloomFilter::Grow(ModuleValue& value, const BloomLayer& next) {
  const BloomFilter old(value.view());
  const std::string header = old.With(next);
  if (IsValid(header)) Create(value, header, std::string(old.tail(), old.paged() ? 0 : old.size_), old.pages());
}

void BloomFilter::SetPages(std::span<char> value, PagedBits pages) {
  std::memcpy(value.last(sizeof(pages)).data(), &pages, sizeof(pages));
}

void BloomFilter::Insert(std::span<char> value, const BloomItemHash& hash) {
  const BloomFilter filter = Of(value);
  const BloomLayer layer = filter.last();
  const uint64_t first_bit = (filter.size_ - layer.bytes) * 8, modulus = layer.modulus();
  PagedBits pages = filter.pages();
  for (uint32_t i = 0; i < layer.hashes; ++i) {
    const uint64_t bit = first_bit + hash.Probe(i) % modulus;
    if (filter.paged()) {
      pages.Set(bit, filter.size_);
    } else {
      value.last(filter.size_)[bit / 8] |= static_cast<char>(1 << bit % 8);
    }
  }
  if (filter.paged()) SetPages(value, pages);
  const auto store = [&](size_t offset, uint64_t items) { std::memcpy(&value[offset], &items, sizeof(items)); };
  store(offsetof(BloomHead, items), filter.head().items + 1);
  store(LayerOffset(filter.head().layers - 1) + offsetof(BloomLayer, items), layer.items + 1);
}

bool BloomFilter::Add(std::span<char> value, std::string_view item) {
  const BloomFilter filter = Of(value);
  const BloomItemHash hash(filter, item);
  if (filter.room() == 0 || filter.Contains(hash)) return false;
  Insert(value, hash);
  return true;
}

void BloomFilter::Write(std::span<char> value, uint64_t offset, std::string_view bytes) {
  const BloomFilter filter = Of(value);
  if (!filter.paged()) {
    std::ranges::copy(bytes, value.last(filter.size_).data() + offset);
    return;
  }
  PagedBits pages = filter.pages();
  pages.Write(offset, bytes, filter.size_);
  SetPages(value, pages);
}

bool BloomFilter::Contains(const BloomItemHash& hash) const {
  const PagedBits large = pages();
  const char* const small = tail();
  const auto test = [&](uint64_t bit) { return paged() ? large.Test(bit) : (small[bit / 8] >> bit % 8 & 1) != 0; };
  // The last layer is the largest, and the most likely to have the item.
  uint64_t first_bit = size_ * 8;
  for (size_t index = head().layers; index-- > 0;) {
    const BloomLayer one = layer(index);
    first_bit -= one.bytes * 8;
    uint32_t found = 0;
    while (found < one.hashes && test(first_bit + hash.Probe(found) % one.modulus())) ++found;
    if (found == one.hashes) return true;
  }
  return false;
}

void BloomFilter::Read(uint64_t offset, uint64_t count, absl::FunctionRef<void(std::string_view)> part) const {
  paged() ? pages().Read(offset, count, part) : part({tail() + offset, count});
}

}  // namespace skein::storage
