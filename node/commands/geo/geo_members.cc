// The commands on members that the client names: GEOADD, GEOPOS, GEOHASH and GEODIST.
#include <optional>

#include "absl/container/inlined_vector.h"
#include "node/commands/geo/geo.h"
#include "node/commands/geo/geo_area.h"
#include "node/commands/parse.h"
#include "node/commands/sorted_set/sorted_set_add.h"
#include "node/commands/sorted_set/sorted_set_lookup.h"

namespace skein::node {
namespace {

std::optional<geo::Point> PositionOfMember(const std::optional<storage::SortedSet>& set, std::string_view member) {
  double score = 0;
  if (!set || !set->Find(member, &score)) return std::nullopt;
  return geo::PointOf(score);
}

}  // namespace

void RunGeoadd(Call& call) {
  AddOptions options;
  Args words = call.argv.subspan(2);
  for (; !words.empty(); words = words.subspan(1)) {
    if (IsWord(words[0], "nx")) {
      options.only_new = true;
    } else if (IsWord(words[0], "xx")) {
      options.only_present = true;
    } else if (IsWord(words[0], "ch")) {
      options.count_changed = true;
    } else {
      break;
    }
  }
  if (words.empty() || words.size() % 3 != 0 || (options.only_new && options.only_present)) {
    return call.reply->SyntaxError();
  }
  absl::InlinedVector<storage::ScoredMember, 4> members;
  for (; !words.empty(); words = words.subspan(3)) {
    const std::optional<geo::Point> point = ParseGeoPoint(call, words[0], words[1]);
    if (!point) return;
    members.push_back({words[2], geo::ScoreOf(*point)});
  }
  AddToSortedSet(call, options, members);
}

void RunGeopos(Call& call) {
  bool refused;
  const std::optional<storage::SortedSet> set = ReadSortedSet(call, &refused);
  if (refused) return;
  call.reply->Array(call.argv.size() - 2);
  for (const std::string_view member : call.argv.subspan(2)) {
    if (const std::optional<geo::Point> point = PositionOfMember(set, member)) {
      ReplyGeoPoint(*call.reply, *point);
    } else {
      call.reply->NullArray();
    }
  }
}

void RunGeohash(Call& call) {
  bool refused;
  const std::optional<storage::SortedSet> set = ReadSortedSet(call, &refused);
  if (refused) return;
  call.reply->Array(call.argv.size() - 2);
  for (const std::string_view member : call.argv.subspan(2)) {
    if (const std::optional<geo::Point> point = PositionOfMember(set, member)) {
      const auto text = geo::GeohashText(*point);
      call.reply->Bulk({text.data(), text.size()});
    } else {
      call.reply->Null();
    }
  }
}

void RunGeodist(Call& call) {
  if (call.argv.size() > 5) return call.reply->SyntaxError();
  const std::optional<double> unit = call.argv.size() == 5 ? ParseGeoUnit(call, call.argv[4]) : 1;
  if (!unit) return;
  bool refused;
  const std::optional<storage::SortedSet> set = ReadSortedSet(call, &refused);
  if (refused) return;
  const std::optional<geo::Point> from = PositionOfMember(set, call.argv[2]), to = PositionOfMember(set, call.argv[3]);
  if (!from || !to) return call.reply->Null();
  ReplyGeoDistance(*call.reply, geo::Distance(*from, *to) / *unit);
}

}  // namespace skein::node
