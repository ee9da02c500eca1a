// From its highest bit, a key has the first 12 bits of the latitude, which select a band, then the 32 bits of the
// longitude, and then the other 20 bits of the latitude. A circle thus covers one or two ranges of keys in each band.
#include "storage/search/index/geo.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <utility>

#include "storage/search/text/values.h"

namespace skein::storage::search {
namespace {

constexpr double kGeoMaxLatitude = 85.05112878;
constexpr double kGeoEarthMeters = 6372797.560856;
constexpr double kGeoRadiansPerDegree = std::numbers::pi / 180;
constexpr double kGeoMetersPerDegree = kGeoEarthMeters * kGeoRadiansPerDegree;
constexpr unsigned kGeoBitsInBand = 20;
constexpr uint64_t kGeoInBand = (uint64_t{1} << kGeoBitsInBand) - 1;
constexpr double kGeoBandDegrees = 180.0 / (1 << (32 - kGeoBitsInBand));
// Covers rounding errors wherever a bound replaces the exact distance.
constexpr double kGeoMarginDegrees = 1e-4;

// Both convert between an axis from -limit to limit and 32 bits.
uint64_t GeoStepOf(double degrees, double limit) {
  return static_cast<uint64_t>(std::clamp((degrees + limit) / (2 * limit) * 0x1p32, 0.0, 0x1p32 - 1));
}
double GeoDegreesOf(uint64_t step, double limit) {
  return (static_cast<double>(step) + 0.5) / 0x1p32 * 2 * limit - limit;
}

uint64_t GeoBandOf(double latitude) { return GeoStepOf(latitude, 90) >> kGeoBitsInBand; }

uint64_t FirstGeoKey(uint64_t band, double longitude) {
  return (band << 32 | GeoStepOf(longitude, 180)) << kGeoBitsInBand;
}

GeoPoint PointOfGeoKey(uint64_t key) {
  const uint64_t band = key >> (32 + kGeoBitsInBand);
  return {GeoDegreesOf(key >> kGeoBitsInBand & UINT32_MAX, 180),
          GeoDegreesOf(band << kGeoBitsInBand | (key & kGeoInBand), 90)};
}

// Returns how many degrees of longitude a circle with this radius in degrees extends to each side.
double GeoHalfWidth(GeoPoint center, double radius) {
  if (std::abs(center.latitude) + radius >= 90) return 180;
  const double sine = std::sin(radius * kGeoRadiansPerDegree) / std::cos(center.latitude * kGeoRadiansPerDegree);
  return std::asin(std::min(sine, 1.0)) / kGeoRadiansPerDegree;
}

}  // namespace

bool IsValidPoint(GeoPoint point) {
  return std::abs(point.longitude) <= 180 && std::abs(point.latitude) <= kGeoMaxLatitude;
}

std::optional<GeoPoint> ParseGeoPoint(std::string_view text) {
  const size_t separator = text.find_first_of(", ");
  if (separator == std::string_view::npos) return std::nullopt;
  std::string_view second = text.substr(separator + 1);
  while (second.starts_with(' ')) second.remove_prefix(1);
  const std::optional<double> longitude = ParseFieldNumber(text.substr(0, separator)),
                              latitude = ParseFieldNumber(second);
  if (!longitude || !latitude || !IsValidPoint({*longitude, *latitude})) return std::nullopt;
  return GeoPoint{*longitude, *latitude};
}

double MetersBetween(GeoPoint a, GeoPoint b) {
  const double north = std::sin((b.latitude - a.latitude) * kGeoRadiansPerDegree / 2);
  const double east = std::sin((b.longitude - a.longitude) * kGeoRadiansPerDegree / 2);
  const double scale = std::cos(a.latitude * kGeoRadiansPerDegree) * std::cos(b.latitude * kGeoRadiansPerDegree);
  return 2 * kGeoEarthMeters * std::asin(std::sqrt(std::min(north * north + scale * east * east, 1.0)));
}

uint64_t GeoKey(GeoPoint point) {
  return FirstGeoKey(GeoBandOf(point.latitude), point.longitude) | (GeoStepOf(point.latitude, 90) & kGeoInBand);
}

DocSet FindInCircle(const OrderedDocs& points, GeoPoint center, double meters) {
  if (!(meters >= 0 && std::abs(center.longitude) <= 180 && std::abs(center.latitude) <= 90)) return {};
  center = PointOfGeoKey(GeoKey(center));  // A point is then within any radius of itself.
  DocSetBuilder found;
  const auto test_run = [&](std::span<const uint64_t> keys, std::span<const DocId> docs) {
    for (size_t from = 0, to = 0; from < keys.size(); from = to) {
      const GeoPoint point = PointOfGeoKey(keys[from]);
      const double distance = MetersBetween(center, point);
      // The next points of the band are on the same side of the circle if they are nearer to this one than its edge is.
      const double slack = std::abs(distance - meters) / kGeoMetersPerDegree - kGeoBandDegrees - kGeoMarginDegrees;
      const uint64_t end = FirstGeoKey(GeoBandOf(point.latitude), point.longitude + slack);
      for (to = from + 1; to < keys.size() && keys[to] < end;) ++to;
      if (distance <= meters) found.Add(docs.subspan(from, to - from));
    }
  };
  const double radius = meters / kGeoMetersPerDegree + kGeoMarginDegrees;
  const double half_width = GeoHalfWidth(center, radius);
  for (uint64_t band = GeoBandOf(center.latitude - radius); band <= GeoBandOf(center.latitude + radius); ++band) {
    for (const double turn : {-360.0, 0.0, 360.0}) {
      const double west = center.longitude + turn - half_width, east = center.longitude + turn + half_width;
      if (east < -180 || west > 180) continue;
      points.ForEachRun(FirstGeoKey(band, west), FirstGeoKey(band, east) | kGeoInBand, test_run);
    }
  }
  return std::move(found).Build();
}

}  // namespace skein::storage::search
