#include "bus/api/topology.h"

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

Topology TopologyOfTwoNodes() {
  Topology topology{};
  topology.nodes.resize(2);
  topology.nodes[0].SetIdentity({.id = "a"});
  topology.nodes[1].SetIdentity({.id = "b"});
  return topology;
}

bool CountsAsRefresh(void (*change)(Topology&)) {
  Topology next = TopologyOfTwoNodes();
  ++next.version;
  change(next);
  return IsRefreshOf(TopologyOfTwoNodes(), next);
}

TEST(TopologyRefresh, MayChangeOffsetsAndPingTimes) {
  EXPECT_TRUE(CountsAsRefresh([](Topology& t) { t.nodes[0].offset = 7; }));
  EXPECT_TRUE(CountsAsRefresh([](Topology& t) { t.nodes[1].ping_sent_ms = t.nodes[1].pong_received_ms = 7; }));
}

TEST(TopologyRefresh, ChangesNothingElse) {
  EXPECT_FALSE(CountsAsRefresh([](Topology& t) { t.owner[kSlots - 1] = 1; }));
  EXPECT_FALSE(CountsAsRefresh([](Topology& t) { t.nodes.pop_back(); }));
  EXPECT_FALSE(CountsAsRefresh([](Topology& t) { t.nodes[1].fail = true; }));
  EXPECT_FALSE(CountsAsRefresh([](Topology& t) { t.nodes[1].SetIdentity({.id = "b", .ip = "10.0.0.2"}); }));
  EXPECT_FALSE(CountsAsRefresh([](Topology& t) { t.migrating.push_back({1, "b"}); }));
  EXPECT_FALSE(CountsAsRefresh([](Topology& t) { t.quorum.awaited = {1}; }));
}

}  // namespace

}  // namespace skein::bus
