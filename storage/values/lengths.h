// One-byte lengths, side by side. Their sum locates a member, which saves storing an offset for each.
#ifndef SKEIN_STORAGE_VALUES_LENGTHS_H_
#define SKEIN_STORAGE_VALUES_LENGTHS_H_

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace skein::storage {

// The sum of `count` lengths, in which 255 counts as kLongest. It must be below 65536. Adds eight at a time, and reads
// up to 7 bytes before the first length.
template <uint8_t kLongest = UINT8_MAX>
size_t SumOfLengths(const char* lengths, uint32_t count) {
  constexpr uint64_t kOnes = 0x0001000100010001, kLows = kOnes * UINT8_MAX;
  const auto four = [](uint64_t lanes) { return lanes - ((lanes + kOnes) >> 8 & kOnes) * (UINT8_MAX - kLongest); };
  uint64_t sums = 0;
  const auto add = [&](const char* at, uint32_t skipped) {
    uint64_t eight;
    std::memcpy(&eight, at, sizeof(eight));
    eight >>= 8 * skipped;
    sums += four(eight & kLows) + four(eight >> 8 & kLows);
  };
  for (uint32_t end = 8; end <= count; end += 8) add(lengths + end - 8, 0);
  if (count % 8 != 0) add(lengths + count - 8, 8 - count % 8);
  return sums * kOnes >> 48;
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_LENGTHS_H_
