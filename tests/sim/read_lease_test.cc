// The read lease (bus/api/read_lease.h). Each scenario must be safe, and unsafe once its rule is removed.
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <utility>

#include "tests/sim/faulty_cluster.h"

namespace skein::sim::outages {
namespace {

constexpr int kPrimary = 0, kSuccessor = 3, kSibling = 6;
constexpr bus::FailoverCommand kTakeover{bus::FailoverKind::kTakeover, /*accept_data_loss=*/true};

// Three shards with two replicas each. No message, disk or loop takes more than a millisecond.
class Shard {
 public:
  Shard(QuorumPlant plant, LeasePlant lease_plant, int stretch) : cluster(/*seed=*/1, Options(), /*nodes=*/9, plant) {
    plane.UseLeases(lease_plant);
    plane.StretchLeases(stretch);
    world.faults.delay_max = world.faults.persist_max = world.faults.apply_max = world.faults.promote_max = 1;
    world.AddCluster(3, 6);
    Settle();
  }

  void Settle() {
    cluster.Await("not formed", [&] { return cluster.Unsettled(); });
    cluster.clients().SetIdle(true);
    cluster.Pass(1000);
  }
  // The primary gets a read, and one step passes.
  void Read() {
    if (world.Runs(kPrimary) && plane.CheckLease(kPrimary)) {
      stale_ |= world.up(kSuccessor) && !plane.following(kSuccessor);
    } else if (world.Runs(kPrimary)) {
      plane.RequestProbe(kPrimary);
    }
    cluster.Pass(1);
  }
  void ReadUntil(const std::function<bool()>& done) {
    for (int i = 0; i < 10'000 && !stale_ && world.failure().empty(); ++i, Read()) {
      if (done()) return;
    }
    EXPECT_TRUE(stale_) << world.failure() << "\n" << world.Trace();
  }
  void GetLease() {
    ReadUntil([&] { return plane.CheckLease(kPrimary); });
  }
  // Repeats the command until the successor serves. The primary gets reads meanwhile.
  void FailOver(const bus::FailoverCommand& command = {bus::FailoverKind::kForce}) {
    ReplyPtr reply;
    const auto replaced = [&] {
      if (!plane.following(kSuccessor)) return true;
      const bool idle = reply == nullptr || (reply->done && command.kind != bus::FailoverKind::kAgreed);
      if (idle && world.applied(kSuccessor) != nullptr) reply = world.Command(kSuccessor, command);
      return false;
    };
    ReadUntil(replaced);
    for (int i = 0; i < 50; ++i) Read();
  }
  // Cuts the replica off until the primary no longer awaits it.
  void Exclude(int replica) {
    CutAll(world, replica, /*out=*/true, /*in=*/true);
    ReadUntil([&] { return world.applied(kPrimary)->quorum.awaited.size() == 1; });
  }
  void Isolate() { CutAll(world, kPrimary, /*out=*/true, /*in=*/true); }
  // The primary hears only from `partner`, which in turn hears only from the primary.
  void IsolateWith(int partner) {
    for (int other = 0; other < world.size(); ++other) {
      if (other == kPrimary || other == partner) continue;
      for (const int inside : {kPrimary, partner}) {
        world.Cut(inside, other);
        world.Cut(other, inside);
      }
    }
  }
  // From now on, probes and their answers travel over the bus.
  void StallFlows() {
    for (int shard = 0; shard < kStorageShards; ++shard) plane.Stall(kSuccessor, kPrimary, shard, kNodeTimeoutMs);
  }
  // Whether the primary has answered a read under its lease while its successor was serving.
  bool stale() const { return stale_; }

  QuorumCluster cluster;
  World& world = cluster.world();
  QuorumPlane& plane = cluster.plane();

 private:
  static bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = kNodeTimeoutMs;
    options.quorum_timeout_ms = kNodeTimeoutMs;
    options.quorum = true;
    return options;
  }

  bool stale_ = false;
};

using Scenario = std::function<void(Shard&)>;

void ExpectNeeded(QuorumPlant plant, LeasePlant lease_plant, const Scenario& scenario, int stretch = 1) {
  Shard sound(QuorumPlant::kNone, LeasePlant::kNone, stretch);
  scenario(sound);
  EXPECT_FALSE(sound.stale());
  EXPECT_EQ(sound.world.failure(), "");
  Shard broken(plant, lease_plant, stretch);
  scenario(broken);
  EXPECT_TRUE(broken.stale());
}
void ExpectNeeded(LeasePlant plant, const Scenario& scenario) { ExpectNeeded(QuorumPlant::kNone, plant, scenario); }
void ExpectPromiseNeeded(const Scenario& scenario) {
  ExpectNeeded(QuorumPlant::kNoPromise, LeasePlant::kNone, scenario);
}

void IsolateUnderLease(Shard& shard) {
  shard.GetLease();
  shard.Isolate();
  shard.FailOver();
}

// The primary is frozen while it is replaced. When it resumes, its loops see a read before the new topology.
void ReplaceWhileFrozen(Shard& shard) {
  shard.world.Freeze(kPrimary);
  for (int i = 0; i < 2000 && shard.plane.following(kSuccessor); ++i) {
    shard.world.Command(kSuccessor, bus::FailoverCommand{bus::FailoverKind::kForce});
    shard.cluster.Pass(1);
  }
  ASSERT_FALSE(shard.plane.following(kSuccessor));
  shard.world.faults.apply_min = shard.world.faults.apply_max = 50;
  shard.world.Thaw(kPrimary);
  for (int i = 0; i < 50; ++i) shard.Read();
}

TEST(ReadLease, AWinnerWaitsForThePromiseThatItGaveOnAFlow) { ExpectPromiseNeeded(IsolateUnderLease); }

TEST(ReadLease, AWinnerWaitsForThePromiseThatItGaveOverTheBus) {
  ExpectNeeded(LeasePlant::kNoBusPromise, [](Shard& shard) {
    shard.StallFlows();
    IsolateUnderLease(shard);
  });
}

TEST(ReadLease, AWinnerReadsItsDeadlineAfterItsFlowsAreClosed) {
  ExpectNeeded(LeasePlant::kEarlyDeadline, [](Shard& shard) {
    shard.Exclude(kSibling);
    shard.GetLease();
    shard.plane.DelayClosing(150);
    // The primary does not learn of the election, but its flows keep running.
    shard.world.on_send = [](int, int to, const auto& message) { return to == kPrimary ? nullptr : message; };
    shard.FailOver();
  });
}

TEST(ReadLease, ARestartedNodeAssumesAPromise) {
  const auto restart = [](Shard& shard) {
    shard.GetLease();
    shard.Isolate();
    shard.world.Crash(kSuccessor);
    shard.world.Restart(kSuccessor);
    shard.FailOver();
  };
  ExpectNeeded(QuorumPlant::kNone, LeasePlant::kForgetsPromise, restart, /*stretch=*/80);
}

TEST(ReadLease, APlannedFailoverWaitsToo) {
  ExpectPromiseNeeded([](Shard& shard) {
    shard.GetLease();
    shard.cluster.on_proposal = [&](int) { shard.Isolate(); };
    shard.FailOver({bus::FailoverKind::kAgreed});
  });
}

TEST(ReadLease, TheWinnerOfATakeoverAssumesAPromise) {
  ExpectNeeded(LeasePlant::kNoBusPromise, [](Shard& shard) {
    shard.Exclude(kSuccessor);
    shard.GetLease();
    shard.world.Heal();
    shard.Isolate();
    shard.FailOver(kTakeover);
  });
}

TEST(ReadLease, AnAnswerWithoutAPromiseGivesNoLease) {
  ExpectNeeded(LeasePlant::kAnyAnswer, [](Shard& shard) {
    const uint64_t probe = shard.plane.RequestProbe(kPrimary);
    for (int i = 0; i < 100 && !shard.plane.Probed(kPrimary, probe); ++i) shard.cluster.Pass(1);
    shard.Isolate();
    shard.FailOver();
  });
}

TEST(ReadLease, TheLeaseCountsFromWhenTheProbeWasSent) {
  ExpectNeeded(LeasePlant::kFromAnswer, [](Shard& shard) {
    shard.Exclude(kSibling);
    shard.StallFlows();
    bool answered = false;
    shard.world.on_send = [&](int, int, bus::MessagePtr message) {
      if (!answered && message->copy_state().promise()) shard.world.Freeze(kPrimary);
      answered |= message->copy_state().promise();
      return message;
    };
    shard.ReadUntil([&] { return answered; });
    shard.world.on_send = nullptr;
    ReplaceWhileFrozen(shard);
  });
}

TEST(ReadLease, TheClockIsReadAfterTheRequestHasArrived) {
  ExpectNeeded(LeasePlant::kStaleClock, [](Shard& shard) {
    shard.Read();  // It gives the planted error a recent clock reading.
    shard.GetLease();
    ReplaceWhileFrozen(shard);
  });
}

TEST(ReadLease, TheLeaseIsShorterThanThePromise) {
  ExpectNeeded(LeasePlant::kNoMargin, [](Shard& shard) {
    shard.world.Crash(kPrimary);
    shard.world.SetClock(kPrimary, /*offset_ms=*/0, /*rate_ppm=*/-100'000);
    shard.world.Restart(kPrimary);
    shard.Settle();
    shard.world.Command(kPrimary, bus::FailoverCommand{bus::FailoverKind::kAgreed});
    shard.cluster.Pass(1000);
    shard.Settle();
    // There is only one probe, so the promise and the lease begin together.
    for (int i = 0; i < 100 && !shard.plane.CheckLease(kPrimary); ++i) shard.cluster.Pass(1);
    shard.Isolate();
    shard.FailOver();
  });
}

TEST(ReadLease, EveryAwaitedCopyMustPromise) {
  ExpectNeeded(LeasePlant::kAnyCopy, [](Shard& shard) {
    shard.GetLease();
    shard.IsolateWith(kSibling);
    shard.FailOver();
  });
}

TEST(ReadLease, ALeavingMemberCountsUntilItsRemovalIsSaved) {
  ExpectNeeded(LeasePlant::kSkipsSilent, [](Shard& shard) {
    shard.GetLease();
    shard.IsolateWith(kSibling);
    shard.FailOver();
    for (const int64_t end = shard.world.now() + kNodeTimeoutMs; shard.world.now() < end && !shard.stale();) {
      if (!shard.world.failure().empty()) return;
      shard.Read();
    }
  });
}

TEST(ReadLease, ANewMemberCountsFromWhenItIsAwaited) {
  ExpectNeeded(LeasePlant::kSkipsJoining, [](Shard& shard) {
    shard.Exclude(kSuccessor);
    shard.world.Heal();
    // The voters accept the new member, but the primary does not hear their answers.
    bool proposed = false;
    shard.cluster.on_proposal = [&](int n) {
      for (int other = 0; n == kPrimary && other < shard.world.size(); ++other) {
        if (other != kSibling) shard.world.Cut(other, kPrimary);
      }
      proposed |= n == kPrimary;
    };
    shard.ReadUntil([&] { return proposed; });
    shard.Read();
    shard.IsolateWith(kSibling);
    shard.FailOver(kTakeover);
  });
}

}  // namespace
}  // namespace skein::sim::outages
