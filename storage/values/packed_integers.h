// Different integers in ascending order, side by side within an entry.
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
  // What has been made at `at`.
  explicit PackedIntegers(char* at) : at_(at) {}
  explicit PackedIntegers(const char* at) : at_(const_cast<char*>(at)) {}
  // None yet, each of `width` bytes.
  static PackedIntegers Make(char* at, size_t width);

  // The room for so many.
  static size_t RoomFor(size_t count, size_t width) { return kHead + count * width; }

  uint32_t size() const { return Get<uint16_t>(0); }
  size_t width() const { return Get<uint16_t>(2); }
  int64_t At(uint32_t place) const { return LoadNarrow(at_ + kHead + place * width(), width()); }
  // Whether it is here; *place: where it stands, or would.
  bool Find(int64_t value, uint32_t* place) const;

  // ---- Changing
  // `value` belongs at this place, is no wider than the others, and has room.
  void Insert(uint32_t place, int64_t value);
  void Erase(uint32_t place);
  // Takes those of another piece in the place of what is here; none is wider than these. There is room.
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
