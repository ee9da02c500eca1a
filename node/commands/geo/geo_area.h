// Distances on a spherical Earth, and the area of a search. Pure. All lengths are in metres.
#ifndef SKEIN_NODE_COMMANDS_GEO_GEO_AREA_H_
#define SKEIN_NODE_COMMANDS_GEO_GEO_AREA_H_

#include <cstdint>
#include <optional>
#include <span>

#include "absl/container/inlined_vector.h"
#include "node/commands/geo/geohash.h"

namespace skein::node::geo {

// The great-circle distance.
double Distance(Point from, Point to);

class Area {
 public:
  // All points must be indexable, and no length may be negative.
  static Area Circle(Point center, double radius);
  static Area Box(Point center, double width, double height);
  // Its edges are straight in longitude and latitude, and its centre is the mean of the vertices on the sphere.
  // `vertices` has at least three points and outlives the area.
  static Area Polygon(std::span<const Point> vertices);

  // The cells to search: the one that holds the centre and the neighbours that the area may reach. They are in the
  // order in which Redis visits them, which determines the order of an unsorted reply and the result of COUNT ANY.
  absl::InlinedVector<Cell, 9> Cells() const;

  // The distance from the centre, if the point is inside.
  std::optional<double> DistanceIfInside(Point point) const;

 private:
  enum class Shape : uint8_t { kCircle, kBox, kPolygon };

  Area(Shape shape, Point center, double half_width, double half_height);
  bool PolygonContains(Point point) const;

  Shape shape_;
  Point center_;
  double center_cosine_;             // of its latitude
  double half_width_, half_height_;  // of a circle or a box
  double radius_ = 0;                // of a circle around the centre that encloses the area
  Bounds bounds_;
  std::span<const Point> vertices_;
};

}  // namespace skein::node::geo

#endif  // SKEIN_NODE_COMMANDS_GEO_GEO_AREA_H_
