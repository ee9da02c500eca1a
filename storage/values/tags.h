// Arrays of 8-bit hash tags. A lookup compares eight tags at a time, and then only the names whose tag matches.
#ifndef SKEIN_STORAGE_VALUES_TAGS_H_
#define SKEIN_STORAGE_VALUES_TAGS_H_

#include <cstdint>
#include <cstring>

namespace skein::storage {

// A search may read this many bytes beyond the last tag.
inline constexpr uint32_t kTagsOverread = 7;

// The first place that has this tag and that `matches`; -1: none does.
template <typename F>
int FindTagged(const char* tags, uint32_t count, uint8_t tag, F&& matches) {
  constexpr uint64_t kOnes = 0x0101010101010101, kHighs = kOnes << 7;
  const uint64_t wanted = kOnes * tag;
  for (uint32_t base = 0; base < count; base += 8) {
    uint64_t eight;
    std::memcpy(&eight, tags + base, sizeof(eight));
    const uint64_t differing = eight ^ wanted;
    // Sets the high bit of each zero byte. False positives after the first are harmless, because matches are verified.
    uint64_t hits = (differing - kOnes) & ~differing & kHighs;
    for (; hits != 0; hits &= hits - 1) {
      const uint32_t place = base + static_cast<uint32_t>(__builtin_ctzll(hits)) / 8;
      if (place < count && matches(place)) return static_cast<int>(place);
    }
  }
  return -1;
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_TAGS_H_
