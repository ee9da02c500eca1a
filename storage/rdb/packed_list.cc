// Source: the descriptions of the formats at the head of listpack.c, ziplist.c and zipmap.c of Redis 7.2.
#include "storage/rdb/packed_list.h"

#include <array>
#include <charconv>
#include <cstring>
#include <vector>

#include "storage/rdb/format.h"

namespace skein::storage {
namespace {

constexpr uint8_t kEnd = 0xff;
constexpr size_t kListpackHead = 6;  // bytes in all, elements
constexpr size_t kZiplistHead = 10;  // bytes in all, where the last one is, elements

std::string_view Print(int64_t number, IntText* scratch) {
  const auto [end, error] = std::to_chars(scratch->bytes, scratch->bytes + sizeof(scratch->bytes), number);
  return {scratch->bytes, static_cast<size_t>(end - scratch->bytes)};
}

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

bool PackedList::Next(std::string_view* element, IntText* scratch) {
  if (left_.empty()) return false;
  if (Byte(left_) == kEnd) {
    whole_ = left_.size() == 1 && !is_value_;
    left_ = {};
    return false;
  }
  bool found = false;
  switch (kind_) {
    case Kind::kListpack:
      found = NextOfListpack(element, scratch);
      break;
    case Kind::kZiplist:
      found = NextOfZiplist(element, scratch);
      break;
    case Kind::kZipmap:
      found = NextOfZipmap(element);
      break;
  }
  if (!found) left_ = {};
  return found;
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

bool PackedList::TakeNumber(size_t size, std::string_view* element, IntText* scratch) {
  std::string_view bytes;
  if (!Take(size, &bytes)) return false;
  uint64_t number = 0;
  std::memcpy(&number, bytes.data(), size);
  const int unused = static_cast<int>(64 - 8 * size);
  *element = Print(static_cast<int64_t>(number << unused) >> unused, scratch);
  return true;
}

bool PackedList::NextOfListpack(std::string_view* element, IntText* scratch) {
  const size_t before = left_.size();
  const uint8_t first = Byte(left_);
  left_.remove_prefix(1);
  std::string_view more;
  bool found;
  if (first < 0x80) {
    *element = Print(first, scratch);
    found = true;
  } else if (first < 0xc0) {
    found = Take(first & 0x3f, element);
  } else if (first < 0xe0) {
    found = Take(1, &more);
    if (found) {
      const int number = (first & 0x1f) << 8 | Byte(more);
      *element = Print(number >= 1 << 12 ? number - (1 << 13) : number, scratch);
    }
  } else if (first < 0xf0) {
    found = Take(1, &more) && Take(size_t{first & 0x0fu} << 8 | Byte(more), element);
  } else if (first == 0xf0) {
    found = Take(sizeof(uint32_t), &more) && Take(Little32(more), element);
  } else if (first <= 0xf4) {
    constexpr size_t kSizes[] = {2, 3, 4, 8};
    found = TakeNumber(kSizes[first - 0xf1], element, scratch);
  } else {
    found = false;
  }
  if (!found || left_.empty()) return false;
  return Take(rdb::ListpackBackLength(before - left_.size(), /*short_form=*/Byte(left_) != 0), &more);
}

bool PackedList::NextOfZiplist(std::string_view* element, IntText* scratch) {
  std::string_view more;
  // The length of the one before, in one byte or in five.
  if (!Take(Byte(left_) < 0xfe ? 1 : 5, &more) || !Take(1, &more)) return false;
  const uint8_t first = Byte(more);
  switch (first >> 6) {
    case 0:
      return Take(first & 0x3f, element);
    case 1:
      return Take(1, &more) && Take(size_t{first & 0x3fu} << 8 | Byte(more), element);
    case 2:
      return first == 0x80 && Take(sizeof(uint32_t), &more) && Take(__builtin_bswap32(Little32(more)), element);
    default:
      break;
  }
  switch (first) {
    case 0xc0:
      return TakeNumber(2, element, scratch);
    case 0xd0:
      return TakeNumber(4, element, scratch);
    case 0xe0:
      return TakeNumber(8, element, scratch);
    case 0xf0:
      return TakeNumber(3, element, scratch);
    case 0xfe:
      return TakeNumber(1, element, scratch);
    default:
      break;
  }
  if (first < 0xf1 || first > 0xfd) return false;
  *element = Print((first & 0x0f) - 1, scratch);
  return true;
}

bool PackedList::NextOfZipmap(std::string_view* element) {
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
  return Take(size, element) && Take(spare, &more);
}

}  // namespace skein::storage
