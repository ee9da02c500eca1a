// Source of the elements' form: the description at the head of listpack.c of Redis 7.2.
#include "storage/values/packed_elements.h"

#include <algorithm>

#include "glog/logging.h"
#include "storage/values/shared_bytes.h"

namespace skein::storage {
namespace {

constexpr size_t kMostShort = 63;  // texts whose length stands in the first byte
constexpr size_t kMostBack = 127;  // lengths that take one byte behind an element

// A long text would leave a leaf no room for others. One that already has an allocation is worth sharing sooner.
bool StandsOutside(const ListElement& element) {
  return element.text().size() > (element.shared() != nullptr ? 256 : 1024);
}

// The text of an element that is stored outside.
SharedBytes* OutsideText(const char* element) {
  SharedBytes* text;
  std::memcpy(static_cast<void*>(&text), element + 1, sizeof(void*));
  return text;
}

template <typename T>
T Load(const char* at) {
  T value;
  std::memcpy(&value, at, sizeof(value));
  return value;
}

// What a number takes without the length behind it.
size_t NumberSize(int64_t number) {
  if (number >= 0 && number <= 127) return 1;
  if (number >= -4096 && number <= 4095) return 2;
  if (number >= INT16_MIN && number <= INT16_MAX) return 3;
  if (number >= -(1 << 23) && number < 1 << 23) return 4;
  return number >= INT32_MIN && number <= INT32_MAX ? 5 : 9;
}

}  // namespace

ListElement ListElement::Parse(std::string_view text) {
  const size_t first = text[0] == '-' ? 1 : 0;
  constexpr size_t kMostDigits = 19;  // cannot overflow the magnitude
  if ((text[first] == '0' && text.size() > 1) || text.size() - first > kMostDigits) return ListElement(text);
  uint64_t magnitude = 0;
  for (size_t i = first; i < text.size(); ++i) {
    const uint64_t digit = static_cast<uint8_t>(text[i]) - uint64_t{'0'};
    if (digit > 9) return ListElement(text);
    magnitude = magnitude * 10 + digit;
  }
  if (magnitude - first > INT64_MAX) return ListElement(text);
  return Of(static_cast<int64_t>(first != 0 ? -magnitude : magnitude));
}

PackedElements PackedElements::Make(char* at, size_t room) {
  DCHECK_LE(room, kMostRoom);
  PackedElements made(at);
  made.Put(kCountAt, 0);
  made.Put(kRoomAt, room);
  made.Put(kBeginAt, kHead);
  made.Put(kEndAt, kHead);
  return made;
}

// ---- One element ---------------------------------------------------------------------------------------------------

size_t PackedElements::SizeOf(const ListElement& element) {
  if (element.is_number()) return NumberSize(element.number()) + 1;
  const size_t size = element.text().size();
  if (size <= kMostShort) return 2 + size;
  if (StandsOutside(element)) return 1 + sizeof(void*) + 1;
  return 2 + size + (2 + size <= kMostBack ? 1 : 2);
}

size_t PackedElements::ListpackSizeOf(const ListElement& element) {
  const size_t text = element.text().size();
  if (!StandsOutside(element)) return SizeOf(element);
  size_t size = (text < 4096 ? 2 : 5) + text;
  for (size_t rest = size; rest > 0; rest >>= 7) ++size;
  return size;
}

size_t PackedElements::SizeOfOther(const char* at) {
  const auto head = static_cast<uint8_t>(*at);
  if (head < 0x80) return 2;
  if (head < 0xe0) return 3;
  if (head < 0xf0) {
    const size_t size = 2 + (size_t{head & 0x0fu} << 8 | static_cast<uint8_t>(at[1]));
    return size + (size <= kMostBack ? 1 : 2);
  }
  constexpr uint8_t kSizes[] = {4, 5, 6, 10, 1 + sizeof(void*) + 1};
  return kSizes[head - 0xf1];
}

ListElement PackedElements::ReadOther(const char* at) {
  const auto head = static_cast<uint8_t>(*at);
  if (head < 0x80) return ListElement::Of(int64_t{head});
  if (head < 0xe0) {
    const int number = (head & 0x1f) << 8 | static_cast<uint8_t>(at[1]);
    return ListElement::Of(int64_t{number >= 1 << 12 ? number - (1 << 13) : number});
  }
  if (head < 0xf0) {
    return ListElement(std::string_view(at + 2, size_t{head & 0x0fu} << 8 | static_cast<uint8_t>(at[1])));
  }
  switch (head) {
    case 0xf1:
      return ListElement::Of(int64_t{Load<int16_t>(at + 1)});
    case 0xf2:
      return ListElement::Of(int64_t{Load<int16_t>(at + 2)} * 256 + static_cast<uint8_t>(at[1]));
    case 0xf3:
      return ListElement::Of(int64_t{Load<int32_t>(at + 1)});
    case 0xf4:
      return ListElement::Of(Load<int64_t>(at + 1));
    default:
      DCHECK_EQ(head, kApart);
      return ListElement(OutsideText(at));
  }
}

void PackedElements::Write(const ListElement& element, char* at) {
  if (element.is_number()) {
    const int64_t number = element.number();
    const size_t size = NumberSize(number);
    if (size == 1) {
      at[0] = static_cast<char>(number);
    } else if (size == 2) {
      at[0] = static_cast<char>(0xc0 | ((number >> 8) & 0x1f));
      at[1] = static_cast<char>(number);
    } else {
      at[0] = static_cast<char>(size == 9 ? 0xf4 : 0xf1 + size - 3);
      std::memcpy(at + 1, &number, size - 1);
    }
    at[size] = static_cast<char>(size);
    return;
  }
  const std::string_view text = element.text();
  if (text.size() <= kMostShort) {
    *at = static_cast<char>(0x80 | text.size());
    if (!text.empty()) std::memcpy(at + 1, text.data(), text.size());
    at[1 + text.size()] = static_cast<char>(1 + text.size());
    return;
  }
  if (StandsOutside(element)) {
    CHECK_LE(text.size(), UINT32_MAX) << "an element of a list is too long";
    SharedBytes* outside = element.shared();
    if (outside != nullptr) {
      outside->Share();
    } else {
      outside = SharedBytes::New(text);
    }
    *at = static_cast<char>(kApart);
    std::memcpy(at + 1, static_cast<const void*>(&outside), sizeof(void*));
    at[1 + sizeof(void*)] = static_cast<char>(1 + sizeof(void*));
    return;
  }
  at[0] = static_cast<char>(0xe0 | text.size() >> 8);
  at[1] = static_cast<char>(text.size());
  std::memcpy(at + 2, text.data(), text.size());
  const size_t size = 2 + text.size();
  at += size;
  if (size > kMostBack) *at++ = static_cast<char>(size >> 7);
  *at = static_cast<char>(size <= kMostBack ? size : 0x80 | (size & 0x7f));
}

void PackedElements::Drop(const char* at) {
  if (static_cast<uint8_t>(*at) == kApart) SharedBytes::Drop(OutsideText(at));
}

// ---- Changing ------------------------------------------------------------------------------------------------------

const char* PackedElements::Find(uint32_t place) const {
  const uint32_t count = size();
  DCHECK_LE(place, count);
  if (place > count / 2) {
    const char* at = at_ + Get(kEndAt);
    for (; place < count; ++place) at = Previous(at);
    return at;
  }
  const char* at = at_ + Get(kBeginAt);
  for (; place > 0; --place) at = Next(at);
  return at;
}

char* PackedElements::Reshape(const char* at, size_t present, size_t wanted) {
  const size_t begin = Get(kBeginAt);
  const size_t end = Get(kEndAt);
  const size_t whole = room();
  const size_t before = static_cast<size_t>(at - at_) - begin;
  const size_t behind = end - begin - before - present;
  const size_t after = before + wanted + behind;
  if (kHead + after > whole) return nullptr;
  // The shorter side moves if it has room. Else both do, and the two ends share what is free: the next ones will find
  // room, on whichever side they come.
  size_t to = kHead + (whole - kHead - after) / 2;
  if (before < behind) {
    if (begin + present >= kHead + wanted) to = begin + present - wanted;
  } else if (begin + after <= whole) {
    to = begin;
  }
  char* const gap = at_ + to + before;
  const auto move_left = [&] {
    if (to != begin) std::memmove(at_ + to, at_ + begin, before);
  };
  const auto move_right = [&] {
    if (gap + wanted != at + present) std::memmove(gap + wanted, at + present, behind);
  };
  // What moves to the left makes room for the other side, or needs the room that it leaves.
  if (to <= begin) {
    move_left();
    move_right();
  } else {
    move_right();
    move_left();
  }
  Put(kBeginAt, to);
  Put(kEndAt, to + after);
  return gap;
}

bool PackedElements::Insert(uint32_t place, const ListElement& element) {
  const uint32_t count = size();
  const size_t bytes = SizeOf(element);
  char* const gap = count == kMostCount ? nullptr : Reshape(Find(place), 0, bytes);
  if (gap == nullptr) return false;
  Write(element, gap);
  SetCount(count + 1);
  if (static_cast<uint8_t>(*gap) == kApart) Put(kCountAt, Get(kCountAt) | kOutside);
  return true;
}

bool PackedElements::Set(uint32_t place, const ListElement& element) {
  const char* const old = Find(place);
  const size_t present = static_cast<size_t>(Next(old) - old);
  const size_t wanted = SizeOf(element);
  if (kHead + bytes() - present + wanted > room()) return false;
  Drop(old);
  char* const gap = Reshape(old, present, wanted);
  Write(element, gap);
  if (static_cast<uint8_t>(*gap) == kApart) Put(kCountAt, Get(kCountAt) | kOutside);
  return true;
}

void PackedElements::Erase(uint32_t first, uint32_t last) {
  if (first == last) return;
  const uint32_t count = size();
  const char* const begin = Find(first);
  const char* end = begin;
  if (last == count) {
    end = at_ + Get(kEndAt);
  } else {
    for (uint32_t place = first; place < last; ++place) end = Next(end);
  }
  if (has_outside()) {
    for (const char* at = begin; at != end; at = Next(at)) Drop(at);
  }
  Reshape(begin, static_cast<size_t>(end - begin), 0);
  SetCount(count - (last - first));
}

void PackedElements::Take(const PackedElements& from, uint32_t first, uint32_t last) {
  if (first == last) return;
  const uint32_t count = size();
  const char* const begin = from.Find(first);
  const auto bytes = static_cast<size_t>(from.Find(last) - begin);
  char* const gap = Reshape(at_ + Get(kEndAt), 0, bytes);
  CHECK(gap != nullptr && count + last - first <= kMostCount) << "no room for elements";
  std::memcpy(gap, begin, bytes);
  Put(kCountAt, (Get(kCountAt) & kOutside) | (from.Get(kCountAt) & kOutside) | (count + last - first));
}

[[gnu::flatten]] size_t PackedElements::RoomToFill(std::span<const ListElement> elements) {
  size_t bytes = 0;
  for (const ListElement& element : elements) {
    if (StandsOutside(element)) return SIZE_MAX;
    bytes += SizeOf(element);
  }
  return RoomFor(bytes);
}

[[gnu::flatten]] void PackedElements::Fill(std::span<const ListElement> elements) {
  size_t end = kHead;
  for (const ListElement& element : elements) {
    Write(element, at_ + end);
    end += SizeOf(element);
  }
  Put(kEndAt, end);
  Put(kCountAt, elements.size());
}

uint32_t PackedElements::Middle() const {
  const char* const begin = at_ + Get(kBeginAt);
  const size_t half = bytes() / 2;
  const uint32_t count = size();
  uint32_t place = 1;
  for (const char* at = Next(begin); place + 1 < count && static_cast<size_t>(at - begin) < half; ++place)
    at = Next(at);
  return place;
}

// ---- All elements --------------------------------------------------------------------------------------------------

size_t PackedElements::BytesOutside(const ListElement& element) {
  return StandsOutside(element) ? SharedBytes::Allocated(element.text().size()) : 0;
}

size_t PackedElements::OutsideBytes() const {
  size_t bytes = 0;
  if (!has_outside()) return bytes;
  ForEach(0, size(), [&](const ListElement& element) {
    bytes += BytesOutside(element);
    return true;
  });
  return bytes;
}

size_t PackedElements::ListpackBytes() const {
  if (!has_outside()) return bytes();
  size_t bytes = 0;
  ForEach(0, size(), [&](const ListElement& element) {
    bytes += ListpackSizeOf(element);
    return true;
  });
  return bytes;
}

void PackedElements::ShareOutside() const {
  if (!has_outside()) return;
  const char* const end = at_ + Get(kEndAt);
  for (const char* at = at_ + Get(kBeginAt); at != end; at = Next(at)) {
    if (static_cast<uint8_t>(*at) == kApart) OutsideText(at)->Share();
  }
}

void PackedElements::RelocateOutside(Relocator* relocator) {
  if (!has_outside()) return;
  const char* const end = at_ + Get(kEndAt);
  for (const char* at = at_ + Get(kBeginAt); at != end; at = Next(at)) {
    if (static_cast<uint8_t>(*at) != kApart) continue;
    const SharedBytes* const outside = OutsideText(at)->Relocate(relocator);
    std::memcpy(const_cast<char*>(at) + 1, static_cast<const void*>(&outside), sizeof(void*));
  }
}

void PackedElements::DropOutside() const {
  if (!has_outside()) return;
  const char* const end = at_ + Get(kEndAt);
  for (const char* at = at_ + Get(kBeginAt); at != end; at = Next(at)) Drop(at);
}

}  // namespace skein::storage
