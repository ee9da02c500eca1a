// The layout that PackedPairs and SortedBlock share: rows in one block of memory, within an entry or as a leaf of a
// tree. A row has a tag (8 bits of a hash), an integer and a payload.
//
//   uint16  number of rows
//   uint16  bytes of the whole block (its room)
//   uint16  bytes at the end that hold payloads
//   uint8   bytes of each integer: as many as the widest has needed, and 0 while all are zero
//   uint8   flags
//   the tags, a one-byte code for each payload, the integers
//   free room
//   the payloads without gaps, the first one at the end
//
// A code gives the kind and the size of a payload. The sum of the sizes locates it, which saves storing an offset. A
// large payload is outside, in an allocation that any number of blocks can share.
//
// Nothing here is aligned. One thread at a time, unless all only read.
#ifndef SKEIN_STORAGE_VALUES_PACKED_ROWS_H_
#define SKEIN_STORAGE_VALUES_PACKED_ROWS_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/relocator.h"
#include "storage/values/narrow_integer.h"
#include "storage/values/tags.h"

namespace skein::storage {

class PackedRows {
 public:
  static constexpr size_t kMostRoom = 65528;
  static constexpr size_t kMostInside = 223;  // bytes of a payload

  // The block that has been made at `at`.
  explicit PackedRows(const char* at) : at_(const_cast<char*>(at)) {}

  const char* data() const { return at_; }
  uint32_t size() const { return Get(kCountAt); }
  // The first place with this tag that `matches`, or -1.
  template <typename F>
  int FindTagged(uint8_t tag, F&& matches) const {
    return storage::FindTagged(at_ + kHead, size(), tag, matches);
  }

  void Erase(uint32_t place);
  // Appends the rows [begin, end) of another block. There must be room, also for the wider of their integers. Takes no
  // share in what is outside (see ShareOutside).
  void Take(const PackedRows& from, uint32_t begin, uint32_t end);
  // The same for an empty block, and the `count` places that are `chosen`.
  void TakeChosen(const PackedRows& from, uint32_t count, absl::FunctionRef<bool(uint32_t)> chosen);

  // ---- Sizes, in bytes
  size_t room() const { return Get(kRoomAt); }
  size_t used() const { return Get(kUsedAt); }                          // of all payloads
  size_t width() const { return static_cast<uint8_t>(at_[kWidthAt]); }  // of each integer
  size_t SizeAt(uint32_t place) const { return SizeOfCode(CodeAt(place)); }
  // The room for `count` rows whose payloads add up to `bytes`.
  static size_t RoomFor(size_t count, size_t bytes, size_t width = 0) {
    return kHead + std::max<size_t>(count * (kEach + width) + bytes, 1 + kTagsOverread);
  }
  size_t RoomNeeded() const { return RoomFor(size(), used(), width()); }
  size_t RoomJoined(const PackedRows& other) const {
    return RoomFor(size() + other.size(), used() + other.used(), std::max(width(), other.width()));
  }

  // ---- Payloads outside. Any thread may drop a share.
  size_t OutsideBytes() const { return OutsideBytes(0, size()); }
  size_t OutsideBytes(uint32_t begin, uint32_t end) const;
  void ShareOutside() const;
  void DropOutside() const { DropOutside(0, size()); }
  void DropOutside(uint32_t begin, uint32_t end) const;
  void RelocateOutside(Relocator* relocator);

 protected:
  // The payload of a row whose two texts are outside. They never change.
  struct Outside {
    struct Texts {
      std::atomic<uint32_t> owners{1};
      char bytes[];
    };

    static void Write(char* payload, std::string_view first, std::string_view second);
    static Outside At(const char* payload) {
      Outside outside;
      std::memcpy(&outside, payload, sizeof(outside));
      return outside;
    }
    static size_t Footprint(size_t bytes);
    std::string_view first() const { return {texts->bytes, first_size}; }
    std::string_view second() const { return {texts->bytes + first_size, second_size}; }

    Texts* texts;
    uint32_t first_size, second_size;
  };

  // A code up to kMostInside is the size of plain bytes. kSpecial plus 1 to 8 is a narrow integer of that width.
  static constexpr size_t kSpecial = kMostInside + 1, kOutsideCode = kSpecial + sizeof(Outside);
  static size_t SizeOfCode(size_t code) { return code < kSpecial ? code : code - kSpecial; }

  // Makes an empty block of `room` bytes, from RoomFor(0, 0) to kMostRoom. Returns `at`.
  static char* Initialize(char* at, size_t room);

  size_t CodeAt(uint32_t place) const { return static_cast<uint8_t>(*CodePlace(size(), place)); }
  int64_t IntegerAt(uint32_t place) const {
    return width() == 0 ? 0 : LoadNarrow(IntegerPlace(size(), place), width());
  }
  size_t WidthWithInteger(int64_t integer) const {
    return integer == 0 ? width() : std::max(width(), NarrowWidth(integer));
  }
  // Where the payload of this place, <= size(), ends. That of the previous place begins there.
  char* EndOf(uint32_t place) const {
    return at_ + room() - (at_[kFlagsAt] != 0 ? SumOfSizes<true>(place) : SumOfSizes<false>(place));
  }
  char* PayloadAt(uint32_t place) const { return EndOf(place + 1); }

  // These return where the caller writes the payload. Without room, they change nothing and return null or false.
  char* InsertRow(uint32_t place, uint8_t tag, size_t code, int64_t integer);
  char* ReplaceRow(uint32_t place, size_t code, int64_t integer);
  bool SetInteger(uint32_t place, int64_t integer);
  // The rows in between move by one place.
  void MoveRow(uint32_t from, uint32_t to);

 private:
  static constexpr size_t kCountAt = 0, kRoomAt = 2, kUsedAt = 4, kWidthAt = 6, kFlagsAt = 7, kHead = 8;
  static constexpr size_t kEach = 2;  // tag and code
  static constexpr char kMayHaveNumbers = 1, kMayHaveOutside = 2;

  uint16_t Get(size_t at) const {
    uint16_t value;
    std::memcpy(&value, at_ + at, sizeof(value));
    return value;
  }
  void Put(size_t at, size_t value) {
    const auto stored = static_cast<uint16_t>(value);
    std::memcpy(at_ + at, &stored, sizeof(stored));
  }

  // Where the parts of a row are while there are `count` rows.
  char* TagPlace(uint32_t place) const { return at_ + kHead + place; }
  char* CodePlace(size_t count, size_t place) const { return at_ + kHead + count + place; }
  char* IntegerPlace(size_t count, size_t place) const { return at_ + kHead + count * kEach + place * width(); }

  // Of the first `count` payloads. Adds eight codes at a time, and reads up to 7 bytes before the first.
  template <bool kAnySpecial>
  size_t SumOfSizes(uint32_t count) const {
    constexpr uint64_t kOnes = 0x0001000100010001, kLows = kOnes * UINT8_MAX;
    const auto four = [](uint64_t lanes) {
      return kAnySpecial ? lanes - ((lanes + kOnes * (256 - kSpecial)) >> 8 & kOnes) * kSpecial : lanes;
    };
    const char* const codes = CodePlace(size(), 0);
    uint64_t sums = 0;
    const auto add = [&](uint32_t end, uint32_t skipped) {
      uint64_t eight;
      std::memcpy(&eight, codes + end - 8, sizeof(eight));
      eight >>= 8 * skipped;
      sums += four(eight & kLows) + four(eight >> 8 & kLows);
    };
    for (uint32_t end = 8; end <= count; end += 8) add(end, 0);
    if (count % 8 != 0) add(count, 8 - count % 8);
    return sums * kOnes >> 48;
  }

  // Makes the integers at least this wide. There must be room.
  void Widen(size_t to);
  void SetRow(uint32_t place, size_t code, int64_t integer);
  // Calls fn(payload) for the rows of [begin, end) that are outside.
  template <typename F>
  void ForEachOutside(uint32_t begin, uint32_t end, F&& fn) const;

  char* at_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_PACKED_ROWS_H_
