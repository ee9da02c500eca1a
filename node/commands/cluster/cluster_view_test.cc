// CLUSTER INFO: what it says of the bus, by the names under which it is watched. CLUSTER SLOTS and SHARDS: whom clients
// may read from.
#include "node/commands/cluster/cluster_view.h"

#include <gtest/gtest.h>

#include <iterator>
#include <map>
#include <sstream>
#include <string>
#include <vector>

namespace skein::node {
namespace {

std::map<std::string, std::string> Fields(const std::string& text) {
  std::map<std::string, std::string> fields;
  for (size_t at = 0; at < text.size();) {
    const size_t colon = text.find(':', at), end = text.find("\r\n", at);
    EXPECT_LT(colon, end) << text.substr(at);
    EXPECT_TRUE(fields.emplace(text.substr(at, colon - at), text.substr(colon + 1, end - colon - 1)).second);
    at = end + 2;
  }
  return fields;
}

TEST(ClusterInfo, L37_EachCountOfTheBusStandsUnderItsName) {
  bus::Topology topology;
  topology.nodes.emplace_back();
  topology.lost_shards_replaced = 25;
  bus::BusStats stats;
  stats.reads_inline = 1;
  stats.reads_offloaded = 2;
  stats.writes_inline = 3;
  stats.writes_offloaded = 4;
  stats.accepts_inline = 5;
  stats.accepts_offloaded = 6;
  stats.io_threads = 17;
  stats.handshakes_waiting = 26;
  stats.handshakes_abandoned = 27;
  stats.links_closing = 7;
  stats.links_refused_by_limit = 8;
  stats.links_closed_over_buffer_limit = 9;
  stats.publishes_dropped = 10;
  stats.publishes_refused = 11;
  stats.inbound = 18;
  stats.outbound = 19;
  stats.bytes_sent = 20;
  stats.bytes_received = 21;
  stats.elections_started = 22;
  stats.elections_won = 23;
  stats.votes_given = 24;
  stats.closes = {{"end-of-stream", 12}, {"bad-checksum", 13}};
  stats.messages = {{"ping", 14, 0}, {"pong", 15, 16}, {"vote", 0, 0}};
  std::map<std::string, std::string> fields = Fields(InfoText(topology, stats, true, "memory"));
  const std::map<std::string, std::string> expected = {
      {"cluster_bus_reads_inline", "1"},
      {"cluster_bus_reads_offloaded", "2"},
      {"cluster_bus_writes_inline", "3"},
      {"cluster_bus_writes_offloaded", "4"},
      {"cluster_bus_accepts_inline", "5"},
      {"cluster_bus_accepts_offloaded", "6"},
      {"cluster_bus_io_threads", "17"},
      {"cluster_bus_handshakes_waiting", "26"},
      {"cluster_bus_handshakes_abandoned", "27"},
      {"cluster_bus_links_closing", "7"},
      {"cluster_bus_links_refused_by_limit", "8"},
      {"total_cluster_links_buffer_limit_exceeded", "9"},
      {"cluster_bus_publishes_dropped", "10"},
      {"cluster_bus_publishes_refused", "11"},
      {"cluster_bus_links_inbound", "18"},
      {"cluster_bus_links_outbound", "19"},
      {"cluster_bus_bytes_sent", "20"},
      {"cluster_bus_bytes_received", "21"},
      {"cluster_elections_started", "22"},
      {"cluster_elections_won", "23"},
      {"cluster_votes_given", "24"},
      {"cluster_my_slots", "0"},
      {"cluster_lost_shards", "0"},
      {"cluster_lost_shards_replaced", "25"},
      {"cluster_bus_closes", "end-of-stream=12,bad-checksum=13"},
      {"cluster_stats_messages_ping_sent", "14"},
      {"cluster_stats_messages_pong_sent", "15"},
      {"cluster_stats_messages_pong_received", "16"},
      {"cluster_stats_messages_sent", "29"},
      {"cluster_stats_messages_received", "16"},
  };
  for (const auto& [name, value] : expected) EXPECT_EQ(fields[name], value) << name;
  EXPECT_FALSE(fields.contains("cluster_stats_messages_ping_received"));
  // With the thirteen that tell of the cluster: few fields, and none beside these.
  EXPECT_EQ(fields.size(), expected.size() + 13);
}

TEST(ClusterNodes, AReplicaShowsItsPrimarysEpoch) {
  bus::Topology topology;
  topology.nodes.resize(3);
  for (bus::TopologyNode& node : topology.nodes) node.SetIdentity({.id = std::string(40, 'a'), .ip = "192.0.2.1"});
  topology.nodes[0].myself = true;
  topology.nodes[0].primary = false;
  topology.nodes[0].primary_index = 1;
  topology.nodes[1].primary = true;
  topology.nodes[1].config_epoch = 7;
  topology.nodes[2].primary = false;  // whose primary is not known
  const auto epoch = [&](bus::NodeIndex node) {
    std::istringstream line(NodeLine(topology, node, {}, /*with_slots=*/false));
    const std::vector<std::string> words{std::istream_iterator<std::string>(line), {}};
    return words.at(words.size() - 2);
  };
  EXPECT_EQ(epoch(0), "7");
  EXPECT_EQ(epoch(1), "7");
  EXPECT_EQ(epoch(2), "0");
  EXPECT_EQ(Fields(InfoText(topology, {}, true, "memory"))["cluster_my_epoch"], "7");
}

TEST(ClusterSlots, AReplicaWithoutItsDataIsNotToBeReadFrom) {
  bus::Topology topology;
  topology.nodes.resize(3);
  topology.owner.fill(0);
  topology.nodes[0].slots = {{0, 16383}};
  for (size_t i = 0; i < 3; ++i) {
    topology.nodes[i].SetIdentity({.id = std::string(40, static_cast<char>('a' + i)), .ip = "10.0.0.1"});
    topology.nodes[i].primary = i == 0;
    if (i != 0) topology.nodes[i].primary_index = 0;
  }
  const auto count = [&](void (*reply)(const bus::Topology&, const EndpointView&, ReplyWriter*),
                         std::string_view word) {
    Buffer out;
    ReplyWriter writer(&out, 2);
    reply(topology, {}, &writer);
    size_t n = 0;
    for (size_t at = out.view().find(word); at != std::string_view::npos; at = out.view().find(word, at + 1)) ++n;
    return n;
  };
  const std::string one(40, 'b'), other(40, 'c');
  EXPECT_EQ(count(ReplySlots, one) + count(ReplySlots, other), 2u);
  EXPECT_EQ(count(ReplyShards, "\r\nonline\r\n"), 3u);
  topology.nodes[1].loading = true;
  EXPECT_EQ(count(ReplySlots, one), 0u);
  EXPECT_EQ(count(ReplySlots, other), 1u);
  EXPECT_EQ(count(ReplyShards, "\r\nloading\r\n"), 1u);
  EXPECT_EQ(count(ReplyShards, "\r\nonline\r\n"), 2u);
  topology.nodes[1].fail = true;
  EXPECT_EQ(count(ReplyShards, "\r\nfail\r\n"), 1u);
}

TEST(ClusterSlots, ZonesStandBesideTheNodesThatHaveOne) {
  bus::Topology topology;
  topology.nodes.resize(2);
  topology.owner.fill(0);
  topology.nodes[0].slots = {{0, 16383}};
  topology.nodes[0].SetIdentity({.id = std::string(40, 'a'), .ip = "10.0.0.1", .zone = "east"});
  topology.nodes[1].SetIdentity({.id = std::string(40, 'b'), .ip = "10.0.0.2"});
  topology.nodes[1].primary = false;
  topology.nodes[1].primary_index = 0;
  for (auto* reply : {ReplySlots, ReplyShards}) {
    Buffer out;
    ReplyWriter writer(&out, 3);
    reply(topology, {}, &writer);
    const size_t at = out.view().find("\r\navailability-zone\r\n$4\r\neast\r\n");
    ASSERT_NE(at, std::string_view::npos) << out.view();
    EXPECT_EQ(out.view().find("availability-zone", at + 10), std::string_view::npos) << out.view();
  }
}

}  // namespace
}  // namespace skein::node
