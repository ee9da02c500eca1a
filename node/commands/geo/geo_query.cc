#include "node/commands/geo/geo_query.h"

#include <string>
#include <string_view>
#include <utility>

#include "node/commands/geo/geo.h"
#include "node/commands/parse.h"

namespace skein::node {
namespace {

// Every method that returns false has written the error. An option may be repeated; the last one counts.
class GeoQueryParser {
 public:
  GeoQueryParser(Call& call, GeoSyntax syntax, const storage::SortedSet* source)
      : call_(call), syntax_(syntax), source_(source), next_(syntax.source() + 1) {}

  std::optional<GeoQuery> Parse() && {
    if (!ParsePositional()) return std::nullopt;
    while (remaining() > 0) {
      if (!ParseOption(Take())) return std::nullopt;
    }
    if (!CheckCombination()) return std::nullopt;
    if (query_.count != 0 && !query_.any && query_.order == GeoQuery::Order::kNone) {
      query_.order = GeoQuery::Order::kAscending;
    }
    return std::move(query_);
  }

 private:
  using Shape = GeoQuery::Shape;
  enum class Origin : uint8_t { kNone, kMember, kPoint };

  size_t remaining() const { return call_.argv.size() - next_; }
  std::string_view Take() { return call_.argv[next_++]; }
  bool Fail(std::string_view error) {
    call_.reply->Error(error);
    return false;
  }

  // The arity guarantees that these arguments are present.
  bool ParsePositional() {
    if (syntax_.form == GeoSyntax::kSearch) {
      query_.destination = syntax_.may_store ? 1 : 0;
      return true;
    }
    if (syntax_.form == GeoSyntax::kRadius) return ParseCenter() && ParseCircle();
    if (source_ != nullptr) return ParseMember() && ParseCircle();
    next_ += 3;  // as in Redis, the radius and unit are not validated if the key is missing
    return true;
  }

  bool ParseOption(std::string_view word) {
    const bool is_search = syntax_.form == GeoSyntax::kSearch;
    if (IsWord(word, "withdist")) {
      query_.with_distance = true;
    } else if (IsWord(word, "withhash")) {
      query_.with_hash = true;
    } else if (IsWord(word, "withcoord")) {
      query_.with_coordinates = true;
    } else if (IsWord(word, "any")) {
      query_.any = true;
    } else if (IsWord(word, "asc")) {
      query_.order = GeoQuery::Order::kAscending;
    } else if (IsWord(word, "desc")) {
      query_.order = GeoQuery::Order::kDescending;
    } else if (IsWord(word, "count") && remaining() >= 1) {
      return ParseCount();
    } else if (is_search && syntax_.may_store && IsWord(word, "storedist")) {
      query_.stores_distance = true;
    } else if (is_search) {
      return ParseAreaOption(word);
    } else if (syntax_.may_store && remaining() >= 1 && (IsWord(word, "store") || IsWord(word, "storedist"))) {
      query_.stores_distance = IsWord(word, "storedist");
      query_.destination = next_++;
    } else {
      return Fail("ERR syntax error");
    }
    return true;
  }

  bool ParseAreaOption(std::string_view word) {
    const auto may_be = [this](Shape shape) { return query_.shape == Shape::kNone || query_.shape == shape; };
    if (query_.shape != Shape::kPolygon) {
      if (IsWord(word, "frommember") && remaining() >= 1 && origin_ != Origin::kPoint) return ParseMember();
      if (IsWord(word, "fromlonlat") && remaining() >= 2 && origin_ != Origin::kMember) return ParseCenter();
    }
    if (IsWord(word, "byradius") && remaining() >= 2 && may_be(Shape::kCircle)) return ParseCircle();
    if (IsWord(word, "bybox") && remaining() >= 3 && may_be(Shape::kBox)) return ParseBox();
    if (IsWord(word, "bypolygon") && remaining() >= 2 && may_be(Shape::kPolygon) && origin_ == Origin::kNone) {
      return ParsePolygon();
    }
    return Fail("ERR syntax error");
  }

  bool ParseCount() {
    int64_t count = 0;
    if (!ParseInt64(Take(), &count)) return Fail("ERR value is not an integer or out of range");
    if (count <= 0) return Fail("ERR COUNT must be > 0");
    query_.count = static_cast<size_t>(count);
    return true;
  }

  bool ParsePoint(geo::Point* point) {
    const std::string_view longitude = Take(), latitude = Take();
    const std::optional<geo::Point> parsed = ParseGeoPoint(call_, longitude, latitude);
    if (parsed) *point = *parsed;
    return parsed.has_value();
  }

  bool ParseCenter() {
    origin_ = Origin::kPoint;
    return ParsePoint(&query_.center);
  }

  bool ParseMember() {
    origin_ = Origin::kMember;
    const std::string_view member = Take();
    if (source_ == nullptr) return true;
    double score = 0;
    if (!source_->Find(member, &score)) return Fail("ERR could not decode requested zset member");
    query_.center = geo::PointOf(score);
    return true;
  }

  bool ParseUnit() {
    const std::optional<double> unit = ParseGeoUnit(call_, Take());
    if (unit) query_.unit = *unit;
    return unit.has_value();
  }

  bool ParseCircle() {
    query_.shape = Shape::kCircle;
    if (!ParseDouble(Take(), &query_.radius)) return Fail("ERR need numeric radius");
    if (query_.radius < 0) return Fail("ERR radius cannot be negative");
    return ParseUnit();
  }

  bool ParseBox() {
    query_.shape = Shape::kBox;
    if (!ParseDouble(Take(), &query_.width)) return Fail("ERR need numeric width");
    if (!ParseDouble(Take(), &query_.height)) return Fail("ERR need numeric height");
    if (query_.width < 0 || query_.height < 0) return Fail("ERR height or width cannot be negative");
    return ParseUnit();
  }

  // BYPOLYGON is Valkey's.
  bool ParsePolygon() {
    query_.shape = Shape::kPolygon;
    int32_t count = 0;
    if (int64_t wide = 0; !ParseInt64(Take(), &wide) || __builtin_add_overflow(wide, 0, &count)) {
      return Fail("ERR invalid number of vertices");
    }
    if (count < 3 || static_cast<size_t>(count) > remaining() / 2) {
      return Fail("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
    }
    query_.vertices.resize(static_cast<size_t>(count));
    for (geo::Point& vertex : query_.vertices) {
      if (!ParsePoint(&vertex)) return false;
    }
    return true;
  }

  bool CheckCombination() {
    const bool is_search = syntax_.form == GeoSyntax::kSearch;
    if (query_.destination != 0 && (query_.with_distance || query_.with_hash || query_.with_coordinates)) {
      return Fail(std::string(is_search ? "ERR GEOSEARCHSTORE" : "ERR STORE option in GEORADIUS") +
                  " is not compatible with WITHDIST, WITHHASH and WITHCOORD options");
    }
    if (is_search && origin_ == Origin::kNone && query_.shape != Shape::kPolygon) {
      return Fail("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + std::string(call_.argv[0]));
    }
    if (is_search && query_.shape == Shape::kNone) {
      return Fail("ERR exactly one of BYRADIUS and BYBOX can be specified for " + std::string(call_.argv[0]));
    }
    if (query_.any && query_.count == 0) return Fail("ERR the ANY argument requires COUNT argument");
    return true;
  }

  Call& call_;
  const GeoSyntax syntax_;
  const storage::SortedSet* const source_;
  size_t next_;  // in argv
  Origin origin_ = Origin::kNone;
  GeoQuery query_;
};

}  // namespace

std::optional<GeoQuery> ParseGeoQuery(Call& call, GeoSyntax syntax, const storage::SortedSet* source) {
  return GeoQueryParser(call, syntax, source).Parse();
}

}  // namespace skein::node
