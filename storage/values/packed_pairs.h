// Fields with their values, as rows of a block (packed_rows.h). The order is that of insertion, and a field keeps its
// place when its value changes. A row's integer holds the field's expiration time, and its payload is:
//
//   uint8   the highest bit: the value is an integer. The others: the field's length, or its width as an integer
//   uint8   the field's length, only if it is too large for the first byte
//   the field, the value
//
// An integer field with a one-byte integer value, such as a count for an ID, has a special code instead of those
// lengths.
#ifndef SKEIN_STORAGE_VALUES_PACKED_PAIRS_H_
#define SKEIN_STORAGE_VALUES_PACKED_PAIRS_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>

#include "storage/base/prefetch.h"
#include "storage/base/types.h"
#include "storage/values/list_element.h"
#include "storage/values/narrow_integer.h"
#include "storage/values/packed_rows.h"

namespace skein::storage {

// A field of a hash. The views that a visitor gets are valid only during its call; see KeptTexts.
struct FieldValue {
  std::string_view field;
  std::string_view value;
  UnixMillis expire_at = kNoExpiry;  // the field's expiration time
};

// The result of a lookup. Its views may point into it.
struct FoundField : FieldValue {
  FoundField() = default;
  FoundField(const FoundField&) = delete;
  FoundField& operator=(const FoundField&) = delete;

  NumberText field_text, value_text;
};

class PackedPairs : public PackedRows {
 public:
  using PackedRows::PackedRows;
  static PackedPairs Make(char* at, size_t room) { return PackedPairs(Initialize(at, room)); }

  // The bits of the field's hash that Find and Append need.
  static uint8_t TagOf(uint64_t hash) { return static_cast<uint8_t>(hash); }

  // Whether some field has, or once had, an expiration time.
  bool expires() const { return width() != 0; }

  // ---- Reading
  // The place of the field, or -1.
  int Find(std::string_view field, uint8_t tag) const;
  bool Find(std::string_view field, uint8_t tag, FoundField* found) const;
  // Prefetches the memory that Find reads: the tags of the first pairs, and then the pair.
  void PrefetchTags() const {
    PrefetchToRead(data());
    PrefetchToRead(data() + 64);
  }
  void PrefetchPair(uint8_t tag) const {
    const int place = FindTagged(tag, [](uint32_t) { return true; });
    if (place >= 0) PrefetchToRead(PayloadAt(static_cast<uint32_t>(place)));
  }
  void At(uint32_t place, FoundField* found) const {
    found->expire_at = ExpiryAt(place);
    Read(CodeAt(place), PayloadAt(place), found);
  }
  std::string_view FieldAt(uint32_t place, NumberText* scratch) const;
  template <typename F>
  void ForEach(F&& fn) const {
    FoundField pair;
    const char* payload = EndOf(0);
    const Columns columns(*this);
    for (size_t place = 0, count = size(); place < count; ++place) {
      const size_t code = columns.code(place);
      pair.expire_at = ~columns.integer(place);
      Read(code, payload -= SizeOfCode(code), &pair);
      fn(pair);
    }
  }
  template <typename F>
  void ForEachField(F&& fn) const {
    NumberText scratch;
    const char* payload = EndOf(0);
    const Columns columns(*this);
    for (size_t place = 0, count = size(); place < count; ++place) {
      const size_t code = columns.code(place);
      fn(FieldOf(code, payload -= SizeOfCode(code), &scratch));
    }
  }
  // The earliest expiration time, or kNoExpiry.
  UnixMillis NextExpiry() const;

  // ---- Changing. `pair` must not point into this block. Without room, these change nothing and return false.
  // Sets *place as Find does. Replaces the value only if that changes no size and no expiration time.
  bool Overwrite(const FieldValue& pair, uint8_t tag, int* place);
  // The field must be new.
  bool Append(const FieldValue& pair, uint8_t tag);
  // The pair at `place` has the same field.
  bool Replace(uint32_t place, const FieldValue& pair);
  bool SetExpiry(uint32_t place, UnixMillis at) { return SetInteger(place, IntegerOf(at)); }

  // ---- Filling an empty block. `words` are fields, each followed by its value.
  // SIZE_MAX if a pair would be outside.
  static size_t RoomToFill(std::span<const ListElement> words);
  // False, and the block stays empty, if a field is repeated.
  bool Fill(std::span<const ListElement> words);

  // ---- Sizes
  static size_t SizeOf(const FieldValue& pair);  // of its payload
  // The capacity that Replace needs, or Append if `place` is -1.
  size_t RoomWith(int place, const FieldValue& pair) const;
  size_t RoomWithExpiry(UnixMillis at) const { return RoomFor(size(), used(), WidthWithInteger(IntegerOf(at))); }

 private:
  class Encoder;

  // The first byte of a payload. kLongField plus 1 to 8 is the width of an integer.
  static constexpr size_t kNumberValue = 0x80, kLongField = kNumberValue - 9;

  // kNoExpiry is stored as zero, which takes no room.
  static_assert(~kNoExpiry == 0);
  static int64_t IntegerOf(UnixMillis at) { return ~at; }
  UnixMillis ExpiryAt(uint32_t place) const { return ~IntegerAt(place); }

  // These two are for a payload that is inside. ReadField moves *at from its start to its value.
  static bool HasNumberValue(size_t code, const char* payload) {
    return code > kMostInside || static_cast<uint8_t>(*payload) >= kNumberValue;
  }
  [[gnu::always_inline]] static std::string_view ReadField(size_t code, const char** at, NumberText* scratch) {
    size_t size =
        code > kMostInside ? kLongField + (code - kSpecial - 1) : static_cast<uint8_t>(*(*at)++) & ~kNumberValue;
    if (size > kLongField) {
      size -= kLongField;
      return scratch->Format(LoadNarrow(std::exchange(*at, *at + size), size));
    }
    if (size == kLongField) size = static_cast<uint8_t>(*(*at)++);
    return {std::exchange(*at, *at + size), size};
  }
  [[gnu::always_inline]] static std::string_view FieldOf(size_t code, const char* payload, NumberText* scratch) {
    return code == kOutsideCode ? Outside::At(payload).first() : ReadField(code, &payload, scratch);
  }
  [[gnu::always_inline]] static void Read(size_t code, const char* payload, FoundField* found) {
    if (code == kOutsideCode) {
      const Outside outside = Outside::At(payload);
      found->field = outside.first();
      found->value = outside.second();
      return;
    }
    const char* value = payload;
    found->field = ReadField(code, &value, &found->field_text);
    const std::string_view stored(value, payload + SizeOfCode(code));
    found->value = HasNumberValue(code, payload) ? found->value_text.Format(LoadNarrow(value, stored.size())) : stored;
  }
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_PACKED_PAIRS_H_
