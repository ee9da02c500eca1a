// Clusters of random sizes form on random hosts and are restarted node by node. If any placement of their nodes could
// survive the loss of every single host, CLUSTER CAN-STOP must say that theirs does.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bus/diagnosis/diagnosis.h"
#include "bus/domains/failovers.h"
#include "proto/bus.pb.h"
#include "tests/sanitized.h"
#include "tests/sim/formed.h"
#include "tests/sim/quorum_cluster.h"

namespace skein::sim {
namespace {

struct HostLayout {
  uint32_t primaries, replicas;
  std::vector<std::string> hosts;            // of each node
  std::map<std::string, std::string> zones;  // of each host

  bool CanSurviveAnyHost(bool quorum) const {
    size_t safe_primaries = 0;
    for (const auto& [host, zone] : zones) {
      const auto nodes = static_cast<size_t>(std::ranges::count(hosts, host));
      if (hosts.size() - nodes < primaries) return false;  // some shard has no copy elsewhere
      safe_primaries += std::min<size_t>(nodes, (primaries - 1) / 2);
    }
    if (zones.size() < 3) return false;
    return quorum || (primaries < 3 ? primaries * (1 + replicas) >= 3 : safe_primaries >= primaries);
  }
};

HostLayout RandomHostLayout(bus::Random* random, bool quorum) {
  for (;;) {
    HostLayout layout{static_cast<uint32_t>(1 + random->Below(5)), static_cast<uint32_t>(1 + random->Below(2)), {}, {}};
    const uint64_t hosts = 3 + random->Below(3), zones = random->Below(2) * (2 + random->Below(2));
    const uint64_t spares = random->Below(2) * random->Below(3);
    while (layout.hosts.size() < uint64_t{layout.primaries} * (1 + layout.replicas) + spares) {
      const std::string& host = layout.hosts.emplace_back(absl::StrCat("h", random->Below(hosts)));
      layout.zones.try_emplace(host, zones == 0 ? "" : absl::StrCat("z", random->Below(zones)));
    }
    if (layout.CanSurviveAnyHost(quorum)) return layout;
  }
}

class HostsRun {
 public:
  HostsRun(uint64_t seed, bool quorum)
      : random_(bus::Mix(seed)),
        quorum_(quorum),
        layout_(RandomHostLayout(&random_, quorum)),
        cluster_(seed, Options(), static_cast<int>(layout_.hosts.size()), QuorumPlant::kNone) {
    world_.configure = [this, base = world_.configure](int n, bus::EngineOptions* options) {
      base(n, options);
      options->machine = layout_.hosts[static_cast<size_t>(n)];
      options->availability_zone = layout_.zones[options->machine];
      // Formation does not wait for spare nodes, so it is held back until all have met.
      if (!met_) options->form_primaries += 2;
    };
    world_.faults.delay_max = random_.Below(2) == 0 ? 40 : 3;
  }

  void Form() {
    for (size_t n = 0; n < layout_.hosts.size(); ++n) world_.AddNode();
    cluster_.Pass(3000);
    met_ = true;
    for (int n = 0; n < world_.size(); ++n) world_.Command(n, bus::ScaleCommand{layout_.primaries, layout_.replicas});
    cluster_.Await("not formed", [&] { return Unsettled(); });
    cluster_.Await("after formation", [&] { return RefusedHost(); });
  }

  // A primary hands over to any of its replicas before it stops, as on SIGTERM.
  void RestartAll() {
    std::vector<int> order;
    for (int n = 0; n < world_.size(); ++n)
      order.insert(order.begin() + static_cast<ptrdiff_t>(random_.Below(order.size() + 1)), n);
    for (const int n : order) {
      std::vector<int> replicas;
      for (const bus::TopologyNode& node : world_.topology(n)->nodes) {
        if (node.primary_index == 0) replicas.push_back(world_.Find(node.id()));
      }
      if (!replicas.empty()) FailOver(replicas[random_.Below(replicas.size())]);
      world_.Restart(n);
      cluster_.Pass(200);
      cluster_.Await("not restarted", [&] { return Unsettled(); });
    }
  }

  // Does what cluster-auto-balance does on each node.
  void SpreadPrimaries() {
    for (uint32_t round = 0; round <= layout_.primaries && world_.failure().empty(); ++round) {
      std::vector<int> chosen;
      for (int n = 0; n < world_.size(); ++n) {
        const std::vector<bus::NodeIndex> plan =
            bus::PlanFailovers(*world_.topology(n), [](bus::NodeIndex) { return true; });
        if (!plan.empty() && plan[0] == 0) chosen.push_back(n);
      }
      if (chosen.empty()) return cluster_.Await("after the restart", [&] { return RefusedHost(); });
      if (chosen.size() > 1) return world_.Broken("several replicas would take over at once");
      FailOver(chosen[0]);
    }
    world_.Broken("the failovers do not end");
  }

  std::string Failure() const {
    if (world_.failure().empty()) return "";
    return absl::StrCat(world_.failure(), "\n", layout_.primaries, " primaries with ", layout_.replicas,
                        " replicas on ", absl::StrJoin(layout_.hosts, " "), " in ",
                        absl::StrJoin(layout_.zones, " ", absl::PairFormatter("=")), "\n", cluster_.Describe());
  }

 private:
  bus::EngineOptions Options() const {
    bus::EngineOptions options = FormOptions(layout_.primaries, layout_.replicas);
    options.quorum = quorum_;
    return options;
  }

  std::string Unsettled() {
    if (std::string wrong = NotFormed(world_, layout_.primaries, layout_.replicas); !wrong.empty()) return wrong;
    for (int n = 0; n < world_.size(); ++n) {
      const bus::Topology& t = *world_.topology(n);
      if (!t.me().primary && !cluster_.plane().connected(n)) return "a replica is not connected";
      if (quorum_ && t.quorum.state != bus::QuorumState::kOn) return t.quorum.waiting_for + " is not in quorum mode";
      if (quorum_ && t.me().slot_count != 0 && t.quorum.good_replicas < layout_.replicas)
        return "a copy is not in sync";
    }
    return "";
  }

  void FailOver(int replica) {
    for (int attempt = 0; attempt < 10 && !world_.Owns(replica); ++attempt) {
      world_.Command(replica, bus::FailoverCommand{bus::FailoverKind::kAgreed});
      for (int i = 0; i < 60 && !world_.Owns(replica); ++i) cluster_.Pass(100);
    }
    cluster_.Await("no failover", [&] { return world_.Owns(replica) ? Unsettled() : "it is still a replica"; });
  }

  std::string RefusedHost() const {
    const proto::NodeStatus healthy;
    for (int n = 0; n < world_.size(); ++n) {
      const bus::Topology& topology = *world_.topology(n);
      const std::vector<const proto::NodeStatus*> accounts(topology.nodes.size(), &healthy);
      for (const auto& [host, zone] : layout_.zones) {
        const absl::StatusOr<bus::StopVerdict> verdict = bus::CanStop(topology, accounts, {&host, 1});
        if (!verdict.ok()) return std::string(verdict.status().message());
        if (!verdict->reasons.empty()) return absl::StrCat("without ", host, ": ", verdict->reasons[0].text);
      }
    }
    return "";
  }

  bus::Random random_;
  const bool quorum_;
  HostLayout layout_;
  QuorumCluster cluster_;
  World& world_ = cluster_.world();
  bool met_ = false;
};

void CheckRandomHosts(bool quorum, uint64_t first_seed, uint64_t count) {
  for (uint64_t seed = first_seed; seed < first_seed + count; ++seed) {
    HostsRun run(seed, quorum);
    run.Form();
    ASSERT_EQ(run.Failure(), "") << "seed " << seed;
    run.RestartAll();
    run.SpreadPrimaries();
    ASSERT_EQ(run.Failure(), "") << "seed " << seed;
  }
}

TEST(Hosts, AnyOneCanStop) { CheckRandomHosts(/*quorum=*/false, 1, 8); }
TEST(Hosts, AnyOneCanStopInQuorumMode) { CheckRandomHosts(/*quorum=*/true, 1, 8); }

// Node 0 has the replicas 3, 6 and 7, and node 1 loses its only one.
TEST(Hosts, ReplicaMigrationLeavesBothShardsOnTwoHosts) {
  // In the first, node 3 alone is outside its primary's host. In the second, it alone is outside the orphan's.
  for (const auto& [hosts, moves] : {std::pair("abcccaaa", false), {"abcccabb", true}}) {
    for (uint64_t seed = 1; seed <= 8; ++seed) {
      bus::EngineOptions options;
      options.node_timeout_ms = 1000;
      World world(seed, options);
      world.configure = [letters = hosts](int n, bus::EngineOptions* own) { own->machine = letters[n]; };
      world.AddCluster(3, 5);
      world.Run(3000);
      world.Command(7, bus::ReplicateCommand{world.id(0), false});
      world.Run(3000);
      world.Crash(4);
      const auto moved = [&] { return world.Follows(3, 1) || world.Follows(6, 1) || world.Follows(7, 1); };
      ASSERT_TRUE(world.RunUntil(20000, moved));
      EXPECT_EQ(world.Follows(3, 1), moves) << hosts << ", seed " << seed;
    }
  }
}

TEST(Hosts, ManySeeds) {
  for (const bool quorum : {false, true}) CheckRandomHosts(quorum, 100, kSanitized ? 10 : 150);
}

}  // namespace
}  // namespace skein::sim
