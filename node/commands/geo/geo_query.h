// The arguments of GEOSEARCH, GEORADIUS and their variants.
#ifndef SKEIN_NODE_COMMANDS_GEO_GEO_QUERY_H_
#define SKEIN_NODE_COMMANDS_GEO_GEO_QUERY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "node/api/call.h"
#include "node/commands/geo/geohash.h"
#include "storage/keyspace/sorted_set.h"

namespace skein::node {

// What distinguishes the syntax of the six commands.
struct GeoSyntax {
  enum Form : uint8_t { kRadius, kRadiusByMember, kSearch };

  Form form;
  bool may_store;

  // The position of the key to search.
  size_t source() const { return form == kSearch && may_store ? 2 : 1; }
};

struct GeoQuery {
  enum class Shape : uint8_t { kNone, kCircle, kBox, kPolygon };
  enum class Order : uint8_t { kNone, kAscending, kDescending };

  Shape shape = Shape::kNone;
  geo::Point center;
  double radius = 0, width = 0, height = 0;  // in `unit`
  double unit = 1;                           // in metres
  std::vector<geo::Point> vertices;

  Order order = Order::kNone;
  size_t count = 0;  // 0: no limit
  bool any = false;

  bool with_distance = false, with_hash = false, with_coordinates = false;
  size_t destination = 0;  // its position in argv; 0: the result is the reply
  bool stores_distance = false;
};

// Writes the error if it fails. `source` is the set to search, or null if the key is missing: then the arguments are
// only validated.
std::optional<GeoQuery> ParseGeoQuery(Call& call, GeoSyntax syntax, const storage::SortedSet* source);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_GEO_GEO_QUERY_H_
