// The layout that PackedPairs and SortedBlock share: rows in one block of memory, within an entry or as a leaf of a
// tree. A row has a tag (8 bits of a hash), an integer and a payload.
//
//   uint16  number of rows
//   uint16  bytes of the whole block (its capacity)
//   uint16  bytes at the end that hold payloads
//   uint8   bytes of each integer: as many as the widest has needed, and 0 while all are zero
//   uint8   whether a payload is, or has been, outside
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
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#if defined(__x86_64__)
#include <emmintrin.h>
#endif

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
#if defined(__x86_64__)
    const __m128i wanted = _mm_set1_epi8(static_cast<char>(tag));
    for (uint32_t base = 0, count = size(); base < count; base += 16) {
      // Reads beyond the tags, but not beyond their codes or the smallest room.
      const __m128i tags =
          count < 8 ? _mm_loadu_si64(TagPlace(0)) : _mm_loadu_si128(reinterpret_cast<const __m128i*>(TagPlace(base)));
      for (unsigned hits = _mm_movemask_epi8(_mm_cmpeq_epi8(tags, wanted)); hits != 0; hits &= hits - 1) {
        const uint32_t place = base + std::countr_zero(hits);
        if (place < count && matches(place)) return static_cast<int>(place);
      }
    }
    return -1;
#else
    return storage::FindTagged(at_ + kHead, size(), tag, matches);
#endif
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
  // A quick bound on the length of any text in a payload, including that of an integer.
  size_t TextSizeBound() const;
  // The capacity for `count` rows whose payloads add up to `bytes`.
  static size_t RoomFor(size_t count, size_t bytes, size_t width = 0) {
    return kHead + std::max<size_t>(count * (kEach + width) + bytes, 1 + kTagsOverread);
  }
  size_t RoomNeeded() const { return RoomFor(size(), used(), width()); }
  size_t RoomJoined(const PackedRows& other) const {
    return RoomFor(size() + other.size(), used() + other.used(), std::max(width(), other.width()));
  }

  // ---- Payloads outside. Any thread may drop a share.
  size_t OutsideBytes() const { return OutsideBytes(0, size()); }
  size_t OutsideBytes(uint32_t begin, uint32_t end) const { return at_[kOutsideAt] != 0 ? SumOutside(begin, end) : 0; }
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

  class Filler;

  // A code up to kMostInside is the size of plain bytes. kSpecial plus 1 to 15 is that many bytes of integers.
  static constexpr size_t kSpecial = kMostInside + 1, kOutsideCode = kSpecial + sizeof(Outside);
  static size_t SizeOfCode(size_t code) { return code < kSpecial ? code : code - kSpecial; }

  // Makes an empty block of `room` bytes, from RoomFor(0, 0) to kMostRoom. Returns `at`.
  static char* Initialize(char* at, size_t room);

  // For loops, in which CodeAt and IntegerAt would read the header again after each call.
  class Columns {
   public:
    explicit Columns(const PackedRows& rows)
        : codes_(rows.CodePlace(rows.size(), 0)), integers_(codes_ + rows.size()), width_(rows.width()) {}
    size_t code(size_t place) const { return static_cast<uint8_t>(codes_[place]); }
    int64_t integer(size_t place) const { return width_ == 0 ? 0 : LoadNarrow(integers_ + place * width_, width_); }

   private:
    const char *codes_, *integers_;
    size_t width_;
  };

  size_t CodeAt(uint32_t place) const { return Columns(*this).code(place); }
  int64_t IntegerAt(uint32_t place) const { return Columns(*this).integer(place); }
  size_t WidthWithInteger(int64_t integer) const {
    return integer == 0 ? width() : std::max(width(), NarrowWidth(integer));
  }
  // Where the payload of this place, <= size(), ends. That of the previous place begins there.
  char* EndOf(uint32_t place) const { return at_ + room() - SumOfSizes(place); }
  char* PayloadAt(uint32_t place) const { return EndOf(place + 1); }

  // These return where the caller writes the payload. Without room, they change nothing and return null or false.
  char* InsertRow(uint32_t place, uint8_t tag, size_t code, int64_t integer);
  char* ReplaceRow(uint32_t place, size_t code, int64_t integer);
  bool SetInteger(uint32_t place, int64_t integer);
  // The rows in between move by one place.
  void MoveRow(uint32_t from, uint32_t to);

 private:
  static constexpr size_t kCountAt = 0, kRoomAt = 2, kUsedAt = 4, kWidthAt = 6, kOutsideAt = 7, kHead = 8;
  static constexpr size_t kEach = 2;  // tag and code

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

  // Of the first `count` payloads.
  size_t SumOfSizes(size_t count) const {
    const char* const codes = CodePlace(size(), 0);
#if defined(__x86_64__)
    // Subtracting kSpecial from a plain code wraps around to a larger byte.
    const auto sum = [](__m128i some) {
      return _mm_sad_epu8(_mm_min_epu8(some, _mm_add_epi8(some, _mm_set1_epi8(256 - kSpecial))), _mm_setzero_si128());
    };
    // The first 0 to 7 codes, without the tags or the header that precede them.
    const size_t odd = count % 8;
    __m128i sums =
        sum(_mm_srl_epi64(_mm_loadu_si64(codes + odd - 8), _mm_cvtsi32_si128(static_cast<int>(64 - 8 * odd))));
    if ((count & 8) != 0) sums += sum(_mm_loadu_si64(codes + odd));
    for (size_t at = count % 16; at < count; at += 16) {
      sums += sum(_mm_loadu_si128(reinterpret_cast<const __m128i*>(codes + at)));
    }
    return static_cast<size_t>(sums[0] + sums[1]);
#else
    size_t sum = 0;
    for (size_t at = 0; at < count; ++at) sum += SizeOfCode(static_cast<uint8_t>(codes[at]));
    return sum;
#endif
  }

  // Makes the integers at least this wide. There must be room.
  void Widen(size_t to);
  void SetRow(uint32_t place, size_t code, int64_t integer);
  size_t SumOutside(uint32_t begin, uint32_t end) const;
  // Calls fn(payload) for the rows of [begin, end) that are outside.
  template <typename F>
  void ForEachOutside(uint32_t begin, uint32_t end, F&& fn) const;

  char* at_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_PACKED_ROWS_H_
