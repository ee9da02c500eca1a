// The choice of primaries is a minimum-cost flow: each shard sends one unit through the host and the zone of its
// primary to a root. Starting from the present primaries, cycles of negative cost are cancelled until none is left.
#include "bus/domains/failovers.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "bus/api/location.h"

namespace skein::bus {
namespace {

// The four parts of Neighbors::VoterCost, and then the number of failovers.
using FlowCost = std::array<int, 5>;

FlowCost Plus(FlowCost one, const FlowCost& other, int sign = 1) {
  for (size_t i = 0; i < one.size(); ++i) one[i] += sign * other[i];
  return one;
}

class PrimaryFlow {
 public:
  PrimaryFlow(const Topology& topology, IsWorking is_working);

  // Whether it has found a better choice of primaries.
  bool Improve();
  // The replicas that are chosen, each time the one that helps most. Call it once, at the end.
  std::vector<NodeIndex> TakeFailovers();

 private:
  static constexpr size_t kRoot = 0, kNone = SIZE_MAX;

  // The root, a zone or a host.
  struct Vertex {
    size_t parent = kNone;
    size_t primaries = 0;
  };
  struct Copy {
    NodeIndex node;
    size_t host;
  };
  struct Shard {
    std::vector<Copy> copies;  // the present primary comes first
    size_t chosen = 0;
  };
  struct Edge {
    size_t from, to;
    FlowCost cost;
    size_t shard = kNone, copy = 0;  // of an edge between hosts: the failover that it stands for
  };

  void Choose(Shard* shard, size_t copy);
  void Count(size_t host, int change);
  // The cost of the `nth` primary in a zone or on a host.
  FlowCost CostOf(size_t vertex, size_t nth) const;
  std::vector<Edge> ResidualEdges() const;
  // A vertex on a cycle of the edges `reached_by`, or kNone.
  static size_t FindCycle(const std::vector<const Edge*>& reached_by);

  std::vector<Vertex> vertices_ = {Vertex{}};
  std::vector<Shard> shards_;
  ptrdiff_t zones_ = 0;
};

PrimaryFlow::PrimaryFlow(const Topology& topology, IsWorking is_working) {
  // Each node lists itself first, so the order of its topology must not matter.
  std::vector<NodeIndex> nodes(topology.nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i) nodes[i] = static_cast<NodeIndex>(i);
  std::ranges::sort(nodes, {}, [&](NodeIndex node) -> const std::string& { return topology.nodes[node].id(); });
  std::map<std::pair<size_t, std::string_view>, size_t> children;
  const auto child = [&](size_t parent, std::string_view name) {
    const auto [found, is_new] = children.try_emplace({parent, name}, vertices_.size());
    if (is_new) vertices_.push_back({parent});
    return found->second;
  };
  const auto copy_on = [&](NodeIndex node) {
    const Location location = topology.nodes[node].location();
    return Copy{node, child(child(kRoot, location.zone), location.host)};
  };
  std::vector<size_t> shard_of(nodes.size(), kNone);
  for (const NodeIndex node : nodes) {
    if (topology.nodes[node].slot_count == 0) continue;
    shard_of[node] = shards_.size();
    shards_.push_back({{copy_on(node)}});
    Count(shards_.back().copies[0].host, 1);
  }
  for (const NodeIndex node : nodes) {
    const NodeIndex primary = topology.nodes[node].primary_index;
    if (primary == kNobody || shard_of[primary] == kNone || topology.nodes[node].no_failover) continue;
    if (is_working(node)) shards_[shard_of[primary]].copies.push_back(copy_on(node));
  }
  zones_ = std::ranges::count(vertices_, kRoot, &Vertex::parent);
}

void PrimaryFlow::Count(size_t host, int change) {
  for (const size_t vertex : {host, vertices_[host].parent}) vertices_[vertex].primaries += static_cast<size_t>(change);
}

void PrimaryFlow::Choose(Shard* shard, size_t copy) {
  Count(shard->copies[shard->chosen].host, -1);
  Count(shard->copies[copy].host, 1);
  shard->chosen = copy;
}

FlowCost PrimaryFlow::CostOf(size_t vertex, size_t nth) const {
  const int blocks = BlocksMajority(nth, shards_.size()) ? 1 : 0, count = static_cast<int>(nth);
  if (vertices_[vertex].parent == kRoot) return {blocks, 0, count, 0, 0};
  // Evening out the hosts of a zone takes a detour through another, which could meanwhile block the majority.
  return {0, blocks, 0, zones_ == 1 ? count : 0, 0};
}

std::vector<PrimaryFlow::Edge> PrimaryFlow::ResidualEdges() const {
  std::vector<Edge> edges;
  for (size_t i = 0; i < shards_.size(); ++i) {
    const Shard& shard = shards_[i];
    for (size_t copy = 0; copy < shard.copies.size(); ++copy) {
      const size_t from = shard.copies[shard.chosen].host, to = shard.copies[copy].host;
      const int failovers = (copy != 0 ? 1 : 0) - (shard.chosen != 0 ? 1 : 0);
      if (copy != shard.chosen) edges.push_back({from, to, {0, 0, 0, 0, failovers}, i, copy});
    }
  }
  for (size_t i = kRoot + 1; i < vertices_.size(); ++i) {
    const Vertex& vertex = vertices_[i];
    edges.push_back({i, vertex.parent, CostOf(i, vertex.primaries + 1)});
    if (vertex.primaries != 0) edges.push_back({vertex.parent, i, Plus({}, CostOf(i, vertex.primaries), -1)});
  }
  return edges;
}

size_t PrimaryFlow::FindCycle(const std::vector<const Edge*>& reached_by) {
  std::vector<size_t> visited_from(reached_by.size(), kNone);
  for (size_t start = 0; start < reached_by.size(); ++start) {
    size_t vertex = start;
    for (; reached_by[vertex] != nullptr && visited_from[vertex] == kNone; vertex = reached_by[vertex]->from) {
      visited_from[vertex] = start;
    }
    if (visited_from[vertex] == start) return vertex;
  }
  return kNone;
}

// Bellman and Ford's algorithm. A cycle among the edges that have last lowered each distance is negative.
bool PrimaryFlow::Improve() {
  const std::vector<Edge> edges = ResidualEdges();
  std::vector<FlowCost> distance(vertices_.size());
  std::vector<const Edge*> reached_by(vertices_.size());
  size_t start = kNone;
  while (start == kNone) {
    bool lowered = false;
    for (const Edge& edge : edges) {
      const FlowCost through = Plus(distance[edge.from], edge.cost);
      if (through >= distance[edge.to]) continue;
      distance[edge.to] = through;
      reached_by[edge.to] = &edge;
      lowered = true;
    }
    if (!lowered) return false;
    start = FindCycle(reached_by);
  }
  for (const Edge* edge = reached_by[start];; edge = reached_by[edge->from]) {
    if (edge->shard != kNone) Choose(&shards_[edge->shard], edge->copy);
    if (edge->from == start) return true;
  }
}

std::vector<NodeIndex> PrimaryFlow::TakeFailovers() {
  using Move = std::pair<Shard*, size_t>;
  std::vector<Move> moves;
  for (Shard& shard : shards_) {
    if (shard.chosen != 0) moves.emplace_back(&shard, shard.chosen);
    Choose(&shard, 0);
  }
  // Of a chain, the last failover comes first, so that no domain has too many primaries meanwhile.
  const auto cost = [this](const Move& move) {
    const auto of_last = [this](size_t host, size_t added) {
      const size_t zone = vertices_[host].parent;
      return Plus(CostOf(host, vertices_[host].primaries + added), CostOf(zone, vertices_[zone].primaries + added));
    };
    const FlowCost added = of_last(move.first->copies[move.second].host, 1);
    return std::pair(Plus(added, of_last(move.first->copies[0].host, 0), -1), added);
  };
  std::vector<NodeIndex> failovers;
  while (!moves.empty()) {
    const auto next = std::ranges::min_element(moves, {}, cost);
    Choose(next->first, next->second);
    failovers.push_back(next->first->copies[next->second].node);
    moves.erase(next);
  }
  return failovers;
}

}  // namespace

std::vector<NodeIndex> PlanFailovers(const Topology& topology, IsWorking is_working) {
  PrimaryFlow flow(topology, is_working);
  while (flow.Improve()) {
  }
  return flow.TakeFailovers();
}

std::string_view FailoversWaitFor(const Topology& topology, IsWorking is_working) {
  if (!topology.ok) return "the cluster to be up";
  if (topology.quorum.state == QuorumState::kStarting || topology.quorum.state == QuorumState::kStopping) {
    return "all nodes to have the same write-commit";
  }
  if (!topology.migrating.empty() || !topology.importing.empty() || !topology.transfers.empty()) {
    return "slot migrations to finish";
  }
  std::vector<uint32_t> working(topology.nodes.size());
  for (size_t i = 0; i < topology.nodes.size(); ++i) {
    const NodeIndex primary = topology.nodes[i].primary_index;
    if (primary != kNobody && is_working(static_cast<NodeIndex>(i))) ++working[primary];
  }
  const uint32_t replicas = topology.placement.primaries == 0 ? 0 : topology.placement.replicas;
  for (size_t i = 0; i < topology.nodes.size(); ++i) {
    const TopologyNode& node = topology.nodes[i];
    if (node.fail && node.slot_count == 0) continue;  // the cluster may have made up for it
    if (!node.reachable()) return "all nodes to be reachable";
    if (node.loading) return "all replicas to synchronize";
    if (node.leaving) return "drained nodes to be removed";
    if (IsJoining(node.stage)) return "new shards to get their slots";
    if (node.slot_count == 0) continue;
    if (node.stage == GroupStage::kDraining) return "a drain to finish";
    if (working[i] < replicas) return "every primary to have as many working replicas as cluster-replicas";
  }
  return "";
}

}  // namespace skein::bus
