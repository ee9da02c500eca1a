#include "tests/sim/failovers.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/quorum_cluster.h"

namespace skein::sim {
namespace {

class FailoverRun {
 public:
  FailoverRun(uint64_t seed, bool recovers)
      : seed_(seed),
        replicas_(2 + static_cast<int>(seed % 2)),
        cluster_(seed, Options(), kGroups * (1 + replicas_), QuorumPlant::kNone) {
    plane_.on_elected = [this, recovers](int n, role::Promote* promotion) {
      promotion->recover &= recovers;
      cluster_.After(Below(30), [this, n] { DisturbRecovery(n); });
    };
  }

  Outcome Run() {
    world_.AddCluster(kGroups, kGroups * replicas_);
    Settle();
    for (int round = 0; round < 3 && world_.failure().empty(); ++round) Round();
    Outcome out;
    if (!world_.failure().empty()) {
      out.failure = absl::StrCat("seed ", seed_, ", at ", world_.now(), " ms: ", world_.failure());
      out.trace = world_.Trace() + cluster_.Describe();
    }
    out.hash = world_.hash();
    out.steps = world_.steps();
    out.virtual_ms = world_.now();
    out.data = {cluster_.clients().acknowledged(), 0, world_.data().promotions, plane_.full_syncs()};
    return out;
  }

 private:
  static constexpr int kGroups = 3;
  static constexpr int64_t kTimeoutMs = 2000, kForeverMs = 1000000;

  static bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = kTimeoutMs;
    options.allow_replica_migration = false;
    return options;
  }
  int Below(int64_t n) { return static_cast<int>(world_.random().Below(static_cast<uint64_t>(n))); }

  void Round() {
    int primary = Below(world_.size());
    while (!world_.Owns(primary)) primary = (primary + 1) % world_.size();
    std::vector<int> group;
    for (int n = 0; n < world_.size(); ++n) {
      if (world_.Follows(n, primary)) group.push_back(n);
    }
    for (int stalls = 1 + Below(4); stalls > 0; --stalls) {
      plane_.Stall(group[Below(replicas_)], primary, Below(kStorageShards), kForeverMs);
      cluster_.Pass(Below(400));
    }
    for (const int n : group) {
      for (int part = 0; part < kParts; ++part) received_[n][part] = plane_.Read(n, part);
    }
    if (Fail(primary)) group.push_back(primary);
    AwaitSuccessor(group);
    Settle();
  }

  // Returns whether it comes back at once.
  bool Fail(int primary) {
    const int fault = Below(5);
    may_disturb_ = fault < 3 && Below(2) == 0;
    if (fault == 0) {
      world_.Freeze(primary);
    } else if (fault == 1) {
      for (int n = 0; n < world_.size(); ++n) {
        world_.Cut(n, primary);
        world_.Cut(primary, n);
      }
    } else {
      world_.Crash(primary);
    }
    if (fault < 3) return false;
    fault == 3 ? plane_.LoseFolder(primary) : plane_.Shorten(primary, /*rolled_back=*/true);
    cluster_.After(Below(kTimeoutMs * 5 / 4), [this, primary] {
      if (!world_.up(primary)) world_.Restart(primary);
    });
    return true;
  }

  // One more fault, while `winner` asks or fetches. Nothing is promised for what only its victim has.
  void DisturbRecovery(int winner) {
    if (!std::exchange(may_disturb_, false)) return;
    const int victim = received_.extract(std::next(received_.begin(), Below(replicas_))).key();
    const int fault = Below(3);
    if (victim == winner && !plane_.following(winner)) return;
    if (fault == 0) return plane_.Stall(winner, victim, Below(kStorageShards), kForeverMs);
    fault == 1 ? world_.Crash(victim) : world_.Freeze(victim);
    if (fault == 1 && Below(2) == 0) world_.Restart(victim);
  }

  void AwaitSuccessor(const std::vector<int>& group) {
    // A disturbed winner may have to be replaced in turn.
    const int64_t deadline = world_.now() + (may_disturb_ ? 5 : 3) * kTimeoutMs;
    const auto serves = [this](int n) { return world_.Accepts(n) && !plane_.following(n); };
    while (std::ranges::none_of(group, serves)) {
      if (world_.now() > deadline || !world_.failure().empty()) return world_.Broken("the shard does not serve");
      cluster_.Pass(4);
    }
    const int successor = *std::ranges::find_if(group, serves);
    for (const auto& [replica, values] : received_) {
      for (int part = 0; part < kParts; ++part) {
        if (cluster_.oracle().Includes(plane_.Read(successor, part), values[part])) continue;
        return world_.Broken(absl::StrCat(kUnsafe, "node ", successor, " serves part ", part,
                                          " without a write that node ", replica, " had received"));
      }
    }
  }

  void Settle() {
    may_disturb_ = false;
    received_.clear();
    cluster_.Pass(kTimeoutMs / 4);
    world_.Heal();
    plane_.EndStalls();
    cluster_.Await("not healed", [this] {
      for (int n = 0; n < world_.size(); ++n) world_.up(n) ? world_.Thaw(n) : world_.Restart(n);
      return cluster_.Unsettled();
    });
    cluster_.Pass(2 * kTimeoutMs);  // until a new primary may vote
  }

  const uint64_t seed_;
  const int replicas_;
  QuorumCluster cluster_;
  World& world_ = cluster_.world();
  QuorumPlane& plane_ = cluster_.plane();
  std::map<int, std::array<Value, kParts>> received_;  // by each healthy replica, when its primary failed
  bool may_disturb_ = false;
};

}  // namespace

Outcome RunFailovers(uint64_t seed, bool recovers) { return FailoverRun(seed, recovers).Run(); }

}  // namespace skein::sim
