// Integers in the index's own memory. The readers trust their input, so they are not for files or messages.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_PACKING_H_
#define SKEIN_STORAGE_SEARCH_INDEX_PACKING_H_

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace skein::storage::search::packing {

// Writes seven bits per byte, lowest first, and returns the end.
inline uint8_t* WriteVarint(uint64_t number, uint8_t* at) {
  for (; number >= 0x80; number >>= 7) *at++ = static_cast<uint8_t>(number | 0x80);
  *at++ = static_cast<uint8_t>(number);
  return at;
}

inline uint64_t ReadVarint(const uint8_t** at) {
  uint64_t number = *(*at)++;
  if (number < 0x80) return number;
  number &= 0x7f;
  for (unsigned shift = 7;; shift += 7) {
    const uint64_t byte = *(*at)++;
    number |= (byte & 0x7f) << shift;
    if (byte < 0x80) return number;
  }
}

inline void AppendVarint(uint64_t number, std::string* out) {
  for (; number >= 0x80; number >>= 7) out->push_back(static_cast<char>(number | 0x80));
  out->push_back(static_cast<char>(number));
}

inline uint64_t TakeVarint(std::string_view* bytes) {
  const auto* const start = reinterpret_cast<const uint8_t*>(bytes->data());
  const uint8_t* at = start;
  const uint64_t number = ReadVarint(&at);
  bytes->remove_prefix(at - start);
  return number;
}

template <typename Number>
void AppendFixed(Number number, std::string* out) {
  out->append(reinterpret_cast<const char*>(&number), sizeof(number));
}

template <typename Number>
Number TakeFixed(std::string_view* bytes) {
  Number number;
  std::memcpy(&number, bytes->data(), sizeof(number));
  bytes->remove_prefix(sizeof(number));
  return number;
}

inline void AppendSized(std::string_view text, std::string* out) {
  AppendVarint(text.size(), out);
  out->append(text);
}

inline std::string_view TakeSized(std::string_view* bytes) {
  const size_t size = TakeVarint(bytes);
  const std::string_view text(bytes->data(), size);
  bytes->remove_prefix(size);
  return text;
}

}  // namespace skein::storage::search::packing

#endif  // SKEIN_STORAGE_SEARCH_INDEX_PACKING_H_
