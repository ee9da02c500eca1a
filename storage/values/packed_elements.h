// List elements in one contiguous block, within an entry or as a leaf of a tree. Free space may lie at both ends, so
// pushing and popping are equally fast at either.
//
//   uint16  number of elements; the highest bit: some may stand outside
//   uint16  bytes of the whole piece (its capacity)
//   uint16  where the first element begins
//   uint16  where the last one ends
//   elements, with free space before and after them
//
// Elements use the listpack encoding of Redis, with compact integers and a trailing length for backward traversal.
// Large ones are stored outside, in allocations that any number of blocks can share:
//
//   0xf5, a pointer, 9
//
// Nothing here is aligned. One thread at a time, unless all only read.
#ifndef SKEIN_STORAGE_VALUES_PACKED_ELEMENTS_H_
#define SKEIN_STORAGE_VALUES_PACKED_ELEMENTS_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>

#include "storage/base/relocator.h"
#include "storage/values/list_element.h"

namespace skein::storage {

class PackedElements {
 public:
  static constexpr size_t kMostRoom = 65528;

  // Views an existing block.
  explicit PackedElements(char* at) : at_(at) {}
  explicit PackedElements(const char* at) : at_(const_cast<char*>(at)) {}
  // An empty piece of `room` bytes, at most kMostRoom.
  static PackedElements Make(char* at, size_t room);

  uint32_t size() const { return Get(kCountAt) & kMostCount; }
  size_t room() const { return Get(kRoomAt); }
  // The total size of the elements.
  size_t bytes() const { return size_t{Get(kEndAt)} - Get(kBeginAt); }
  // The capacity needed for elements of this total size.
  static constexpr size_t RoomFor(size_t bytes) { return kHead + bytes; }
  size_t RoomNeeded() const { return RoomFor(bytes()); }

  // ---- Reading. A place is an index, starting at 0.
  ListElement At(uint32_t place) const { return Read(Find(place)); }
  // Visits the elements [first, last), forwards or backwards, until `fn` returns false. Returns true if it never did.
  template <typename F>
  bool ForEach(uint32_t first, uint32_t last, F&& fn) const {
    const char* at = first == last ? nullptr : Find(first);
    for (; first != last; ++first, at = Next(at)) {
      if (!fn(Read(at))) return false;
    }
    return true;
  }
  template <typename F>
  bool ForEachBackwards(uint32_t first, uint32_t last, F&& fn) const {
    const char* at = first == last ? nullptr : Find(last);
    for (; first != last; --last) {
      at = Previous(at);
      if (!fn(Read(at))) return false;
    }
    return true;
  }

  // ---- Changing. Arguments must not point into this block.
  // Inserts at this index, <= size(). Returns false, and changes nothing, if the capacity is insufficient.
  bool Insert(uint32_t place, const ListElement& element);
  // Fails like Insert.
  bool Set(uint32_t place, const ListElement& element);
  // Erases the elements [first, last).
  void Erase(uint32_t first, uint32_t last);
  // Appends the encoded elements [first, last) of another block, without taking references to their outside allocations
  // (see ShareOutside). They must fit.
  void Take(const PackedElements& from, uint32_t first, uint32_t last);

  // ---- Filling a piece that has just been made
  // SIZE_MAX if an element would be outside.
  static size_t RoomToFill(std::span<const ListElement> elements);
  void Fill(std::span<const ListElement> elements);

  // ---- Sizes
  // Bytes that an element takes here.
  static size_t SizeOf(const ListElement& element);
  // Its size in a real listpack, which stores nothing outside.
  static size_t ListpackSizeOf(const ListElement& element);
  // The size of the elements before this index.
  size_t BytesBefore(uint32_t place) const { return static_cast<size_t>(Find(place) - at_) - Get(kBeginAt); }
  // The index that splits the bytes roughly in half. With two or more elements, neither half is empty.
  uint32_t Middle() const;

  // ---- Outside allocations, which blocks share. Any thread may drop a reference.
  bool has_outside() const { return (Get(kCountAt) & kOutside) != 0; }
  static size_t BytesOutside(const ListElement& element);
  size_t OutsideBytes() const;
  // Of all elements.
  size_t ListpackBytes() const;
  void ShareOutside() const;
  void DropOutside() const;
  void RelocateOutside(Relocator* relocator);

 private:
  static constexpr size_t kCountAt = 0, kRoomAt = 2, kBeginAt = 4, kEndAt = 6, kHead = 8;
  static constexpr uint16_t kOutside = 0x8000, kMostCount = 0x7fff;
  static constexpr uint8_t kApart = 0xf5;

  uint16_t Get(size_t at) const {
    uint16_t value;
    std::memcpy(&value, at_ + at, sizeof(value));
    return value;
  }
  void Put(size_t at, size_t value) {
    const auto stored = static_cast<uint16_t>(value);
    std::memcpy(at_ + at, &stored, sizeof(stored));
  }
  void SetCount(uint32_t count) { Put(kCountAt, (Get(kCountAt) & kOutside) | count); }

  // Where the element begins; for size(): where the last one ends.
  const char* Find(uint32_t place) const;
  static const char* Next(const char* at) {
    const auto head = static_cast<uint8_t>(*at);
    if ((head & 0xc0) == 0x80) [[likely]] {
      return at + 2 + (head & 0x3f);
    }
    return at + SizeOfOther(at);
  }
  static const char* Previous(const char* end) {
    const auto size = static_cast<uint8_t>(end[-1]);
    if (size < 0x80) [[likely]] {
      return end - 1 - size;
    }
    return end - 2 - (size & 0x7f) - (size_t{static_cast<uint8_t>(end[-2])} << 7);
  }
  static ListElement Read(const char* at) {
    const auto head = static_cast<uint8_t>(*at);
    if ((head & 0xc0) == 0x80) [[likely]] {
      return ListElement(std::string_view(at + 1, head & 0x3f));
    }
    return ReadOther(at);
  }
  // The slow path, for elements other than short strings.
  static size_t SizeOfOther(const char* at);
  static ListElement ReadOther(const char* at);
  static void Write(const ListElement& element, char* at);
  static void Drop(const char* at);
  // Replaces `present` bytes with a gap of `wanted` bytes, and returns its address. Returns null, and changes nothing,
  // if the capacity is insufficient.
  char* Reshape(const char* at, size_t present, size_t wanted);

  char* at_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_PACKED_ELEMENTS_H_
