// Replies show coordinates to the last bit, so the order of the floating-point operations here matters.
#include "node/commands/geo/geohash.h"

#include <algorithm>
#include <cmath>

namespace skein::node::geo {
namespace {

// kAlternatingBits[i] has alternating runs of 2^i ones and zeros.
constexpr uint64_t kAlternatingBits[] = {0x5555'5555'5555'5555, 0x3333'3333'3333'3333, 0x0f0f'0f0f'0f0f'0f0f,
                                         0x00ff'00ff'00ff'00ff, 0x0000'ffff'0000'ffff, 0x0000'0000'ffff'ffff};

// Moves bit i to bit 2i.
uint64_t SpreadToEvenBits(uint64_t bits) {
#pragma GCC unroll 5
  for (int i = 4; i >= 0; --i) bits = (bits | bits << (1 << i)) & kAlternatingBits[i];
  return bits;
}

uint32_t GatherEvenBits(uint64_t bits) {
  bits &= kAlternatingBits[0];
#pragma GCC unroll 5
  for (int i = 0; i <= 4; ++i) bits = (bits | bits >> (1 << i)) & kAlternatingBits[i + 1];
  return static_cast<uint32_t>(bits);
}

uint64_t InterleaveCell(uint32_t column, uint32_t row) { return SpreadToEvenBits(column) << 1 | SpreadToEvenBits(row); }

// Both are for an axis from -limit to limit that is divided into 2^level intervals.
uint32_t GridInterval(double degrees, double limit, unsigned level) {
  return static_cast<uint32_t>((degrees + limit) / (2 * limit) * (1u << level));
}

double GridLine(double interval, double limit, unsigned level) {
  return interval / (1u << level) * (2 * limit) - limit;
}

// For a score that is no geohash, this gives the bits that Redis uses on x86-64.
uint64_t GeohashOfScore(double score) {
  if (score >= 0x1p64) return 0;
  if (score >= 0) return static_cast<uint64_t>(score);
  return static_cast<uint64_t>(static_cast<int64_t>(std::max(score, -0x1p63)));
}

}  // namespace

bool IsIndexable(Point point) {
  return std::abs(point.longitude) <= kMaxLongitude && std::abs(point.latitude) <= kMaxLatitude;
}

Cell Cell::Containing(Point point, unsigned level) {
  return {GridInterval(point.longitude, kMaxLongitude, level), GridInterval(point.latitude, kMaxLatitude, level),
          level};
}

Bounds Cell::bounds() const {
  return {GridLine(column, kMaxLongitude, level), GridLine(column + 1.0, kMaxLongitude, level),
          GridLine(row, kMaxLatitude, level), GridLine(row + 1.0, kMaxLatitude, level)};
}

Cell Cell::Neighbor(int east, int north) const {
  const auto move = [this](uint32_t at, int by) { return by == 0 ? at : (at + by) & ((1u << level) - 1); };
  return {move(column, east), move(row, north), level};
}

double Cell::min_score() const {
  return static_cast<double>(InterleaveCell(column, row) << 2 * (kFinestLevel - level));
}

double Cell::end_score() const {
  return static_cast<double>((InterleaveCell(column, row) + 1) << 2 * (kFinestLevel - level));
}

Point PointOf(double score) {
  const uint64_t hash = GeohashOfScore(score);
  const Bounds cell = Cell{GatherEvenBits(hash >> 1), GatherEvenBits(hash), Cell::kFinestLevel}.bounds();
  return {std::clamp((cell.west + cell.east) / 2, -kMaxLongitude, kMaxLongitude),
          std::clamp((cell.south + cell.north) / 2, -kMaxLatitude, kMaxLatitude)};
}

std::array<char, 11> GeohashText(Point point) {
  constexpr char kDigits[] = "0123456789bcdefghjkmnpqrstuvwxyz";
  const uint64_t hash = InterleaveCell(GridInterval(point.longitude, kMaxLongitude, Cell::kFinestLevel),
                                       GridInterval(point.latitude, 90, Cell::kFinestLevel));
  std::array<char, 11> text{};
  for (size_t i = 0; i < 10; ++i) text[i] = kDigits[hash >> (47 - 5 * i) & 31];
  text[10] = '0';  // 52 bits do not fill the last digit
  return text;
}

}  // namespace skein::node::geo
