// Source: the descriptions of the formats at the head of listpack.c, ziplist.c and zipmap.c of Redis 7.2.
#include "storage/rdb/packed_list.h"

#include <cstring>
#include <vector>

#include "storage/rdb/format.h"

namespace skein::storage {
namespace {

constexpr uint8_t kEnd = 0xff;
constexpr size_t kListpackHead = 6;  // bytes in all, elements
constexpr size_t kZiplistHead = 10;  // bytes in all, where the last one is, elements

uint8_t Byte(std::string_view bytes, size_t at = 0) { return static_cast<uint8_t>(bytes[at]); }

uint32_t Little32(std::string_view bytes) {
  uint32_t number;
  std::memcpy(&number, bytes.data(), sizeof(number));
  return number;
}

}  // namespace

PackedList::PackedList(Kind kind, std::string_view bytes) : kind_(kind), left_(bytes) {
  const size_t head = kind == Kind::kListpack ? kListpackHead : kind == Kind::kZiplist ? kZiplistHead : 1;
  // What has no room for a head, or says that it is of another size, has no elements and no end.
  const bool sound = bytes.size() > head && (kind == Kind::kZipmap || Little32(bytes) == bytes.size());
  left_ = sound ? bytes.substr(head) : std::string_view();
}

bool PackedList::NextAsWritten(ListElement* element) {
  if (left_.empty()) return false;
  if (Byte(left_) == kEnd) {
    whole_ = left_.size() == 1 && !is_value_;
    left_ = {};
    return false;
  }
  bool found = false;
  switch (kind_) {
    case Kind::kListpack:
      found = NextOfListpack(element);
      break;
    case Kind::kZiplist:
      found = NextOfZiplist(element);
      break;
    case Kind::kZipmap:
      found = NextOfZipmap(element);
      break;
  }
  if (!found) left_ = {};
  return found;
}

[[gnu::flatten]] bool PackedList::Next(std::string_view* element, IntText* scratch) {
  ListElement next = ListElement::Of(int64_t{0});
  if (!NextAsWritten(&next)) return false;
  *element = next.is_number() ? scratch->Format(next.number()) : next.text();
  return true;
}

[[gnu::flatten]] std::span<ListElement> PackedList::ReadAll(Kind kind, std::string_view bytes) {
  thread_local std::vector<ListElement> storage(kMostAtOnce + 1, ListElement::Of(int64_t{0}));
  const std::span<ListElement> elements(storage);
  PackedList list(kind, bytes);
  size_t count = 0;
  while (count <= kMostAtOnce && list.NextAsWritten(&elements[count])) {
    ListElement& element = elements[count++];
    if (ListElement::MayBeNumber(element.text())) element = ListElement::Of(element.text());
  }
  return elements.first(list.whole() ? count : 0);
}

std::span<const std::string_view> PackedList::NextBatch() {
  constexpr size_t kBatch = 258;  // a multiple of 2 and 3
  thread_local std::vector<std::string_view> elements(kBatch);
  thread_local std::vector<IntText> texts(kBatch);
  size_t count = 0;
  while (count < kBatch && Next(&elements[count], &texts[count])) ++count;
  return {elements.data(), count};
}

bool PackedList::Take(size_t size, std::string_view* taken) {
  if (size > left_.size()) return false;
  *taken = left_.substr(0, size);
  left_.remove_prefix(size);
  return true;
}

bool PackedList::TakeText(size_t size, ListElement* element) {
  std::string_view text;
  if (!Take(size, &text)) return false;
  *element = ListElement(text);
  return true;
}

bool PackedList::TakeNumber(size_t size, ListElement* element) {
  std::string_view bytes;
  if (!Take(size, &bytes)) return false;
  uint64_t number = 0;
  std::memcpy(&number, bytes.data(), size);
  const int unused = static_cast<int>(64 - 8 * size);
  *element = ListElement::Of(static_cast<int64_t>(number << unused) >> unused);
  return true;
}

bool PackedList::NextOfListpack(ListElement* element) {
  const size_t before = left_.size();
  const uint8_t first = Byte(left_);
  left_.remove_prefix(1);
  std::string_view more;
  bool found;
  if (first < 0x80) {
    *element = ListElement::Of(first);
    found = true;
  } else if (first < 0xc0) {
    found = TakeText(first & 0x3f, element);
  } else if (first < 0xe0) {
    found = Take(1, &more);
    if (found) {
      const int number = (first & 0x1f) << 8 | Byte(more);
      *element = ListElement::Of(number >= 1 << 12 ? number - (1 << 13) : number);
    }
  } else if (first < 0xf0) {
    found = Take(1, &more) && TakeText(size_t{first & 0x0fu} << 8 | Byte(more), element);
  } else if (first == 0xf0) {
    found = Take(sizeof(uint32_t), &more) && TakeText(Little32(more), element);
  } else if (first <= 0xf4) {
    constexpr size_t kSizes[] = {2, 3, 4, 8};
    found = TakeNumber(kSizes[first - 0xf1], element);
  } else {
    found = false;
  }
  if (!found || left_.empty()) return false;
  return Take(rdb::ListpackBackLength(before - left_.size(), /*short_form=*/Byte(left_) != 0), &more);
}

bool PackedList::NextOfZiplist(ListElement* element) {
  std::string_view more;
  // The length of the one before, in one byte or in five.
  if (!Take(Byte(left_) < 0xfe ? 1 : 5, &more) || !Take(1, &more)) return false;
  const uint8_t first = Byte(more);
  switch (first >> 6) {
    case 0:
      return TakeText(first & 0x3f, element);
    case 1:
      return Take(1, &more) && TakeText(size_t{first & 0x3fu} << 8 | Byte(more), element);
    case 2:
      return first == 0x80 && Take(sizeof(uint32_t), &more) && TakeText(__builtin_bswap32(Little32(more)), element);
    default:
      break;
  }
  switch (first) {
    case 0xc0:
      return TakeNumber(2, element);
    case 0xd0:
      return TakeNumber(4, element);
    case 0xe0:
      return TakeNumber(8, element);
    case 0xf0:
      return TakeNumber(3, element);
    case 0xfe:
      return TakeNumber(1, element);
    default:
      break;
  }
  if (first < 0xf1 || first > 0xfd) return false;
  *element = ListElement::Of((first & 0x0f) - 1);
  return true;
}

bool PackedList::NextOfZipmap(ListElement* element) {
  std::string_view more;
  if (!Take(1, &more)) return false;
  size_t size = Byte(more);
  if (size == 0xfe) {
    if (!Take(sizeof(uint32_t), &more)) return false;
    size = Little32(more);
  }
  size_t spare = 0;
  if (is_value_) {
    if (!Take(1, &more)) return false;
    spare = Byte(more);
  }
  is_value_ = !is_value_;
  return TakeText(size, element) && Take(spare, &more);
}

}  // namespace skein::storage
