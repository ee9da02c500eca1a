// Identifiers and digests in lower-case hexadecimal, through Abseil. The functions are pure.
#ifndef SKEIN_STORAGE_BASE_HEX_H_
#define SKEIN_STORAGE_BASE_HEX_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace skein::storage {

std::string HexOf(std::span<const uint8_t> bytes);
// Returns false unless `hex` has exactly two lower-case digits for each of `bytes`.
[[nodiscard]] bool FromHex(std::string_view hex, std::span<uint8_t> bytes);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_HEX_H_
