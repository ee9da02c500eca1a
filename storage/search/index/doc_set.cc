// Uses only the functions that CRoaring 0.2 and 4 have in common.
#include "storage/search/index/doc_set.h"

#include <roaring/roaring.h>

#include <algorithm>
#include <bit>
#include <string>

#include "glog/logging.h"
#include "storage/search/index/packing.h"

namespace skein::storage::search {
namespace {

roaring_bitmap_t* AsRoaring(void* bitmap) { return static_cast<roaring_bitmap_t*>(bitmap); }

constexpr size_t kWordsPerRoaringContainer = 1024;

// CRoaring has no call that imports plain bits, but it reads its portable format at the speed of a copy.
// Source: RoaringFormatSpec, the layout without run containers.
std::string PortableRoaringOf(std::span<const uint64_t> bits) {
  static_assert(std::endian::native == std::endian::little);
  constexpr uint32_t kCookie = 12346, kLargestArray = 4096;
  std::string descriptions, containers;
  std::vector<uint32_t> offsets;
  for (size_t key = 0; key < bits.size() / kWordsPerRoaringContainer; ++key) {
    const auto words = bits.subspan(key * kWordsPerRoaringContainer, kWordsPerRoaringContainer);
    uint32_t count = 0;
    for (const uint64_t word : words) count += word == 0 ? 0 : std::popcount(word);
    if (count == 0) continue;
    packing::AppendFixed(static_cast<uint16_t>(key), &descriptions);
    packing::AppendFixed(static_cast<uint16_t>(count - 1), &descriptions);
    offsets.push_back(static_cast<uint32_t>(containers.size()));
    if (count > kLargestArray) {
      containers.append(reinterpret_cast<const char*>(words.data()), words.size_bytes());
      continue;
    }
    uint16_t array[kLargestArray];
    uint16_t* next = array;
    for (size_t i = 0; i < words.size(); ++i) {
      for (uint64_t word = words[i]; word != 0; word &= word - 1) {
        *next++ = static_cast<uint16_t>(i * 64 + std::countr_zero(word));
      }
    }
    containers.append(reinterpret_cast<const char*>(array), count * sizeof(uint16_t));
  }
  const auto count = static_cast<uint32_t>(offsets.size());
  std::string out;
  packing::AppendFixed(kCookie, &out);
  packing::AppendFixed(count, &out);
  out += descriptions;
  for (const uint32_t offset : offsets) packing::AppendFixed<uint32_t>(8 + 8 * count + offset, &out);
  out += containers;
  return out;
}

}  // namespace

DocSet::DocSet(std::span<const DocId> docs)
    : bitmap_(docs.empty() ? nullptr : roaring_bitmap_of_ptr(docs.size(), docs.data())) {}

DocSet::DocSet(const DocSet& other) : bitmap_(other.empty() ? nullptr : roaring_bitmap_copy(AsRoaring(other.bitmap_))) {
  CHECK(bitmap_ != nullptr || other.empty()) << "out of memory";
}

DocSet::~DocSet() {
  if (bitmap_ != nullptr) roaring_bitmap_free(AsRoaring(bitmap_));
}

bool DocSet::empty() const { return bitmap_ == nullptr || roaring_bitmap_is_empty(AsRoaring(bitmap_)); }

size_t DocSet::size() const { return bitmap_ == nullptr ? 0 : roaring_bitmap_get_cardinality(AsRoaring(bitmap_)); }

bool DocSet::Contains(DocId doc) const {
  return bitmap_ != nullptr && roaring_bitmap_contains(AsRoaring(bitmap_), doc);
}

DocId DocSet::first() const { return roaring_bitmap_minimum(AsRoaring(bitmap_)); }

size_t DocSet::CountCommon(const DocSet& other) const {
  return empty() || other.empty() ? 0 : roaring_bitmap_and_cardinality(AsRoaring(bitmap_), AsRoaring(other.bitmap_));
}

bool DocSet::ForEach(absl::FunctionRef<bool(DocId)> visit) const {
  const auto call = [](uint32_t doc, void* to) { return (*static_cast<absl::FunctionRef<bool(DocId)>*>(to))(doc); };
  return bitmap_ == nullptr || roaring_iterate(AsRoaring(bitmap_), call, &visit);
}

std::vector<DocId> DocSet::ToVector() const {
  std::vector<DocId> docs(size());
  if (!docs.empty()) roaring_bitmap_to_uint32_array(AsRoaring(bitmap_), docs.data());
  return docs;
}

size_t DocSet::memory() const {
  if (empty()) return 0;
  constexpr size_t kBytesPerContainer = 32;
  const roaring_bitmap_t* const bitmap = AsRoaring(bitmap_);
  return sizeof(*bitmap) + roaring_bitmap_portable_size_in_bytes(bitmap) +
         kBytesPerContainer * bitmap->high_low_container.size;
}

void DocSet::Add(DocId doc) {
  if (bitmap_ == nullptr) bitmap_ = roaring_bitmap_create();
  roaring_bitmap_add(AsRoaring(bitmap_), doc);
}

void DocSet::Remove(DocId doc) {
  if (bitmap_ != nullptr) roaring_bitmap_remove(AsRoaring(bitmap_), doc);
  if (empty()) *this = DocSet();
}

void DocSet::ShrinkToFit() {
  if (!empty()) roaring_bitmap_shrink_to_fit(AsRoaring(bitmap_));
}

DocSet& DocSet::operator&=(const DocSet& other) {
  if (empty() || other.empty()) return *this = DocSet();
  if (this != &other) roaring_bitmap_and_inplace(AsRoaring(bitmap_), AsRoaring(other.bitmap_));
  return *this;
}

DocSet& DocSet::operator|=(const DocSet& other) {
  if (empty()) return *this = other;
  if (this != &other && !other.empty()) roaring_bitmap_or_inplace(AsRoaring(bitmap_), AsRoaring(other.bitmap_));
  return *this;
}

DocSet& DocSet::operator-=(const DocSet& other) {
  if (this == &other) return *this = DocSet();
  if (!empty() && !other.empty()) roaring_bitmap_andnot_inplace(AsRoaring(bitmap_), AsRoaring(other.bitmap_));
  return *this;
}

void DocSetBuilder::Add(std::span<const DocId> docs) {
  constexpr size_t kMostToSort = 1024;
  if (bits_.empty() && few_.size() + docs.size() <= kMostToSort) {
    few_.insert(few_.end(), docs.begin(), docs.end());
  } else {
    SetBits(docs);
  }
}

void DocSetBuilder::SetBits(std::span<const DocId> docs) {
  for (const DocId doc : docs) {
    const size_t word = doc / 64;
    if (word >= bits_.size()) bits_.resize((word / kWordsPerRoaringContainer + 1) * kWordsPerRoaringContainer);
    bits_[word] |= uint64_t{1} << doc % 64;
  }
}

DocSet DocSetBuilder::Build() && {
  DocSet docs;
  if (!bits_.empty()) {
    SetBits(few_);
    const std::string portable = PortableRoaringOf(bits_);
    docs.bitmap_ = roaring_bitmap_portable_deserialize_safe(portable.data(), portable.size());
    CHECK(docs.bitmap_ != nullptr) << "out of memory";
  } else if (!few_.empty()) {
    if (!std::is_sorted(few_.begin(), few_.end())) std::sort(few_.begin(), few_.end());
    docs = DocSet(few_);
  } else {
    return std::move(sets_);
  }
  docs |= sets_;
  return docs;
}

}  // namespace skein::storage::search
