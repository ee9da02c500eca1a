// Geospatial commands, on sorted sets whose scores are geohashes (geohash.h). The rows are in geo.cc.
#ifndef SKEIN_NODE_COMMANDS_GEO_GEO_H_
#define SKEIN_NODE_COMMANDS_GEO_GEO_H_

#include <optional>
#include <string_view>

#include "node/api/call.h"
#include "node/commands/geo/geohash.h"

namespace skein::node {

// geo_members.cc
void RunGeoadd(Call& call);
void RunGeopos(Call& call);
void RunGeohash(Call& call);
void RunGeodist(Call& call);
// geo_search.cc
void RunGeoradius(Call& call);
void RunGeoradiusRo(Call& call);
void RunGeoradiusbymember(Call& call);
void RunGeoradiusbymemberRo(Call& call);
void RunGeosearch(Call& call);
void RunGeosearchstore(Call& call);

// Both write the error if they fail. A unit is returned as its length in metres.
std::optional<geo::Point> ParseGeoPoint(Call& call, std::string_view longitude, std::string_view latitude);
std::optional<double> ParseGeoUnit(Call& call, std::string_view word);

void ReplyGeoPoint(ReplyWriter& reply, geo::Point point);
// A bulk string with four decimals, in both protocols.
void ReplyGeoDistance(ReplyWriter& reply, double distance);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_GEO_GEO_H_
