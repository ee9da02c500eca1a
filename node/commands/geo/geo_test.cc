// Replies are compared with those of Redis in testdata/geo*.txt, and with those of Valkey by tests/compat.
#include <string>

#include "gtest/gtest.h"
#include "node/commands/harness.h"

namespace skein::node {
namespace {

TEST(Geo, EventsAreThoseOfRedis) {
  Harness h;
  const std::pair<const char*, const char*> steps[] = {
      {"GEOADD z 1 1 a", "zadd z"},
      {"GEOADD z 1 1 a", ""},
      {"GEOADD z XX 1 1 b", ""},
      {"GEORADIUS z 1 1 1 km STORE y", "georadiusstore y"},
      {"GEORADIUSBYMEMBER z a 1 km STOREDIST y", "georadiusstore y"},
      {"GEOSEARCHSTORE y z FROMLONLAT 1 1 BYRADIUS 1 km", "geosearchstore y"},
      {"GEORADIUS z 5 1 1 km STORE y", "del y"},
      {"GEOSEARCHSTORE z missing FROMMEMBER a BYRADIUS 1 km", "del z"},
  };
  for (const auto& [command, events] : steps) {
    h.Run(command);
    EXPECT_EQ(h.TakeEvents(), events) << command;
  }
}

// The replies are those of Valkey 9.1.
TEST(Geo, APolygonMeasuresFromItsCentre) {
  Harness h;
  h.Run("GEOADD g 13.361389 38.115556 P 15.087269 37.502669 C 16.5 39.5 outside");
  EXPECT_EQ(h.Run("GEOSEARCH g BYPOLYGON 3 12 36 17 36 14 40 WITHDIST"),
            "*2\r\n*2\r\n$1\r\nP\r\n$11\r\n120941.1765\r\n*2\r\n$1\r\nC\r\n$10\r\n68186.4700\r\n");
  EXPECT_EQ(h.Run("GEOSEARCH g BYPOLYGON 4 12 36 17 36 14 40"),
            "-ERR GEOSEARCH BYPOLYGON must have at least 3 vertices\r\n");
}

TEST(Geo, ALargeIndexCanBeStoredOverItself) {
  Harness h;
  for (int i = 0; i < 1000; ++i) h.Run({"GEOADD", "g", std::to_string(i / 1000.0), "0", "m" + std::to_string(i)});
  EXPECT_EQ(h.Run("GEOSEARCHSTORE to g FROMMEMBER m0 BYRADIUS 500 km COUNT 300 ANY"), ":300\r\n");
  EXPECT_EQ(h.Run("GEOSEARCHSTORE g g FROMMEMBER m0 BYRADIUS 500 km COUNT 700 STOREDIST"), ":700\r\n");
  EXPECT_EQ(h.Run("ZRANGE g -1 -1"), "*1\r\n$4\r\nm699\r\n");
}

}  // namespace
}  // namespace skein::node
