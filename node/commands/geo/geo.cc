// The rows of the geospatial commands, and the arguments and replies that they share.
#include "node/commands/geo/geo.h"

#include <charconv>
#include <cmath>
#include <string>

#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

// `kOptions` is the position of the first option.
template <int kOptions>
constexpr KeySpec kGeoradiusKeys[] = {
    {.flags = KeySpec::kRo | KeySpec::kAccess},
    {.flags = KeySpec::kOw | KeySpec::kUpdate, .keyword = "STORE", .index = kOptions},
    {.flags = KeySpec::kOw | KeySpec::kUpdate, .keyword = "STOREDIST", .index = kOptions}};

constexpr uint32_t kGeoWrite = kFlagWrite | kFlagDenyOom;

constexpr CommandSpec kGeoCommands[] = {
    OnKeys("geoadd", -5, kGeoWrite, kAclGeo, RunGeoadd, kKeyRwUpdate),
    OnKeys("geopos", -2, kFlagReadonly, kAclGeo, RunGeopos, kKeyRoAccess),
    OnKeys("geohash", -2, kFlagReadonly, kAclGeo, RunGeohash, kKeyRoAccess),
    OnKeys("geodist", -4, kFlagReadonly, kAclGeo, RunGeodist, kKeyRoAccess),
    OnKeys("georadius", -6, kGeoWrite | kFlagMovableKeys, kAclGeo, RunGeoradius, kGeoradiusKeys<6>),
    OnKeys("georadius_ro", -6, kFlagReadonly, kAclGeo, RunGeoradiusRo, kKeyRoAccess),
    OnKeys("georadiusbymember", -5, kGeoWrite | kFlagMovableKeys, kAclGeo, RunGeoradiusbymember, kGeoradiusKeys<5>),
    OnKeys("georadiusbymember_ro", -5, kFlagReadonly, kAclGeo, RunGeoradiusbymemberRo, kKeyRoAccess),
    OnKeys("geosearch", -7, kFlagReadonly, kAclGeo, RunGeosearch, kKeyRoAccess),
    OnKeys("geosearchstore", -8, kGeoWrite, kAclGeo, RunGeosearchstore, kKeyOwFromKey),
};

}  // namespace

std::span<const CommandSpec> GeoCommands() { return kGeoCommands; }

std::optional<geo::Point> ParseGeoPoint(Call& call, std::string_view longitude, std::string_view latitude) {
  geo::Point point;
  if (!ParseDouble(longitude, &point.longitude) || !ParseDouble(latitude, &point.latitude)) {
    call.reply->Error("ERR value is not a valid float");
    return std::nullopt;
  }
  if (geo::IsIndexable(point)) return point;
  call.reply->Error("ERR invalid longitude,latitude pair " + std::to_string(point.longitude) + "," +
                    std::to_string(point.latitude));
  return std::nullopt;
}

std::optional<double> ParseGeoUnit(Call& call, std::string_view word) {
  if (IsWord(word, "m")) return 1;
  if (IsWord(word, "km")) return 1000;
  if (IsWord(word, "ft")) return 0.3048;
  if (IsWord(word, "mi")) return 1609.34;
  call.reply->Error("ERR unsupported unit provided. please use M, KM, FT, MI");
  return std::nullopt;
}

void ReplyGeoPoint(ReplyWriter& reply, geo::Point point) {
  reply.Array(2);
  reply.Double(point.longitude);
  reply.Double(point.latitude);
}

void ReplyGeoDistance(ReplyWriter& reply, double distance) {
  constexpr int64_t kScale = 10000;
  const int64_t scaled = std::llrint(distance * kScale);
  char text[32];
  char* const point = std::to_chars(text, text + 20, scaled / kScale).ptr;
  // The leading 1 keeps the zeros of the fraction, and the point replaces it.
  const char* const end = std::to_chars(point, point + 5, kScale + scaled % kScale).ptr;
  *point = '.';
  reply.Bulk({text, end});
}

}  // namespace skein::node
