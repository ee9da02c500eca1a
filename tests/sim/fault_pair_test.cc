// Under write-commit quorum, a shard with a healthy in-sync copy and a majority of voters serves again by a deadline,
// after every pair of a lasting fault on one copy and a crash, restart or freeze of another.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "tests/sanitized.h"
#include "tests/sim/faulty_cluster.h"

namespace skein::sim::outages {
namespace {

constexpr int64_t kForeverMs = 1'000'000;

struct LastingFault {
  const char* name;
  void (*inject)(QuorumCluster& cluster, int n);
  bool votes;    // the node can still vote
  bool network;  // waits for it follow the quorum timeout, and not the node timeout
  bool loses_backlog = false;
};

void HangDisk(QuorumCluster& cluster, int n) {
  cluster.world().ailments(n).sync_ms = kForeverMs;
  cluster.After(bus::kLogHangMs, [&cluster, n] { cluster.world().SetDiskFaults(n, bus::kLogHangs); });
}

void FillDisk(QuorumCluster& cluster, int n) {
  cluster.world().SetDiskFull(n, true);
  cluster.world().ailments(n).sync_ms = kForeverMs;
  cluster.world().SetDiskFaults(n, bus::kLogFails | bus::kLogHangs);
}

void StallFlows(QuorumCluster& cluster, int n) {
  for (int peer = 0; peer < cluster.world().size(); ++peer) cluster.plane().Stall(n, peer, 1, kForeverMs);
}

void StallFlowsWithBacklog(QuorumCluster& cluster, int n) {
  cluster.plane().KeepBacklogs();
  StallFlows(cluster, n);
}

// Reconnecting starts a full synchronization, during which the replica cannot report the stall.
void StallFlowsWithoutBacklog(QuorumCluster& cluster, int n) {
  cluster.plane().LoseBacklog(n);
  StallFlows(cluster, n);
}

constexpr LastingFault kLastingFaults[] = {
    {"Crash", [](QuorumCluster& c, int n) { c.world().Crash(n); }, false, true},
    {"Freeze", [](QuorumCluster& c, int n) { c.world().Freeze(n); }, false, true},
    {"Isolation", [](QuorumCluster& c, int n) { CutAll(c.world(), n, true, true); }, false, true},
    {"SendsNothing", [](QuorumCluster& c, int n) { CutAll(c.world(), n, true, false); }, false, true},
    {"ReceivesNothing", [](QuorumCluster& c, int n) { CutAll(c.world(), n, false, true); }, false, true},
    {"ClosedPort", [](QuorumCluster& c, int n) { c.world().ailments(n).port_closed = true; }, true, true},
    {"StalledFlows", StallFlowsWithBacklog, true, true},
    {"StalledFlowsAndLostBacklog", StallFlowsWithoutBacklog, true, true, /*loses_backlog=*/true},
    {"StuckLoops", [](QuorumCluster& c, int n) { c.world().SetHealthy(n, false); }, true, false},
    {"HungDisk", HangDisk, false, false},
    {"FullDisk", FillDisk, false, false},
};

struct SecondFault {
  const char* name;
  bool crashes;
  int64_t restart_ms;  // -1: the node stays down
};
constexpr SecondFault kSecondFaults[] = {
    {"Crash", true, -1}, {"QuickRestart", true, 0}, {"Restart", true, 700}, {"Freeze", false, -1}};

struct PairRun {
  Layout layout;
  int sick, struck;  // the nodes of the two faults
  int64_t gap_ms;
  bool idle;  // until both faults have happened, so that nothing makes the primary remove the sick copy
};

class FaultPair : public testing::TestWithParam<std::tuple<LastingFault, SecondFault>> {
 protected:
  // Checks every `stride`th combination of layout, victims, gap between the faults, and load.
  void CheckAll(std::initializer_list<int64_t> gaps, int stride) {
    int combination = 0;
    for (const Layout layout : {Layout{1, 3}, Layout{3, 2}, Layout{2, 3}}) {
      for (int pair = 0; pair < layout.copies * layout.copies; ++pair) {
        const int sick = pair / layout.copies * layout.shards, struck = pair % layout.copies * layout.shards;
        if (sick == struck || !CanServe(layout)) continue;
        for (const int64_t gap_ms : gaps) {
          for (const bool idle : {false, true}) {
            if (combination++ % stride == 0 && !HasFailure()) Check({layout, sick, struck, gap_ms, idle});
          }
        }
      }
    }
    EXPECT_GT(checked_, runs_ / 2) << "too many runs have left no healthy in-sync copy";
    if (lasting_.loses_backlog) {
      EXPECT_GT(resynchronized_, 0) << "no run has needed a full synchronization";
    }
  }

 private:
  // Whether a healthy copy and a majority of the voters remain.
  bool CanServe(Layout layout) const {
    return second_.restart_ms >= 0 || (layout.copies > 2 && (layout.shards > 1 || lasting_.votes));
  }

  // Whether the newest configuration of the first shard lists the copy of node `n`.
  static bool IsMember(FaultyCluster& faulty, int n) {
    const bus::quorum::Configuration* const newest = faulty.cluster().oracle().Keeper(0);
    return std::ranges::count(newest->members, faulty.cluster().plane().copy(n), &bus::quorum::Member::copy) != 0;
  }

  void Check(const PairRun& run) {
    FaultyCluster faulty(static_cast<uint64_t>(++runs_), run.layout);
    QuorumCluster& cluster = faulty.cluster();
    cluster.clients().SetIdle(run.idle);
    cluster.Pass(100);
    const uint64_t full_syncs = cluster.plane().full_syncs();
    lasting_.inject(cluster, run.sick);
    cluster.Pass(run.gap_ms);
    second_.crashes ? faulty.world().Crash(run.struck) : faulty.world().Freeze(run.struck);
    cluster.Pass(second_.restart_ms);
    if (second_.restart_ms >= 0) faulty.world().Restart(run.struck);
    // A primary removes a replica that is down while a reply waits for it, perhaps before it knows of its own fault.
    const bool third_copy = run.layout.copies > 2;
    if (!third_copy && !run.idle && !IsMember(faulty, run.struck)) return;
    ++checked_;
    cluster.clients().SetIdle(false);
    // A copy that has restarted waits a node timeout for one that may have more records (rule 13).
    // "Failures" in docs/consistency.md states the deadlines after a lost backlog.
    const int64_t removal_ms = lasting_.loses_backlog ? kNodeTimeoutMs : 0;
    const int64_t deadline = third_copy && lasting_.network ? 3500 + removal_ms : 2 * kNodeTimeoutMs + 1000;
    ASSERT_LE(faulty.LongestOutage(1000, deadline), deadline)
        << run.layout.shards << " shards of " << run.layout.copies << (run.idle ? ", idle" : "") << "; node "
        << run.sick << ", and node " << run.struck << " after " << run.gap_ms << " ms" << faulty.Describe();
    resynchronized_ += cluster.plane().full_syncs() > full_syncs ? 1 : 0;
  }

  const LastingFault lasting_ = std::get<0>(GetParam());
  const SecondFault second_ = std::get<1>(GetParam());
  int runs_ = 0, checked_ = 0, resynchronized_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Quorum, FaultPair,
                         testing::Combine(testing::ValuesIn(kLastingFaults), testing::ValuesIn(kSecondFaults)),
                         [](const auto& test) {
                           return absl::StrCat(std::get<0>(test.param).name, "Then", std::get<1>(test.param).name);
                         });

TEST_P(FaultPair, TheShardServesByTheDeadline) { CheckAll({0, 2500}, /*stride=*/5); }

TEST_P(FaultPair, AtAnyMoment) {
  if (kSanitized) GTEST_SKIP() << "too slow under a sanitizer; a smaller test covers the same pairs of faults";
  CheckAll({0, 60, 450, 1000, 2500, 6000}, /*stride=*/1);
}

}  // namespace
}  // namespace skein::sim::outages
