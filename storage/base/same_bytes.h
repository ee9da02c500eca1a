// Compares keys and fields. Most are short, and for those a call of memcmp costs more than the comparison.
#ifndef SKEIN_STORAGE_BASE_SAME_BYTES_H_
#define SKEIN_STORAGE_BASE_SAME_BYTES_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace skein::storage {

inline bool SameBytes(std::string_view a, std::string_view b) {
  const size_t size = a.size();
  if (size != b.size()) return false;
  if (size < 4 || size > 32) return a == b;
  const auto difference = [&]<typename Word>(size_t at, Word first) {
    Word second;
    std::memcpy(&first, a.data() + at, sizeof(Word));
    std::memcpy(&second, b.data() + at, sizeof(Word));
    return first ^ second;
  };
  // The words from the front and from the back may overlap.
  if (size < 8) return (difference(0, uint32_t{}) | difference(size - 4, uint32_t{})) == 0;
  const uint64_t outer = difference(0, uint64_t{}) | difference(size - 8, uint64_t{});
  if (size <= 16) return outer == 0;
  return (outer | difference(8, uint64_t{}) | difference(size - 16, uint64_t{})) == 0;
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_SAME_BYTES_H_
