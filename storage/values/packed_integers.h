// A sorted array of distinct integers within an entry.
//
//   uint16  how many there are
//   uint16  bytes of each: 1 to 8, as the widest needs
//   the integers
//
// Nothing here is aligned. One thread at a time, unless all only read.
#ifndef SKEIN_STORAGE_VALUES_PACKED_INTEGERS_H_
#define SKEIN_STORAGE_VALUES_PACKED_INTEGERS_H_

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "storage/values/narrow_integer.h"

namespace skein::storage {

class PackedIntegers {
 public:
  // Views an existing block.
  explicit PackedIntegers(char* at) : at_(at) {}
  explicit PackedIntegers(const char* at) : at_(const_cast<char*>(at)) {}
  // Creates an empty array for integers of `width` bytes.
  static PackedIntegers Make(char* at, size_t width);

  // The capacity needed for `count` integers.
  static size_t RoomFor(size_t count, size_t width) { return kHead + count * width; }

  uint32_t size() const { return Get<uint16_t>(0); }
  size_t width() const { return Get<uint16_t>(2); }
  int64_t At(uint32_t place) const { return LoadNarrow(at_ + kHead + place * width(), width()); }
  // Returns whether the value exists. *place is its index, or where to insert it.
  bool Find(int64_t value, uint32_t* place) const;

  // ---- Changing
  // `value` must belong at this index, and fit both the width and the capacity.
  void Insert(uint32_t place, int64_t value);
  void Erase(uint32_t place);
  // Replaces the content with that of another array, which must fit both the width and the capacity.
  void Take(const PackedIntegers& from);

 private:
  static constexpr size_t kHead = 4;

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
  void Write(uint32_t place, int64_t value);

  char* at_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_PACKED_INTEGERS_H_
