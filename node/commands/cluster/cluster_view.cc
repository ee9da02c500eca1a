#include "node/commands/cluster/cluster_view.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "fmt/format.h"
#include "node/commands/server/info_value.h"

namespace skein::node {
namespace {

using bus::NodeIndex;
using bus::SlotRange;
using bus::Topology;
using bus::TopologyNode;

std::string QuorumInfoText(const Topology& topology, std::string_view commit_mode) {
  const bus::QuorumStatus& quorum = topology.quorum;
  std::string text = fmt::format("cluster_quorum_state:{}\r\n", QuorumStateName(quorum.state));
  if (quorum.state == bus::QuorumState::kOff && !quorum.governed) return text;
  const auto found = std::ranges::find(quorum.groups, topology.me().shard_id(), &bus::ShardConfiguration::shard_id);
  const bus::ShardConfiguration own = found != quorum.groups.end() ? *found : bus::ShardConfiguration();
  std::vector<NodeIndex> in_sync = own.members;
  std::erase(in_sync, bus::kNobody);
  const auto ids = [&](const std::vector<NodeIndex>& nodes) {
    std::string list;
    for (const NodeIndex node : nodes) {
      list += (list.empty() ? "" : ",") + (node == bus::kNobody ? "unknown" : topology.nodes[node].id());
    }
    return list;
  };
  const auto reachable = std::ranges::count_if(own.voters, [&](NodeIndex node) {
    return node != bus::kNobody && !topology.nodes[node].pfail && !topology.nodes[node].fail;
  });
  text += fmt::format("cluster_quorum_voters_reachable:{}\r\n", reachable);
  text += fmt::format("cluster_quorum_voters_abstaining:{}\r\n", own.abstaining.size());
  text += fmt::format("cluster_quorum_mode:{}\r\n", commit_mode);
  text += fmt::format("cluster_quorum_copy_kind:{}\r\n", bus::CopyKindName(quorum.copy_kind));
  text += fmt::format("cluster_quorum_slow_nodes:{}\r\n", absl::StrJoin(quorum.slow, ","));
  return text + fmt::format(
                    "cluster_quorum_waiting_for:{}\r\ncluster_quorum_configuration:{}\r\ncluster_quorum_in_sync:{}\r\n"
                    "cluster_quorum_in_sync_nodes:{}\r\ncluster_quorum_voters:{}\r\ncluster_quorum_voter_nodes:{}\r\n"
                    "cluster_quorum_takeovers:{}\r\ncluster_quorum_stopped:{}\r\ncluster_quorum_copy_verified:{:d}\r\n",
                    quorum.waiting_for, own.number, in_sync.size(), ids(in_sync), own.voters.size(), ids(own.voters),
                    own.takeovers, quorum.stopped, quorum.verified);
}

std::string FlagsText(const TopologyNode& node) {
  std::string flags;
  const auto add = [&flags](bool set, std::string_view name) {
    if (!set) return;
    if (!flags.empty()) flags += ',';
    flags += name;
  };
  add(node.myself, "myself");
  // A node that is only being met has not said yet what it is.
  add(node.primary && !node.handshake, "master");
  add(!node.primary, "slave");
  add(node.pfail && !node.fail, "fail?");
  add(node.fail, "fail");
  add(node.handshake, "handshake");
  add(node.no_address, "noaddr");
  add(node.no_failover, "nofailover");
  add(node.witness, "witness");
  return flags.empty() ? "noflags" : flags;
}

// What a replica stands for is its primary's.
uint64_t ConfigEpoch(const Topology& topology, const TopologyNode& node) {
  const bool of_known = !node.primary && node.primary_index != bus::kNobody;
  return (of_known ? topology.nodes[node.primary_index] : node).config_epoch;
}

uint16_t Port(const TopologyNode& node, const EndpointView& view) { return node.announced_port(view.tls); }

// As Valkey 9.1: only of nodes that have one.
void ReplyZone(const TopologyNode& node, ReplyWriter* reply) {
  if (node.zone().empty()) return;
  reply->Bulk("availability-zone");
  reply->Bulk(node.zone());
}

// endpoint, port, id, and what else is known of where the node is.
void ReplyNode(const TopologyNode& node, const EndpointView& view, ReplyWriter* reply) {
  reply->Array(4);
  const bool by_ip = view.preferred == "ip", by_name = view.preferred == "hostname";
  if (by_ip) {
    reply->Bulk(node.announced_ip(view.ipv6));
  } else if (by_name) {
    reply->Bulk(node.hostname().empty() ? "?" : node.hostname());
  } else {
    reply->Null();
  }
  reply->Integer(Port(node, view));
  reply->Bulk(node.id());
  const bool more_name = !by_name && !node.hostname().empty();
  reply->Map((by_ip ? 0 : 1) + (more_name ? 1 : 0) + (node.zone().empty() ? 0 : 1));
  if (!by_ip) {
    reply->Bulk("ip");
    reply->Bulk(node.announced_ip(view.ipv6));
  }
  if (more_name) {
    reply->Bulk("hostname");
    reply->Bulk(node.hostname());
  }
  ReplyZone(node, reply);
}

NodeIndex CountOf(const Topology& topology) { return static_cast<NodeIndex>(topology.nodes.size()); }

// So that all nodes give the same reply.
void SortById(const Topology& topology, std::vector<NodeIndex>* nodes) {
  std::ranges::sort(*nodes, {}, [&](NodeIndex i) -> const std::string& { return topology.nodes[i].id(); });
}

// The replicas of each primary.
std::map<NodeIndex, std::vector<NodeIndex>> Replicas(const Topology& topology) {
  std::map<NodeIndex, std::vector<NodeIndex>> replicas;
  for (NodeIndex i = 0; i < CountOf(topology); ++i) {
    const TopologyNode& node = topology.nodes[i];
    if (!node.primary && node.primary_index != bus::kNobody) replicas[node.primary_index].push_back(i);
  }
  for (auto& [primary, nodes] : replicas) SortById(topology, &nodes);
  return replicas;
}

// The other nodes of each shard, by its primary. A replaced primary counts as a primary until it returns, but it stays
// in the shard of its successor, as do replicas that still follow it.
std::map<NodeIndex, std::vector<NodeIndex>> ShardMembers(const Topology& topology) {
  const std::vector<TopologyNode>& nodes = topology.nodes;
  const auto rank = [&](NodeIndex i) { return std::pair(!nodes[i].slots.empty(), nodes[i].config_epoch); };
  std::map<std::string_view, NodeIndex> current;  // by shard ID
  for (NodeIndex i = 0; i < CountOf(topology); ++i) {
    if (!nodes[i].primary) continue;
    NodeIndex& best = current.try_emplace(nodes[i].shard_id(), i).first->second;
    if (rank(i) > rank(best)) best = i;
  }
  std::map<NodeIndex, std::vector<NodeIndex>> shards;
  for (NodeIndex i = 0; i < CountOf(topology); ++i) {
    NodeIndex primary = nodes[i].primary || nodes[i].primary_index == bus::kNobody ? i : nodes[i].primary_index;
    if (nodes[primary].slots.empty()) {
      const auto found = current.find(nodes[primary].shard_id());
      if (found == current.end() || nodes[i].handshake) continue;
      primary = found->second;
    }
    std::vector<NodeIndex>& others = shards[primary];
    if (i != primary) others.push_back(i);
  }
  for (auto& [primary, others] : shards) SortById(topology, &others);
  return shards;
}

// `replaced`: it still counts as a primary, but another one has its slots. That can be known long before it is flagged
// as failed, and clients would send commands to any primary that is online.
void ReplyShardNode(const TopologyNode& node, bool replaced, const EndpointView& view, ReplyWriter* reply) {
  const uint16_t port = node.announced_plain_port(), tls_port = node.announced_tls_port();
  size_t pairs = 6;
  if (port != 0) ++pairs;
  if (tls_port != 0) ++pairs;
  if (!node.hostname().empty()) ++pairs;
  if (!node.zone().empty()) ++pairs;
  reply->Map(pairs);
  reply->Bulk("id");
  reply->Bulk(node.id());
  if (port != 0) {
    reply->Bulk("port");
    reply->Integer(port);
  }
  if (tls_port != 0) {
    reply->Bulk("tls-port");
    reply->Integer(tls_port);
  }
  reply->Bulk("ip");
  reply->Bulk(node.announced_ip(view.ipv6));
  reply->Bulk("endpoint");
  if (view.preferred == "ip") {
    reply->Bulk(node.announced_ip(view.ipv6));
  } else if (view.preferred == "hostname") {
    reply->Bulk(node.hostname().empty() ? "?" : node.hostname());
  } else {
    reply->Null();
  }
  if (!node.hostname().empty()) {
    reply->Bulk("hostname");
    reply->Bulk(node.hostname());
  }
  reply->Bulk("role");
  reply->Bulk(node.primary ? "master" : "replica");
  reply->Bulk("replication-offset");
  reply->Integer(static_cast<int64_t>(node.offset));
  reply->Bulk("health");
  reply->Bulk(node.fail || replaced ? "fail" : node.loading ? "loading" : "online");
  ReplyZone(node, reply);
}

// Contains no colon, because client libraries split each line of CLUSTER INFO at every colon.
std::string FailReason(const Topology& topology, bool serves) {
  if (topology.ok) return serves ? "none" : "this node is recovering recent writes from its replicas";
  std::string reason = InfoValue(topology.why_not_ok);
  std::ranges::replace(reason, ':', ' ');
  return reason + "; run CLUSTER DOCTOR";
}

}  // namespace

std::string NodeLine(const Topology& topology, NodeIndex index, const EndpointView& view, bool with_slots) {
  const TopologyNode& node = topology.nodes[index];
  std::string line =
      fmt::format("{} {}:{}@{}", node.id(), node.announced_ip(view.ipv6), Port(node, view), node.bus_port);
  if (!node.hostname().empty()) line += fmt::format(",{}", node.hostname());
  const bool of_known = !node.primary && node.primary_index != bus::kNobody;
  line += fmt::format(" {} {} {} {} {} {}", FlagsText(node), of_known ? topology.nodes[node.primary_index].id() : "-",
                      node.ping_sent_ms, node.pong_received_ms, ConfigEpoch(topology, node),
                      node.link_up || node.myself ? "connected" : "disconnected");
  if (with_slots) {
    for (const SlotRange& range : node.slots) {
      line +=
          range.first == range.last ? fmt::format(" {}", range.first) : fmt::format(" {}-{}", range.first, range.last);
    }
    if (node.myself) {
      for (const bus::SlotMove& move : node.primary ? topology.migrating : topology.primary_migrating)
        line += fmt::format(" [{}->-{}]", move.slot, move.peer_id);
      for (const bus::SlotMove& move : node.primary ? topology.importing : topology.primary_importing)
        line += fmt::format(" [{}-<-{}]", move.slot, move.peer_id);
    }
  }
  line += '\n';
  return line;
}

std::string NodesText(const Topology& topology, const EndpointView& view) {
  std::string text;
  for (NodeIndex i = 0; i < CountOf(topology); ++i) text += NodeLine(topology, i, view, /*with_slots=*/true);
  return text;
}

void ReplySlots(const Topology& topology, const EndpointView& view, ReplyWriter* reply) {
  const auto replicas = Replicas(topology);
  struct Row {
    SlotRange range;
    NodeIndex owner;
  };
  std::vector<Row> rows;
  for (NodeIndex i = 0; i < CountOf(topology); ++i) {
    for (const SlotRange& range : topology.nodes[i].slots) rows.push_back({range, i});
  }
  std::sort(rows.begin(), rows.end(), [](const Row& a, const Row& b) { return a.range.first < b.range.first; });
  reply->Array(rows.size());
  for (const Row& row : rows) {
    std::vector<NodeIndex> shown{row.owner};
    if (const auto it = replicas.find(row.owner); it != replicas.end()) {
      for (NodeIndex replica : it->second) {
        if (!topology.nodes[replica].fail && !topology.nodes[replica].loading) shown.push_back(replica);
      }
    }
    reply->Array(2 + shown.size());
    reply->Integer(row.range.first);
    reply->Integer(row.range.last);
    for (NodeIndex index : shown) ReplyNode(topology.nodes[index], view, reply);
  }
}

void ReplyShards(const Topology& topology, const EndpointView& view, ReplyWriter* reply) {
  const auto shards = ShardMembers(topology);
  reply->Array(shards.size());
  for (const auto& [primary, others] : shards) {
    const TopologyNode& node = topology.nodes[primary];
    reply->Map(2);
    reply->Bulk("slots");
    reply->Array(node.slots.size() * 2);
    for (const SlotRange& range : node.slots) {
      reply->Integer(range.first);
      reply->Integer(range.last);
    }
    reply->Bulk("nodes");
    reply->Array(1 + others.size());
    ReplyShardNode(node, /*replaced=*/false, view, reply);
    for (const NodeIndex other : others) {
      ReplyShardNode(topology.nodes[other], topology.nodes[other].primary && !node.slots.empty(), view, reply);
    }
  }
}

std::string InfoText(const Topology& topology, const bus::BusStats& stats, bool serves, std::string_view commit_mode) {
  std::string text = fmt::format(
      "cluster_state:{}\r\ncluster_slots_assigned:{}\r\ncluster_slots_ok:{}\r\ncluster_slots_pfail:{}\r\n"
      "cluster_slots_fail:{}\r\ncluster_known_nodes:{}\r\ncluster_size:{}\r\ncluster_current_epoch:{}\r\n"
      "cluster_my_epoch:{}\r\n",
      topology.ok && serves ? "ok" : "fail", topology.slots_assigned, topology.slots_ok, topology.slots_pfail,
      topology.slots_fail, topology.nodes.size(), topology.size, topology.current_epoch,
      ConfigEpoch(topology, topology.me()));
  text += fmt::format("cluster_my_slots:{}\r\n", topology.me().slot_count);
  text += fmt::format("cluster_id:{}\r\n", topology.cluster_id);
  text += fmt::format("cluster_restored:{}\r\n", topology.cluster_restored ? "yes" : "no");
  text += fmt::format("cluster_fail_reason:{}\r\n", FailReason(topology, serves));
  text += fmt::format("cluster_lost_shards:{}\r\ncluster_lost_shards_replaced:{}\r\n", topology.lost_shards.size(),
                      topology.lost_shards_replaced);
  if (topology.unsharded) text += "cluster_sharding:no\r\n";
  if (topology.me().witness) text += "cluster_witness:yes\r\n";
  text += QuorumInfoText(topology, commit_mode);
  uint64_t sent = 0, received = 0;
  for (const bus::MessageCount& count : stats.messages) {
    if (count.sent != 0) text += fmt::format("cluster_stats_messages_{}_sent:{}\r\n", count.type, count.sent);
    sent += count.sent;
  }
  text += fmt::format("cluster_stats_messages_sent:{}\r\n", sent);
  for (const bus::MessageCount& count : stats.messages) {
    if (count.received != 0) {
      text += fmt::format("cluster_stats_messages_{}_received:{}\r\n", count.type, count.received);
    }
    received += count.received;
  }
  text += fmt::format("cluster_stats_messages_received:{}\r\n", received);
  text += fmt::format("total_cluster_links_buffer_limit_exceeded:{}\r\n", stats.links_closed_over_buffer_limit);
  text += fmt::format(
      "cluster_bus_reads_inline:{}\r\ncluster_bus_reads_offloaded:{}\r\ncluster_bus_writes_inline:{}\r\n"
      "cluster_bus_writes_offloaded:{}\r\ncluster_bus_accepts_inline:{}\r\ncluster_bus_accepts_offloaded:{}\r\n"
      "cluster_bus_io_threads:{}\r\ncluster_bus_links_closing:{}\r\ncluster_bus_links_refused_by_limit:{}\r\n",
      stats.reads_inline, stats.reads_offloaded, stats.writes_inline, stats.writes_offloaded, stats.accepts_inline,
      stats.accepts_offloaded, stats.io_threads, stats.links_closing, stats.links_refused_by_limit);
  text += fmt::format("cluster_bus_handshakes_waiting:{}\r\ncluster_bus_handshakes_abandoned:{}\r\n",
                      stats.handshakes_waiting, stats.handshakes_abandoned);
  text += fmt::format("cluster_bus_publishes_dropped:{}\r\ncluster_bus_publishes_refused:{}\r\n",
                      stats.publishes_dropped, stats.publishes_refused);
  text += fmt::format(
      "cluster_bus_links_inbound:{}\r\ncluster_bus_links_outbound:{}\r\ncluster_bus_bytes_sent:{}\r\n"
      "cluster_bus_bytes_received:{}\r\ncluster_elections_started:{}\r\ncluster_elections_won:{}\r\n"
      "cluster_votes_given:{}\r\n",
      stats.inbound, stats.outbound, stats.bytes_sent, stats.bytes_received, stats.elections_started,
      stats.elections_won, stats.votes_given);
  text += "cluster_bus_closes:";
  for (size_t i = 0; i < stats.closes.size(); ++i) {
    text += fmt::format("{}{}={}", i == 0 ? "" : ",", stats.closes[i].first, stats.closes[i].second);
  }
  text += "\r\n";
  return text;
}

}  // namespace skein::node
