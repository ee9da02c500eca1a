#include "storage/search/query/part_codec.h"

#include <bit>

namespace skein::storage::search {

void PartEncoder::Integer(uint64_t value) {
  for (; value >= 0x80; value >>= 7) bytes_ += static_cast<char>(value | 0x80);
  bytes_ += static_cast<char>(value);
}

void PartEncoder::Double(double value) {
  for (int shift = 0; shift < 64; shift += 8) bytes_ += static_cast<char>(std::bit_cast<uint64_t>(value) >> shift);
}

void PartEncoder::String(std::string_view value) {
  Integer(value.size());
  bytes_ += value;
}

uint64_t PartDecoder::Integer(uint64_t max) {
  uint64_t value = 0;
  for (int shift = 0; !rest_.empty(); shift += 7) {
    const uint64_t byte = static_cast<uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    value |= (byte & 0x7f) << shift;
    if (value > max || (shift == 63 && byte > 1)) break;
    if (byte < 0x80) return value;
  }
  Fail();
  return 0;
}

size_t PartDecoder::Count(size_t item_bytes) {
  const uint64_t count = Integer();
  if (count <= rest_.size() / item_bytes) return count;
  Fail();
  return 0;
}

double PartDecoder::Double() {
  uint64_t bits = 0;
  if (rest_.size() < sizeof(bits)) {
    Fail();
    return 0;
  }
  for (size_t i = 0; i < sizeof(bits); ++i) bits |= uint64_t{static_cast<uint8_t>(rest_[i])} << 8 * i;
  rest_.remove_prefix(sizeof(bits));
  return std::bit_cast<double>(bits);
}

std::string_view PartDecoder::String() {
  const size_t size = Count(1);
  const std::string_view value = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return value;
}

void PartDecoder::Fail() {
  ok_ = false;
  rest_ = {};
}

}  // namespace skein::storage::search
