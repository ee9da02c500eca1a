#include "node/replication/role/role_machine.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace skein::node::role {
namespace {

using bus::copies::LogVersion;
using Cause = Promote::Cause;

constexpr int64_t kTimeout = 4000;

LogVersion Log(uint64_t bytes) { return {{{1, 1, bytes}}}; }
LogVersion LaterLog() { return {{{2, 2, 10}, {1, 1, 50}}}; }

struct FakeCopy final : CopyView {
  std::vector<LocalLog> Logs() const override { return logs; }
  absl::Status CheckComplete() const override { return complete; }
  bool holds_last_copy() const override { return last_copy; }
  int64_t snapshot_ms() const override { return 0; }

  std::vector<LocalLog> logs{{Log(100), true}, {Log(100), true}};
  absl::Status complete;
  bool last_copy = false;
};

// This node and the replicas "a" and "b" follow "old". Each has two storage shards.
class Replica : public testing::Test {
 protected:
  explicit Replica(bool restarted = false) : machine_(/*following=*/true, restarted) {
    for (const char* id : {"me", "a", "b", "old"}) {
      bus::TopologyNode& node = topology_.nodes.emplace_back();
      node.SetIdentity({.id = id, .shard_id = "shard", .ip = id});
      node.port = 1;
    }
    if (restarted) topology_.nodes.pop_back();
    SetPrimary(restarted ? 0 : 3, /*epoch=*/1);
  }

  void Send(const Event& event) {
    Step step{now_, {kTimeout}, &copy_, promised_until_};
    machine_.Handle(event, step);
    for (const Effect& effect : step.effects) {
      if (const auto* detach = std::get_if<Detach>(&effect)) Send(Detached{detach->turn});
      if (const auto* fetch = std::get_if<Fetch>(&effect)) sources_ = fetch->sources;
      if (const auto* ended = std::get_if<PromotionEnded>(&effect)) outcomes_.push_back(ended->status.ok());
    }
  }
  void Publish() { Send(TopologyChanged{std::make_shared<bus::Topology>(topology_)}); }
  void SetPrimary(bus::NodeIndex index, uint64_t epoch) {
    for (bus::TopologyNode& node : topology_.nodes) {
      node.primary = &node == &topology_.nodes[index];
      node.primary_index = node.primary ? bus::kNobody : index;
    }
    topology_.nodes[index].config_epoch = epoch;
    Publish();
  }
  void Elect(bool recover = true) { Send(Promote{5, Cause::kElection, recover}); }
  void Answer(size_t peer, std::optional<LogVersion> first, std::optional<LogVersion> second,
              const char* follows = "old") {
    const uint64_t turn = machine_.turn();
    Send(Answered{turn, peer, 0, std::move(first), follows});
    Send(Answered{turn, peer, 1, std::move(second), follows});
  }
  void Pass(int64_t ms) {
    now_ += ms;
    Send(Tick{});
  }
  void Receive(uint32_t shard, uint64_t end) {
    copy_.logs[shard] = {.version = Log(end), .progress = end};
    Pass(0);
  }
  // A letter for each storage shard, followed by "!" if it may be truncated.
  std::string Fetching() const {
    std::string text;
    for (const auto& source : sources_) text += source ? source->peer.id + (source->may_truncate ? "!" : "") : "-";
    return text;
  }
  Phase phase() const { return machine_.role().phase; }

  int64_t now_ = 1, promised_until_ = 0;
  FakeCopy copy_;
  bus::Topology topology_{};
  RoleMachine machine_;
  Sources sources_;
  std::vector<bool> outcomes_;
};

TEST_F(Replica, FetchesEachLogFromTheReplicaThatHasMostOfIt) {
  Elect();
  Answer(0, Log(150), Log(120));
  EXPECT_EQ(Fetching(), "");
  Answer(1, Log(110), Log(130));
  EXPECT_EQ(Fetching(), "ab");
  Receive(0, 150);
  EXPECT_EQ(Fetching(), "-b");
  Receive(1, 130);
  ASSERT_EQ(phase(), Phase::kPromoting);
  Send(ReignsBegun{machine_.turn(), absl::OkStatus()});
  Publish();  // still shows the old primary
  EXPECT_EQ(phase(), Phase::kPrimary);
  EXPECT_EQ(outcomes_, std::vector{true});
}

TEST_F(Replica, ServesOnlyAfterThePromiseThatItGaveBeforeItsFlowsClosed) {
  Elect(/*recover=*/false);
  promised_until_ = now_ + 100;
  Send(ReignsBegun{machine_.turn(), absl::OkStatus()});
  Pass(99);
  EXPECT_EQ(phase(), Phase::kPromoting);
  EXPECT_TRUE(outcomes_.empty());
  Pass(1);
  EXPECT_EQ(phase(), Phase::kPrimary);
  EXPECT_EQ(outcomes_, std::vector{true});
}

TEST_F(Replica, AsksNobodyIfItIsInSync) {
  Elect(/*recover=*/false);
  EXPECT_EQ(phase(), Phase::kPromoting);
}

TEST_F(Replica, DoesNotWaitForReplicasThatRefuseOrAreSuspected) {
  Elect();
  Answer(0, std::nullopt, std::nullopt);
  EXPECT_EQ(phase(), Phase::kRecovering);
  topology_.nodes[2].pfail = true;
  Publish();
  EXPECT_EQ(phase(), Phase::kPromoting);
}

TEST_F(Replica, ServesAfterTenNodeTimeoutsHoweverSlowTheOthersAre) {
  Elect();
  Answer(0, Log(9000), Log(100));
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(phase(), Phase::kRecovering);
    Receive(0, 101 + i);
    Pass(kTimeout / 10);
  }
  EXPECT_EQ(Fetching(), "a-");
  EXPECT_EQ(phase(), Phase::kPromoting);
}

TEST_F(Replica, WithTheLastCopyFetchesUntilNothingArrives) {
  copy_.last_copy = true;
  Elect(/*recover=*/false);
  Answer(0, Log(9000), Log(100));
  for (int i = 0; i < 30; ++i) {
    Receive(0, 101 + i);
    Pass(kTimeout / 10);
  }
  EXPECT_EQ(phase(), Phase::kRecovering);
  Pass(kTimeout);
  EXPECT_EQ(phase(), Phase::kPromoting);
}

TEST_F(Replica, TurnsToTheSecondBestLogIfTheBestStalls) {
  Elect();
  for (const char* expected : {"a-", "b-"}) {
    Pass(kTimeout / 4);
    Answer(0, Log(150), Log(100));
    Answer(1, Log(120), Log(100));
    EXPECT_EQ(Fetching(), expected);
  }
  Receive(0, 120);
  EXPECT_EQ(Fetching(), "a-");
}

TEST_F(Replica, TruncatesOnlyALogThatItsPrimaryHasNotAccepted) {
  copy_.logs[1].confirmed = false;
  Elect();
  Answer(0, LaterLog(), LaterLog());
  Answer(1, Log(100), Log(900));
  EXPECT_EQ(Fetching(), "-a!");
}

TEST_F(Replica, TakesNothingFromAReplicaThatWasResetOrMoved) {
  Elect();
  Answer(0, Log(900), Log(900), /*follows=*/"");
  Answer(1, Log(900), Log(900), "stranger");
  EXPECT_EQ(phase(), Phase::kPromoting);
}

TEST_F(Replica, RetriesItsPromotionUntilAnotherNodeIsElected) {
  Elect(/*recover=*/false);
  for (int i = 0; i < 2; ++i) {
    Pass(1000);
    ASSERT_EQ(phase(), Phase::kPromoting);
    Send(ReignsBegun{machine_.turn(), absl::InternalError("disk full")});
  }
  SetPrimary(1, /*epoch=*/6);
  Pass(1000);
  EXPECT_EQ(machine_.role().FollowedId(false), "a");
}

TEST_F(Replica, FollowsAPrimaryThatWasElectedDuringItsOwnPromotion) {
  Elect(/*recover=*/false);
  SetPrimary(1, /*epoch=*/6);
  Send(ReignsBegun{machine_.turn(), absl::OkStatus()});
  EXPECT_EQ(machine_.role().FollowedId(false), "a");
}

TEST_F(Replica, KeepsFollowingIfItsDataIsIncomplete) {
  copy_.complete = absl::FailedPreconditionError("incomplete");
  Send(Promote{});
  copy_.complete = absl::OkStatus();
  Pass(kTimeout);
  EXPECT_TRUE(machine_.role().primary.has_value());
  EXPECT_EQ(outcomes_, std::vector{false});
}

class RestartedPrimary : public Replica {
 protected:
  RestartedPrimary() : Replica(/*restarted=*/true) {}
};

TEST_F(RestartedPrimary, WaitsForReplicasThatAreDown) {
  Answer(0, Log(100), Log(100), "me");
  Answer(1, std::nullopt, std::nullopt);
  Pass(kTimeout - 1);
  EXPECT_EQ(phase(), Phase::kRecovering);
  Pass(1);
  EXPECT_EQ(phase(), Phase::kPromoting);
}

TEST_F(RestartedPrimary, WaitsForTheResultOfAnElection) {
  Answer(0, LaterLog(), LaterLog(), "me");
  Answer(1, Log(100), Log(100), "me");
  EXPECT_EQ(phase(), Phase::kRecovering);
  EXPECT_EQ(Fetching(), "");
  SetPrimary(1, /*epoch=*/2);
  EXPECT_EQ(phase(), Phase::kReplica);
  EXPECT_FALSE(machine_.role().restarted);
}

TEST_F(RestartedPrimary, DoesNotServePartOfASnapshot) {
  Answer(0, Log(900), Log(900), "me");
  copy_.complete = absl::FailedPreconditionError("incomplete");
  for (int i = 0; i < 10; ++i) Pass(kTimeout);
  EXPECT_EQ(phase(), Phase::kRecovering);
}

}  // namespace
}  // namespace skein::node::role
