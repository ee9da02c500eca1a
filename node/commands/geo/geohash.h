// Positions on the Earth and the geohash grid. Pure.
//
// A geospatial index is a sorted set. A member's score is the 52-bit geohash of its position: the column and row of its
// cell in a grid of 2^26 by 2^26, with their bits interleaved. A cell of a coarser grid is therefore a range of scores.
#ifndef SKEIN_NODE_COMMANDS_GEO_GEOHASH_H_
#define SKEIN_NODE_COMMANDS_GEO_GEOHASH_H_

#include <array>
#include <cstdint>

namespace skein::node::geo {

// The limits of the Web Mercator projection, in degrees.
inline constexpr double kMaxLongitude = 180, kMaxLatitude = 85.05112878;

// In degrees.
struct Point {
  double longitude = 0, latitude = 0;
};

// In degrees.
struct Bounds {
  double west, east, south, north;
};

bool IsIndexable(Point point);

// A cell of the grid that has 2^level columns and rows.
struct Cell {
  static constexpr unsigned kFinestLevel = 26;

  uint32_t column, row;
  unsigned level;

  // `point` must be indexable. A point on the eastern or northern limit gives the column or row 2^level.
  static Cell Containing(Point point, unsigned level);

  Bounds bounds() const;
  // The cell at an offset of -1, 0 or 1 in each direction. The grid wraps around.
  Cell Neighbor(int east, int north) const;
  // The scores within the cell are [min_score, end_score).
  double min_score() const;
  double end_score() const;

  bool operator==(const Cell&) const = default;
};

inline double ScoreOf(Point point) { return Cell::Containing(point, Cell::kFinestLevel).min_score(); }

// The centre of a score's cell. Any score gives an indexable point, since ZADD can store any number.
Point PointOf(double score);

// The standard geohash string, whose grid spans the latitudes from -90 to 90.
std::array<char, 11> GeohashText(Point point);

}  // namespace skein::node::geo

#endif  // SKEIN_NODE_COMMANDS_GEO_GEOHASH_H_
