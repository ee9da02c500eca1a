// GEOSEARCH, GEORADIUS and their variants: scan the score ranges of up to nine cells, and test each member in them.
#include <algorithm>
#include <optional>
#include <tuple>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "node/api/allocation_check.h"
#include "node/commands/geo/geo.h"
#include "node/commands/geo/geo_area.h"
#include "node/commands/geo/geo_query.h"
#include "node/commands/sorted_set/sorted_set_lookup.h"
#include "storage/shard/formulas.h"
#include "storage/values/kept_texts.h"

namespace skein::node {
namespace {

using storage::ScoredMember;
using storage::SortedBound;
using storage::SortedSet;

struct GeoMatch {
  ScoredMember member;  // a view of the source, or a kept text
  double distance;      // in metres
  size_t sequence;      // orders equal distances as they were found
};

using GeoMatches = absl::InlinedVector<GeoMatch, 32>;

geo::Area AreaOfQuery(const GeoQuery& query) {
  if (query.shape == GeoQuery::Shape::kPolygon) return geo::Area::Polygon(query.vertices);
  if (query.shape == GeoQuery::Shape::kCircle) return geo::Area::Circle(query.center, query.radius * query.unit);
  return geo::Area::Box(query.center, query.width * query.unit, query.height * query.unit);
}

// Stops after `limit` matches.
void FindGeoMatches(const SortedSet& set, const geo::Area& area, size_t limit, storage::KeptTexts* texts,
                    GeoMatches* matches) {
  constexpr uint64_t kStep = 256;  // ForEach cannot stop early
  const auto test = [&](const ScoredMember& member) {
    if (matches->size() == limit) return;
    if (const std::optional<double> distance = area.DistanceIfInside(geo::PointOf(member.score))) {
      matches->push_back({{texts->Keep(member.member), member.score}, *distance, matches->size()});
    }
  };
  for (const geo::Cell& cell : area.Cells()) {
    const uint64_t end = set.CountBefore(SortedBound::Before(cell.end_score()));
    for (uint64_t rank = set.CountBefore(SortedBound::Before(cell.min_score())); rank < end; rank += kStep) {
      set.ForEach({rank, std::min(rank + kStep, end)}, /*backwards=*/false, test);
      if (matches->size() == limit) return;
    }
  }
}

// An upper bound on the number of matches.
uint64_t CountGeoCandidates(const SortedSet& set, const geo::Area& area) {
  uint64_t count = 0;
  for (const geo::Cell& cell : area.Cells()) {
    count +=
        set.CountBefore(SortedBound::Before(cell.end_score())) - set.CountBefore(SortedBound::Before(cell.min_score()));
  }
  return count;
}

// Applies ASC, DESC and COUNT.
void OrderGeoMatches(const GeoQuery& query, GeoMatches* matches) {
  if (query.order == GeoQuery::Order::kNone) return;
  const bool ascending = query.order == GeoQuery::Order::kAscending;
  const auto before = [ascending](const GeoMatch& a, const GeoMatch& b) {
    return a.distance == b.distance ? a.sequence < b.sequence : (a.distance < b.distance) == ascending;
  };
  if (query.count != 0 && query.count < matches->size()) {
    std::nth_element(matches->begin(), matches->begin() + query.count, matches->end(), before);
    matches->erase(matches->begin() + query.count, matches->end());
  }
  std::sort(matches->begin(), matches->end(), before);
}

void ReplyGeoMatches(ReplyWriter& reply, const GeoQuery& query, const GeoMatches& matches) {
  const size_t extras = size_t{query.with_distance} + size_t{query.with_hash} + size_t{query.with_coordinates};
  reply.Array(matches.size());
  for (const GeoMatch& match : matches) {
    if (extras != 0) reply.Array(1 + extras);
    reply.Bulk(match.member.member);
    if (query.with_distance) ReplyGeoDistance(reply, match.distance / query.unit);
    if (query.with_hash) reply.Integer(static_cast<int64_t>(match.member.score));
    if (query.with_coordinates) ReplyGeoPoint(reply, geo::PointOf(match.member.score));
  }
}

void StoreGeoMatches(Call& call, GeoSyntax syntax, const GeoQuery& query, const GeoMatches& matches) {
  size_t bytes = 0;
  for (const GeoMatch& match : matches) bytes += match.member.member.size();
  if (!CheckAddressSpace(call, MemoryToWrite(bytes, matches.size()))) return;
  std::vector<ScoredMember> members;
  members.reserve(matches.size());
  for (const GeoMatch& match : matches) {
    members.push_back({match.member.member, query.stores_distance ? match.distance / query.unit : match.member.score});
  }
  std::ranges::sort(members, [](const ScoredMember& a, const ScoredMember& b) {
    return std::tie(a.score, a.member) < std::tie(b.score, b.member);
  });
  storage::StoreSortedSet(*call.shard, {call.caller.db, call.key(query.destination)}, members,
                          syntax.form == GeoSyntax::kSearch ? "geosearchstore" : "georadiusstore");
  call.reply->Integer(static_cast<int64_t>(members.size()));
}

void RunGeoQuery(Call& call, GeoSyntax syntax) {
  bool refused;
  const std::optional<SortedSet> set = AsSortedSet(call, FindToRead(call, call.key(syntax.source())), &refused);
  if (refused) return;
  const std::optional<GeoQuery> query = ParseGeoQuery(call, syntax, set ? &*set : nullptr);
  if (!query) return;
  storage::KeptTexts texts;
  GeoMatches matches;
  if (set) {
    const geo::Area area = AreaOfQuery(*query);
    const size_t limit = query->any ? query->count : SIZE_MAX;
    const size_t most = storage::MayRefuseMemory() ? std::min(limit, CountGeoCandidates(*set, area)) : 0;
    if (!CheckAddressSpace(call, 2 * most * kMemoryPerElement)) return;
    FindGeoMatches(*set, area, limit, &texts, &matches);
  }
  OrderGeoMatches(*query, &matches);
  if (query->destination == 0) return ReplyGeoMatches(*call.reply, *query, matches);
  StoreGeoMatches(call, syntax, *query, matches);
}

}  // namespace

void RunGeoradius(Call& call) { RunGeoQuery(call, {.form = GeoSyntax::kRadius, .may_store = true}); }

void RunGeoradiusRo(Call& call) { RunGeoQuery(call, {.form = GeoSyntax::kRadius, .may_store = false}); }

void RunGeoradiusbymember(Call& call) { RunGeoQuery(call, {.form = GeoSyntax::kRadiusByMember, .may_store = true}); }

void RunGeoradiusbymemberRo(Call& call) { RunGeoQuery(call, {.form = GeoSyntax::kRadiusByMember, .may_store = false}); }

void RunGeosearch(Call& call) { RunGeoQuery(call, {.form = GeoSyntax::kSearch, .may_store = false}); }

void RunGeosearchstore(Call& call) { RunGeoQuery(call, {.form = GeoSyntax::kSearch, .may_store = true}); }

}  // namespace skein::node
