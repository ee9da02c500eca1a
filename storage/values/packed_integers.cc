#include "storage/values/packed_integers.h"

#include "glog/logging.h"

namespace skein::storage {

PackedIntegers PackedIntegers::Make(char* at, size_t width) {
  PackedIntegers made(at);
  made.Put(0, uint16_t{0});
  made.Put(2, static_cast<uint16_t>(width));
  return made;
}

void PackedIntegers::Write(uint32_t place, int64_t value) {
  DCHECK_LE(NarrowWidth(value), width());
  StoreNarrow(at_ + kHead + place * width(), width(), value);
}

bool PackedIntegers::Find(int64_t value, uint32_t* place) const {
  uint32_t begin = 0;
  uint32_t end = size();
  while (begin < end) {
    const uint32_t middle = begin + (end - begin) / 2;
    if (At(middle) < value) {
      begin = middle + 1;
    } else {
      end = middle;
    }
  }
  *place = begin;
  return begin < size() && At(begin) == value;
}

void PackedIntegers::Insert(uint32_t place, int64_t value) {
  const uint32_t count = size();
  char* const at = at_ + kHead + place * width();
  std::memmove(at + width(), at, (count - place) * width());
  Put(0, static_cast<uint16_t>(count + 1));
  Write(place, value);
}

void PackedIntegers::Erase(uint32_t place) {
  const uint32_t count = size();
  char* const at = at_ + kHead + place * width();
  std::memmove(at, at + width(), (count - place - 1) * width());
  Put(0, static_cast<uint16_t>(count - 1));
}

void PackedIntegers::Take(const PackedIntegers& from) {
  const uint32_t count = from.size();
  Put(0, static_cast<uint16_t>(count));
  if (from.width() == width()) {
    std::memcpy(at_ + kHead, from.at_ + kHead, count * width());
    return;
  }
  for (uint32_t place = 0; place < count; ++place) Write(place, from.At(place));
}

}  // namespace skein::storage
