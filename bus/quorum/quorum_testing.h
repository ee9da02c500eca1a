// Nodes, configurations and a cluster view for the tests of this folder.
#ifndef SKEIN_BUS_QUORUM_QUORUM_TESTING_H_
#define SKEIN_BUS_QUORUM_QUORUM_TESTING_H_

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "bus/quorum/cluster_view.h"

namespace skein::bus::quorum {

// IDs sort as their numbers do. `n` is between 1 and 255.
inline NodeId Id(int n) { return *NodeId::FromBytes(std::string(20, static_cast<char>(n))); }
inline Member CopyOn(int n) { return {Id(n), static_cast<uint64_t>(100 + n)}; }

inline constexpr int kGroup = 200;
inline constexpr uint64_t kTerm = 7;

// Node 1 is the primary and the only member. Nodes 1 to `voters` vote.
inline Configuration FirstConfiguration(int voters = 3) {
  Configuration configuration;
  configuration.group = Id(kGroup);
  configuration.version = {1, 1, 0};
  configuration.primary = Id(1);
  configuration.term = kTerm;
  configuration.epoch = 1;
  configuration.members = {CopyOn(1)};
  for (int n = 1; n <= voters; ++n) configuration.voters.push_back(Id(n));
  configuration.slots = {{0, 99}};
  return configuration;
}

inline ConfigurationPtr Shared(Configuration configuration) {
  return std::make_shared<const Configuration>(std::move(configuration));
}

// The successor in which `term` is elected.
inline ConfigurationPtr Elected(const Configuration& base, uint64_t term) {
  Configuration next = base.Successor();
  next.term = term;
  return Shared(std::move(next));
}

struct FakeCluster final : ClusterView {
  int64_t now_ms() const override { return now; }
  int64_t unix_ms() const override { return now_ms(); }
  int64_t timeout_ms() const override { return 1000; }
  bool Suspected(const NodeId& node) const override { return suspected.contains(node); }
  Response ResponseOf(const NodeId& node) const override {
    return silent.contains(node) ? Response::kNone : Response::kPrompt;
  }
  bool AnsweredSince(const NodeId&, int64_t ms) const override { return answered_ms > ms; }
  std::optional<bool> PortIsOpen(const NodeId&) const override { return port_open; }
  bool Loading(const NodeId& node) const override { return loading.contains(node); }
  bool LogFails(const NodeId&) const override { return false; }
  Handicaps HandicapsOf(const NodeId& node) const override { return stuck.contains(node) ? kLoopStuck : 0; }
  bool SeeksSuccessor(const NodeId&) const override { return false; }
  int64_t QuorumTimeoutMs(const NodeId&) const override { return 200; }
  int64_t LagLimitMs(const NodeId&) const override { return 150; }
  bool Reported(const NodeId&) const override { return false; }
  uint32_t PromotionOrder(const NodeId&) const override { return 0; }
  bool NeverPromoted(const NodeId& node) const override { return never_promoted.contains(node); }
  bool InGroup(const NodeId&, const NodeId&) const override { return true; }
  bool HasNodes(const NodeId&) const override { return true; }
  std::vector<NodeId> NodesOf(const NodeId&) const override { return {Id(1), Id(2), Id(3)}; }
  std::vector<uint64_t> TokensOf(const std::vector<NodeId>&) const override { return tokens; }
  bool Announced(const Configuration&) const override { return true; }
  std::vector<EligibleNode> EligibleVoters() const override { return eligible; }
  uint64_t MaxEpoch() const override { return 1; }
  uint64_t DistinctEpoch(const NodeId&, uint64_t least) const override { return least; }
  uint64_t OwnerEpoch(uint16_t) const override { return 1; }

  int64_t now = 1000;
  int64_t answered_ms = 0;
  std::optional<bool> port_open;
  std::set<NodeId> suspected, silent, stuck, loading, never_promoted;
  std::vector<EligibleNode> eligible;
  std::vector<uint64_t> tokens;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_QUORUM_TESTING_H_
