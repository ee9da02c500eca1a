#include "bus/link/handshake_turns.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

using TurnIds = std::vector<HandshakeTurns::Id>;

TEST(HandshakeTurnsTest, DialsBeginInTheOrderOfTheirPriority) {
  HandshakeTurns turns(1);
  turns.AddOutbound(1, DialPriority::kBackground, 0);
  turns.AddOutbound(2, DialPriority::kMember, 0);
  turns.AddOutbound(3, DialPriority::kVoter, 0);
  turns.AddOutbound(4, DialPriority::kShard, 0);
  EXPECT_EQ(turns.Grant(0), (TurnIds{4, 3}));
  EXPECT_EQ(turns.Grant(1), TurnIds{});
  turns.Remove(4);
  EXPECT_EQ(turns.Grant(2), TurnIds{2});
  EXPECT_EQ(turns.BacklogMs(3), 3);
  turns.Remove(1);
  EXPECT_EQ(turns.BacklogMs(3), 0);
  EXPECT_FALSE(turns.NextGrantMs(3).has_value());
}

TEST(HandshakeTurnsTest, DialsThatAFailoverNeedsDoNotWaitForOthers) {
  HandshakeTurns turns(1);
  for (uint64_t id = 0; id < 100; ++id) turns.AddOutbound(id, DialPriority::kVoter, 0);
  EXPECT_EQ(turns.Grant(0).size(), HandshakeTurns::kTurnsPerWorker);
  for (uint64_t id = 100; id < 200; ++id) turns.AddOutbound(id, DialPriority::kUrgent, 0);
  EXPECT_EQ(turns.Grant(0).size(), HandshakeTurns::kReservedTurns);
  turns.AddOutbound(200, DialPriority::kShard, 0);
  EXPECT_EQ(turns.Grant(0), TurnIds{200});
}

TEST(HandshakeTurnsTest, AnInboundTurnEndsWithItsStepAndWorkersAddTurns) {
  HandshakeTurns turns(1);
  for (uint64_t id = 1; id < 9; ++id) turns.AddInbound(id, 0);
  EXPECT_EQ(turns.Grant(0), (TurnIds{1, 2}));
  turns.OnStepBegun(1, 0);
  EXPECT_EQ(turns.Grant(60'000), TurnIds{});
  turns.OnStepDone(1, 60'000);
  EXPECT_EQ(turns.Grant(60'000), TurnIds{3});
  turns.SetWorkers(2);
  EXPECT_EQ(turns.Grant(60'000), (TurnIds{4, 5}));
}

// All nodes dial each other at once, in virtual time. Each has one worker, and the workers share the cores.
class RestartModel {
 public:
  static constexpr int64_t kStepMs = 7;
  struct Setup {
    size_t nodes = 0, cores = 0;
    size_t silent = 0;  // further members, which never answer
    int64_t one_way_ms = 0;
  };

  explicit RestartModel(const Setup& setup) : setup_(setup), free_cores_(setup.cores) {
    for (size_t from = 0; from < setup.nodes; ++from) {
      hosts_.emplace_back(static_cast<uint32_t>(from * 7919 + 1));
      for (size_t to = 0; to < setup.nodes + setup.silent; ++to) {
        if (to == from) continue;
        hosts_[from].turns.AddOutbound(dials_.size(), to / 3 == from / 3 ? DialPriority::kShard : DialPriority::kVoter,
                                       0);
        dials_.push_back({from, to, dials_.size(), 0});
      }
      After(0, [this, from] { Tend(from); });
    }
    while (!events_.empty()) {
      const auto event = events_.extract(events_.begin());
      now_ = event.key();
      event.mapped()();
    }
  }

  size_t wanted() const { return setup_.nodes * (setup_.nodes - 1); }
  int64_t cpu_bound_ms() const { return 2 * kStepMs * static_cast<int64_t>(wanted() / setup_.cores); }

  size_t links = 0;
  int64_t all_up_ms = 0, shards_up_ms = 0, longest_handshake_ms = 0;

 private:
  struct Host {
    explicit Host(uint32_t seed) : turns(seed) {}
    HandshakeTurns turns;
    std::deque<uint64_t> steps;
    int64_t timer_ms = -1;
  };
  struct Dial {
    size_t from, to;
    uint64_t outbound_id;
    int64_t begun_ms;
  };

  void After(int64_t ms, std::function<void()> event) { events_.emplace(now_ + ms, std::move(event)); }

  void Tend(size_t n) {
    Host& host = hosts_[n];
    for (const uint64_t id : host.turns.Grant(now_)) dials_[id].from == n ? Connect(id) : BeginStep(n, id);
    const auto next_ms = host.turns.NextGrantMs(now_);
    if (!next_ms || std::exchange(host.timer_ms, *next_ms) == *next_ms) return;
    After(*next_ms - now_, [this, n] {
      if (hosts_[n].timer_ms != now_) return;
      hosts_[n].timer_ms = -1;
      Tend(n);
    });
  }

  void Connect(uint64_t id) {
    dials_[id].begun_ms = now_;
    if (dials_[id].to >= setup_.nodes) return;
    After(3 * setup_.one_way_ms, [this, dial = dials_[id]] {
      hosts_[dial.to].turns.AddInbound(dials_.size(), now_);
      dials_.push_back(dial);
      Tend(dial.to);
    });
  }

  void BeginStep(size_t n, uint64_t id) {
    hosts_[n].turns.OnStepBegun(id, now_);
    hosts_[n].steps.push_back(id);
    if (hosts_[n].steps.size() == 1) runnable_.push_back(n);
    Schedule();
  }

  void Schedule() {
    for (; free_cores_ > 0 && !runnable_.empty(); --free_cores_, runnable_.pop_front()) {
      After(kStepMs, [this, n = runnable_.front()] { FinishStep(n); });
    }
  }

  void FinishStep(size_t n) {
    Host& host = hosts_[n];
    const uint64_t id = host.steps.front();
    host.steps.pop_front();
    if (!host.steps.empty()) runnable_.push_back(n);
    ++free_cores_;
    Schedule();
    host.turns.OnStepDone(id, now_);
    if (const Dial dial = dials_[id]; dial.to == n) {
      After(setup_.one_way_ms, [this, dial] { BeginStep(dial.from, dial.outbound_id); });
    } else {
      host.turns.Remove(id);
      ++links;
      all_up_ms = now_;
      if (dial.to / 3 == n / 3) shards_up_ms = now_;
      longest_handshake_ms = std::max(longest_handshake_ms, now_ - dial.begun_ms);
    }
    Tend(n);
  }

  const Setup setup_;
  size_t free_cores_;
  int64_t now_ = 0;
  std::deque<Host> hosts_;
  std::vector<Dial> dials_;  // indexed by ID; each end of a connection has its own
  std::deque<size_t> runnable_;
  std::multimap<int64_t, std::function<void()>> events_;
};

TEST(HandshakeTurnsTest, NodesOnOneCoreFinishEachHandshakeLongBeforeTheLast) {
  const RestartModel run({.nodes = 60, .cores = 1});
  EXPECT_EQ(run.links, run.wanted());
  EXPECT_LE(run.all_up_ms, run.cpu_bound_ms() * 11 / 10);
  EXPECT_LE(run.longest_handshake_ms, run.all_up_ms / 5);
  EXPECT_LE(run.shards_up_ms, run.all_up_ms / 10);
}

TEST(HandshakeTurnsTest, NodesWithTheirOwnCoresKeepThemBusy) {
  const RestartModel run({.nodes = 150, .cores = 150});
  EXPECT_EQ(run.links, run.wanted());
  EXPECT_LE(run.all_up_ms, run.cpu_bound_ms() * 3 / 2);
  EXPECT_LE(run.longest_handshake_ms, run.all_up_ms / 5);
}

TEST(HandshakeTurnsTest, SilentMembersCostNoMoreThanHealthyOnes) {
  const RestartModel whole({.nodes = 90, .cores = 90}), lost_zone({.nodes = 60, .cores = 60, .silent = 30});
  EXPECT_EQ(lost_zone.links, lost_zone.wanted());
  EXPECT_LE(lost_zone.all_up_ms, whole.all_up_ms * 11 / 10);
  const RestartModel survivors({.nodes = 6, .cores = 6, .silent = 1994});
  EXPECT_EQ(survivors.links, survivors.wanted());
  EXPECT_LE(survivors.all_up_ms, 5000);
  EXPECT_LE(survivors.shards_up_ms, 10 * RestartModel::kStepMs);
}

TEST(HandshakeTurnsTest, RoundTripsToDistantNodesOverlap) {
  const RestartModel run({.nodes = 60, .cores = 60, .one_way_ms = 50});
  EXPECT_EQ(run.links, run.wanted());
  EXPECT_LE(run.all_up_ms, run.cpu_bound_ms() * 5 / 2);
}

}  // namespace
}  // namespace skein::bus
