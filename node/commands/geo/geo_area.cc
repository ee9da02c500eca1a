// STOREDIST stores distances to the last bit, so the order of the floating-point operations here matters.
#include "node/commands/geo/geo_area.h"

#include <algorithm>
#include <cmath>
#include <numbers>

namespace skein::node::geo {
namespace {

constexpr double kEarthRadius = 6372797.560856;
constexpr double kMercatorHalfWidth = 20037726.37;
constexpr double kRadiansPerDegree = std::numbers::pi / 180;

double ToRadians(double degrees) { return degrees * kRadiansPerDegree; }
double ToDegrees(double radians) { return radians / kRadiansPerDegree; }

double MeridianDistance(Point from, Point to) {
  return kEarthRadius * std::abs(ToRadians(to.latitude) - ToRadians(from.latitude));
}

// The haversine formula. `cosines` is the product of the cosines of both latitudes.
double HaversineDistance(Point from, Point to, double cosines) {
  const double across = std::sin((ToRadians(to.longitude) - ToRadians(from.longitude)) / 2);
  if (across == 0) return MeridianDistance(from, to);
  const double along = std::sin((ToRadians(to.latitude) - ToRadians(from.latitude)) / 2);
  // Rounding can push the sum above 1 for antipodes.
  return 2 * kEarthRadius * std::asin(std::sqrt(std::min(along * along + cosines * across * across, 1.0)));
}

// A grid whose cells are larger than `radius` at this latitude, in most cases.
unsigned GridLevelFor(double radius, double latitude) {
  if (radius == 0) return Cell::kFinestLevel;
  int level = -1;
  while (radius < kMercatorHalfWidth) {
    radius *= 2;
    ++level;
  }
  // Cells are narrower near the poles.
  if (std::abs(latitude) > 66) --level;
  if (std::abs(latitude) > 80) --level;
  return static_cast<unsigned>(std::clamp<int>(level, 1, Cell::kFinestLevel));
}

bool NeighborsCover(const Cell& cell, const Bounds& bounds) {
  return cell.Neighbor(0, 1).bounds().north >= bounds.north && cell.Neighbor(0, -1).bounds().south <= bounds.south &&
         cell.Neighbor(1, 0).bounds().east >= bounds.east && cell.Neighbor(-1, 0).bounds().west <= bounds.west;
}

Point SphericalMean(std::span<const Point> points) {
  double x = 0, y = 0, z = 0;
  for (const Point& point : points) {
    const double longitude = ToRadians(point.longitude), latitude = ToRadians(point.latitude);
    x += std::cos(latitude) * std::cos(longitude);
    y += std::cos(latitude) * std::sin(longitude);
    z += std::sin(latitude);
  }
  const auto count = static_cast<double>(points.size());
  x /= count;
  y /= count;
  z /= count;
  return {ToDegrees(std::atan2(y, x)), ToDegrees(std::atan2(z, std::sqrt(x * x + y * y)))};
}

}  // namespace

double Distance(Point from, Point to) {
  return HaversineDistance(from, to, std::cos(ToRadians(from.latitude)) * std::cos(ToRadians(to.latitude)));
}

Area::Area(Shape shape, Point center, double half_width, double half_height)
    : shape_(shape),
      center_(center),
      center_cosine_(std::cos(ToRadians(center.latitude))),
      half_width_(half_width),
      half_height_(half_height) {
  const double latitudes = ToDegrees(half_height / kEarthRadius);
  // The area spans the most longitudes on the side that is closer to a pole.
  const double widest = center.latitude < 0 ? center.latitude - latitudes : center.latitude + latitudes;
  const double longitudes = ToDegrees(half_width / kEarthRadius / std::cos(ToRadians(widest)));
  bounds_ = {center.longitude - longitudes, center.longitude + longitudes, center.latitude - latitudes,
             center.latitude + latitudes};
}

Area Area::Circle(Point center, double radius) {
  Area area(Shape::kCircle, center, radius, radius);
  area.radius_ = radius;
  return area;
}

Area Area::Box(Point center, double width, double height) {
  Area area(Shape::kBox, center, width / 2, height / 2);
  area.radius_ = std::hypot(width / 2, height / 2);
  return area;
}

Area Area::Polygon(std::span<const Point> vertices) {
  Area area(Shape::kPolygon, SphericalMean(vertices), 0, 0);
  area.vertices_ = vertices;
  const auto [west, east] = std::ranges::minmax(vertices, {}, &Point::longitude);
  const auto [south, north] = std::ranges::minmax(vertices, {}, &Point::latitude);
  area.bounds_ = {west.longitude, east.longitude, south.latitude, north.latitude};
  for (const double longitude : {west.longitude, east.longitude}) {
    for (const double latitude : {south.latitude, north.latitude}) {
      area.radius_ = std::max(area.radius_, Distance(area.center_, {longitude, latitude}));
    }
  }
  return area;
}

absl::InlinedVector<Cell, 9> Area::Cells() const {
  // The centre of a polygon can be closer to a pole than any of its vertices.
  const Point center{center_.longitude, std::clamp(center_.latitude, -kMaxLatitude, kMaxLatitude)};
  Cell middle = Cell::Containing(center, GridLevelFor(radius_, center.latitude));
  if (middle.level > 1 && !NeighborsCover(middle, bounds_)) middle = Cell::Containing(center, middle.level - 1);

  constexpr struct {
    int east, north;
  } kOrder[] = {{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
  const Bounds own = middle.bounds();
  absl::InlinedVector<Cell, 9> cells;
  for (const auto [east, north] : kOrder) {
    const bool beyond_area = (north < 0 && own.south < bounds_.south) || (north > 0 && own.north > bounds_.north) ||
                             (east < 0 && own.west < bounds_.west) || (east > 0 && own.east > bounds_.east);
    // In the coarsest grid, the neighbours on opposite sides are the same cell.
    if (beyond_area && middle.level > 1) continue;
    const Cell cell = middle.Neighbor(east, north);
    if (std::ranges::find(cells, cell) == cells.end()) cells.push_back(cell);
  }
  return cells;
}

// Counts the edges that a ray from the point to the east crosses.
bool Area::PolygonContains(Point point) const {
  bool inside = false;
  Point b = vertices_.back();
  for (const Point& a : vertices_) {
    if ((a.latitude > point.latitude) != (b.latitude > point.latitude)) {
      const double crossing =
          (b.longitude - a.longitude) * (point.latitude - a.latitude) / (b.latitude - a.latitude) + a.longitude;
      inside ^= point.longitude < crossing;
    }
    b = a;
  }
  return inside;
}

std::optional<double> Area::DistanceIfInside(Point point) const {
  // Most candidates are rejected here, without trigonometry. For a circle, the margin leaves close cases to the exact
  // test below.
  if (shape_ == Shape::kPolygon
          ? !PolygonContains(point)
          : MeridianDistance(center_, point) > half_height_ + (shape_ == Shape::kCircle ? 1 : 0)) {
    return std::nullopt;
  }
  const double cosine = std::cos(ToRadians(point.latitude));
  if (shape_ == Shape::kBox &&
      HaversineDistance(point, {center_.longitude, point.latitude}, cosine * cosine) > half_width_) {
    return std::nullopt;
  }
  const double distance = HaversineDistance(center_, point, center_cosine_ * cosine);
  if (shape_ == Shape::kCircle && distance > radius_) return std::nullopt;
  return distance;
}

}  // namespace skein::node::geo
