#include "storage/base/hex.h"

#include <algorithm>

#include "absl/strings/escaping.h"

namespace skein::storage {

std::string HexOf(std::span<const uint8_t> bytes) {
  return absl::BytesToHexString({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

bool FromHex(std::string_view hex, std::span<uint8_t> bytes) {
  const auto is_digit = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); };
  if (hex.size() != 2 * bytes.size() || !std::ranges::all_of(hex, is_digit)) return false;
    // Later versions of Abseil prefer an overload that checks its input, which Debian 12 does not have.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  std::ranges::copy(absl::HexStringToBytes({hex.data(), hex.size()}), bytes.begin());
#pragma GCC diagnostic pop
  return true;
}

}  // namespace skein::storage
