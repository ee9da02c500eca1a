#include "bus/runtime/own_view.h"

#include <gtest/gtest.h>

#include <string>

#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

Topology Three() {
  Topology topology;
  topology.ok = true;
  topology.nodes.resize(5);
  topology.nodes[0].myself = topology.nodes[0].link_up = true;
  topology.nodes[1].link_up = true;
  topology.nodes[3].handshake = true;
  topology.nodes[4].fail = true;
  return topology;
}

TEST(OwnView, JoinsWhatTheNodeSays) {
  ClusterEvents events;
  events.Add(EventKind::kFail, "a \xff name", 5);
  proto::NodeStatus account;
  account.set_keys(7);
  ASSERT_TRUE(account.ParseFromString(account.SerializeAsString() + OwnView(Three(), events, false)));
  EXPECT_EQ(account.keys(), 7u);
  EXPECT_TRUE(account.cluster_ok());
  EXPECT_EQ(account.members(), 3u);
  EXPECT_EQ(account.linked(), 1u);
  EXPECT_EQ(account.event_size(), 0);
}

TEST(OwnView, TellsTheLastEventsInOrder) {
  ClusterEvents events;
  for (int i = 0; i < 200; ++i) events.Add(EventKind::kFail, std::to_string(i), i * 2 * ClusterEvents::kFoldWithinMs);
  proto::NodeStatus account;
  ASSERT_TRUE(account.ParseFromString(OwnView(Three(), events, true)));
  ASSERT_EQ(account.event_size(), 64);
  EXPECT_EQ(account.event(0).text(), "136");
  EXPECT_EQ(account.event(63).text(), "199");
  EXPECT_EQ(account.event(63).kind(), "fail");
}

}  // namespace
}  // namespace skein::bus
