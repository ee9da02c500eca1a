// Fields with their values, side by side in one piece of memory that can stand anywhere: within an entry, or as a leaf
// of a tree. Order is that of insertion, and a field keeps its place when its value changes.
//
//   uint16  number of pairs
//   uint16  bytes of the whole piece (its room)
//   uint16  bytes at the end that hold pairs, holes of changed and deleted ones included
//   uint16  flags
//   groups of eight: a tag (8 bits of the field's hash) of each, then how far before the end each pair begins
//   free room
//   pairs, the latest first
//
// A pair is a byte of flags and the length of the field, a byte with the length of the value, the time at which the
// field goes if it has one, field, value. Longer ones have two numbers of 32 bits for their lengths, and large ones
// stand in an allocation of their own, which any number of pieces can share.
//
// Nothing here is aligned. One thread at a time, unless all only read.
#ifndef SKEIN_STORAGE_VALUES_PACKED_PAIRS_H_
#define SKEIN_STORAGE_VALUES_PACKED_PAIRS_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "storage/base/prefetch.h"
#include "storage/base/relocator.h"
#include "storage/base/same_bytes.h"
#include "storage/base/types.h"

namespace skein::storage {

// A field of a hash, as views of where it stands.
struct FieldValue {
  std::string_view field;
  std::string_view value;
  UnixMillis expire_at = kNoExpiry;  // when the field goes by itself
};

class PackedPairs {
 public:
  static constexpr size_t kMostRoom = 65528;

  // What has been made at `at`.
  explicit PackedPairs(char* at) : at_(at) {}
  explicit PackedPairs(const char* at) : at_(const_cast<char*>(at)) {}
  // An empty piece of `room` bytes, at most kMostRoom.
  static PackedPairs Make(char* at, size_t room);

  // What Find and Append take of the field's hash.
  static uint8_t TagOf(uint64_t hash) { return static_cast<uint8_t>(hash); }

  const char* data() const { return at_; }
  uint32_t size() const { return Get<uint16_t>(kCountAt); }
  size_t room() const { return Get<uint16_t>(kRoomAt); }
  // Whether some field has, or once had, a time to go at.
  bool expires() const { return (flags() & kExpires) != 0; }

  // ---- Reading
  // The place of the field, whose hash ends with `tag`; -1: it is not here.
  int Find(std::string_view field, uint8_t tag) const {
    return FindTagged(tag, [&](uint32_t place) { return HasField(PairAt(place), field); });
  }
  // Hints the memory that Find reads: the tags of the first pairs, and behind them the pair.
  void PrefetchTags() const {
    PrefetchToRead(at_);
    PrefetchToRead(at_ + 64);
  }
  void PrefetchPair(uint8_t tag) const {
    const int place = FindTagged(tag, [](uint32_t) { return true; });
    if (place >= 0) PrefetchToRead(PairAt(static_cast<uint32_t>(place)));
  }
  FieldValue At(uint32_t place) const { return Read(PairAt(place)); }
  template <typename F>
  void ForEach(F&& fn) const {
    const uint32_t count = size();
    for (uint32_t place = 0; place < count; ++place) fn(At(place));
  }
  // The earliest time at which a field goes; kNoExpiry if none does.
  UnixMillis NextExpiry() const;

  // ---- Changing. What a pair gives is no view of this piece.
  // Behind the others; the field is not here. False, and nothing has changed, if there is no room.
  bool Append(const FieldValue& pair, uint8_t tag);
  // In the place of the present one, which has the same field. False likewise.
  bool Replace(uint32_t place, const FieldValue& pair);
  // Another time at which the field goes; the value is not copied if it stands outside. False likewise.
  bool SetExpiry(uint32_t place, UnixMillis at);
  void Erase(uint32_t place);
  // Appends those of the places [begin, end) of another piece, as they stand there: what is outside of it is now this
  // one's as well, which nobody has counted (see ShareOutside). There is room.
  void Take(const PackedPairs& from, uint32_t begin, uint32_t end);
  void TakeOne(const PackedPairs& from, uint32_t place);

  // ---- Sizes
  // Bytes that a pair takes here.
  static size_t SizeOf(const FieldValue& pair);
  // The room for so many pairs whose sizes add up to `bytes`.
  static size_t RoomFor(size_t count, size_t bytes) {
    return kHead + (count + kGroup - 1) / kGroup * kGroupBytes + bytes;
  }
  // Of the pairs, without holes.
  size_t LiveBytes() const;
  size_t SizeAt(uint32_t place) const { return SizeOfPair(PairAt(place)); }

  // ---- What stands outside, in allocations that pieces share. Any thread may give up a share.
  bool has_outside() const { return (flags() & kOutside) != 0; }
  size_t OutsideBytes() const;
  static size_t BytesOutside(const FieldValue& pair);
  void ShareOutside() const;
  void DropOutside() const;
  void RelocateOutside(Relocator* relocator);

 private:
  static constexpr size_t kCountAt = 0, kRoomAt = 2, kUsedAt = 4, kFlagsAt = 6, kHead = 8;
  static constexpr uint32_t kGroup = 8;
  static constexpr size_t kGroupBytes = kGroup * 3;
  static constexpr uint64_t kOnes = 0x0101010101010101, kHighs = kOnes << 7;
  enum Flag : uint16_t { kExpires = 1, kOutside = 2 };

  // The first byte of a pair: its field's length, or, with kLong, a bit of its own.
  static constexpr uint8_t kLong = 0x80, kTimed = 0x40, kShortField = 0x3f;
  static constexpr uint8_t kApart = 0x01;  // of a long one: it stands outside
  static constexpr size_t kShortHead = 2, kLongHead = 1 + 2 * sizeof(uint32_t);

  struct Lengths {
    uint32_t field, value;
    const char* bytes;  // where field and value stand
    UnixMillis expire_at;
  };

  template <typename T>
  T Get(size_t at) const {
    T value;
    std::memcpy(&value, at_ + at, sizeof(value));
    return value;
  }
  template <typename T>
  void Put(size_t at, T value) {
    std::memcpy(at_ + at, &value, sizeof(value));
  }
  uint16_t flags() const { return Get<uint16_t>(kFlagsAt); }
  size_t used() const { return Get<uint16_t>(kUsedAt); }

  // The first place with this tag that `matches`; -1: none does.
  template <typename F>
  int FindTagged(uint8_t tag, F&& matches) const {
    const uint64_t wanted = kOnes * tag;
    const uint32_t count = size();
    for (uint32_t base = 0; base < count; base += kGroup) {
      uint64_t tags;
      std::memcpy(&tags, GroupAt(base), sizeof(tags));
      const uint64_t differing = tags ^ wanted;
      // The high bit of each byte that is zero, and perhaps of some behind the first: they are compared anyway.
      uint64_t hits = (differing - kOnes) & ~differing & kHighs;
      for (; hits != 0; hits &= hits - 1) {
        const uint32_t place = base + static_cast<uint32_t>(__builtin_ctzll(hits)) / 8;
        if (place < count && matches(place)) return static_cast<int>(place);
      }
    }
    return -1;
  }

  char* GroupAt(uint32_t place) const { return at_ + kHead + place / kGroup * kGroupBytes; }
  char* TagAt(uint32_t place) const { return GroupAt(place) + place % kGroup; }
  char* DistanceAt(uint32_t place) const { return GroupAt(place) + kGroup + place % kGroup * sizeof(uint16_t); }
  uint16_t Distance(uint32_t place) const {
    uint16_t distance;
    std::memcpy(&distance, DistanceAt(place), sizeof(distance));
    return distance;
  }
  void SetDistance(uint32_t place, size_t distance) {
    const auto stored = static_cast<uint16_t>(distance);
    std::memcpy(DistanceAt(place), &stored, sizeof(stored));
  }
  const char* PairAt(uint32_t place) const { return at_ + room() - Distance(place); }
  size_t FreeRoom(uint32_t count) const { return room() - RoomFor(count, used()); }
  bool HasRoom(uint32_t count, size_t bytes) const { return RoomFor(count, used()) + bytes <= room(); }

  static Lengths Measure(const char* pair);
  static size_t SizeOfPair(const char* pair);
  static bool HasField(const char* pair, std::string_view field) {
    const auto head = static_cast<uint8_t>(*pair);
    if ((head & kLong) == 0) [[likely]] {
      const char* const text = pair + kShortHead + ((head & kTimed) != 0 ? sizeof(UnixMillis) : 0);
      return SameBytes({text, static_cast<size_t>(head & kShortField)}, field);
    }
    return Read(pair).field == field;
  }
  static FieldValue Read(const char* pair) {
    const auto head = static_cast<uint8_t>(*pair);
    if ((head & (kLong | kTimed)) == 0) [[likely]] {
      const char* const field = pair + kShortHead;
      return {{field, head}, {field + head, static_cast<uint8_t>(pair[1])}, kNoExpiry};
    }
    const Lengths lengths = Measure(pair);
    return {{lengths.bytes, lengths.field}, {lengths.bytes + lengths.field, lengths.value}, lengths.expire_at};
  }
  // Writes the pair in front of the others and returns how far before the end it begins. There is room.
  size_t Write(const FieldValue& pair, size_t size);
  static void DropPair(const char* pair);
  // Calls fn(allocation, where the pointer to it is stored) for the pairs that stand outside.
  template <typename F>
  void ForEachOutside(F&& fn) const;

  char* at_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_PACKED_PAIRS_H_
