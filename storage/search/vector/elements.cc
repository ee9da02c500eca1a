#include "storage/search/vector/elements.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <functional>

namespace skein::storage::search::ann {
namespace {

static_assert(std::endian::native == std::endian::little);

template <typename T, typename Convert = std::identity>
std::vector<double> DecodeAs(std::string_view bytes, Convert convert = {}) {
  std::vector<double> numbers(bytes.size() / sizeof(T));
  for (size_t i = 0; i < numbers.size(); ++i) {
    T element;
    std::memcpy(&element, bytes.data() + i * sizeof(T), sizeof(T));
    numbers[i] = convert(element);
  }
  return numbers;
}

double FromBfloat16(uint16_t bits) { return std::bit_cast<float>(uint32_t{bits} << 16); }

double FromFloat16(uint16_t bits) {
  const int exponent = bits >> 10 & 31, fraction = bits & 1023;
  if (exponent == 31) return NAN;
  const double magnitude = exponent == 0 ? fraction * 0x1p-24 : (fraction + 1024) * 0x1p-25 * (1 << exponent);
  return bits >> 15 ? -magnitude : magnitude;
}

template <typename T>
bool EncodeAs(T element, char* to) {
  std::memcpy(to, &element, sizeof(T));
  return true;
}

bool EncodeIn16Bits(double number, int fraction_bits, char* to) {
  const int bias = (1 << (14 - fraction_bits)) - 1;
  const int exponent = std::max(std::ilogb(number), 1 - bias);
  // The leading bit of the significand, and any carry from rounding, add to the exponent.
  const int significand = static_cast<int>(std::nearbyint(std::ldexp(std::abs(number), fraction_bits - exponent)));
  const int bits = ((exponent + bias - 1) << fraction_bits) + significand;
  return bits >> fraction_bits <= 2 * bias && EncodeAs<uint16_t>(bits | (std::signbit(number) ? 0x8000 : 0), to);
}

bool EncodeIn8Bits(double number, int lowest, char* to) {
  if (number < lowest || number > lowest + 255 || number != std::trunc(number)) return false;
  return EncodeAs<uint8_t>(static_cast<int>(number), to);
}

}  // namespace

size_t ElementBytes(VectorType type) {
  constexpr size_t kBytes[] = {4, 8, 2, 2, 1, 1};
  return kBytes[static_cast<size_t>(type)];
}

std::vector<double> DecodeElements(VectorType type, std::string_view bytes) {
  switch (type) {
    case VectorType::kFloat32:
      return DecodeAs<float>(bytes);
    case VectorType::kFloat64:
      return DecodeAs<double>(bytes);
    case VectorType::kBfloat16:
      return DecodeAs<uint16_t>(bytes, FromBfloat16);
    case VectorType::kFloat16:
      return DecodeAs<uint16_t>(bytes, FromFloat16);
    case VectorType::kInt8:
      return DecodeAs<int8_t>(bytes);
    case VectorType::kUint8:
      return DecodeAs<uint8_t>(bytes);
  }
  return {};
}

bool EncodeElement(VectorType type, double number, char* to) {
  if (!std::isfinite(number)) return false;
  switch (type) {
    case VectorType::kFloat32:
      return std::isfinite(static_cast<float>(number)) && EncodeAs(static_cast<float>(number), to);
    case VectorType::kFloat64:
      return EncodeAs(number, to);
    case VectorType::kBfloat16:
      return EncodeIn16Bits(number, 7, to);
    case VectorType::kFloat16:
      return EncodeIn16Bits(number, 10, to);
    case VectorType::kInt8:
      return EncodeIn8Bits(number, -128, to);
    case VectorType::kUint8:
      return EncodeIn8Bits(number, 0, to);
  }
  return false;
}

}  // namespace skein::storage::search::ann
