// write-commit quorum: an operator assigns slots that already have an owner, on a node that does not know it.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/quorum_cluster.h"

namespace skein::sim {
namespace {

// Nodes 0 to 2 own the slots, 3 is a primary without slots, and 4 to 6 are the replicas of 0 to 2.
class QuorumAssignment : public testing::TestWithParam<int> {
 protected:
  static constexpr int kNodes = 7, kOwner = 0, kOwnersReplica = 4;
  static constexpr int64_t kTimeoutMs = 2000, kForgottenMs = 60'000;

  static bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = kTimeoutMs;
    options.quorum = true;
    return options;
  }
  void SetUp() override {
    world_.AddCluster(4, 3, /*without_slots=*/1);
    cluster_.Await("not formed", [&] { return cluster_.Unsettled(); });
    cluster_.oracle().Excuse(true);  // for a while, two groups do have the slots
  }
  int OwnerAt(int n) const {
    const bus::Topology& topology = *world_.applied(n);
    return topology.owner[0] == bus::kNobody ? -1 : world_.Find(topology.nodes[topology.owner[0]].id());
  }
  void ForgetOwner(int n) {
    for (const std::string& id : forgotten_) Run(n, bus::ForgetCommand{id});
  }
  void Run(int n, bus::OperatorCommand command) {
    const ReplyPtr reply = world_.Command(n, std::move(command));
    ASSERT_TRUE(world_.RunUntil(3 * kTimeoutMs, [&] { return reply->done; }));
    ASSERT_EQ(reply->reply.text, "OK");
  }
  void NoteIds() { forgotten_ = {world_.id(kOwnersReplica), world_.id(kOwner)}; }

  QuorumCluster cluster_{1, Options(), kNodes, QuorumPlant::kNone};
  World& world_ = cluster_.world();
  std::vector<std::string> forgotten_;
  const bus::AddSlotsCommand first_part_{{{0, static_cast<uint16_t>(FirstSlot(1) - 1)}}};
};

TEST_P(QuorumAssignment, TheEarlierOwnerKeepsItsSlotsAndKeys) {
  const int intruder = GetParam();
  cluster_.Pass(kTimeoutMs);
  const Value written = cluster_.plane().Read(kOwner, 0);
  ASSERT_NE(written, 0u);
  NoteIds();
  // Only the intruder's links to the owner's group are down for long, so that no failover begins.
  for (const int n : {kOwner, kOwnersReplica}) world_.Cut(n, intruder), world_.Cut(intruder, n);
  cluster_.Pass(2 * kTimeoutMs);
  const auto deliver = world_.on_send;
  world_.on_send = [&](int from, int to, bus::MessagePtr message) {
    if (!message->has_forgotten()) return deliver(from, to, std::move(message));
    auto empty = std::make_shared<proto::BusMessage>();
    empty->mutable_records();
    return bus::MessagePtr(empty);
  };
  ForgetOwner(intruder);
  Run(intruder, first_part_);
  // The simulated data plane may apply the topology after the reply.
  ASSERT_TRUE(world_.RunUntil(100, [&] { return OwnerAt(intruder) == intruder; }));
  // An intruder with slots would win by its epoch. One without has epoch 0, and must give the slots up again.
  const auto epoch = [&](int n) { return world_.applied(n)->me().config_epoch; };
  ASSERT_EQ(epoch(intruder) > epoch(kOwner), intruder == 1);
  world_.on_send = deliver;
  world_.Heal();
  cluster_.Pass(kForgottenMs + 5 * kTimeoutMs);
  cluster_.Await("not healed", [&] { return cluster_.Unsettled(); });
  ASSERT_EQ(world_.failure(), "");
  for (int n = 0; n < kNodes; ++n) EXPECT_EQ(OwnerAt(n), kOwner) << n;
  EXPECT_TRUE(cluster_.oracle().Includes(cluster_.plane().Read(kOwner, 0), written));
}

TEST_P(QuorumAssignment, TheRecordOfALostOwnerDoesNotTakeItsSlotsBack) {
  constexpr int kAbsent = 6;
  const int heir = GetParam();
  // The lost group gets the highest epoch.
  Run(kOwnersReplica, bus::FailoverCommand{bus::FailoverKind::kAgreed});
  cluster_.Await("no failover", [&] { return OwnerAt(kAbsent) == kOwnersReplica ? cluster_.Unsettled() : "not yet"; });
  NoteIds();
  for (const int n : {kAbsent, kOwner, kOwnersReplica}) {
    world_.Crash(n);
    cluster_.Pass(n == kAbsent ? 3 * kTimeoutMs : 0);
  }
  cluster_.Pass(2 * kTimeoutMs);
  ForgetOwner(heir);
  Run(heir, first_part_);
  cluster_.Pass(kForgottenMs + kTimeoutMs);
  world_.Restart(kAbsent);
  cluster_.Pass(5 * kTimeoutMs);
  ASSERT_EQ(world_.failure(), "");
  for (const int n : {1, 2, 3, 5, 6}) EXPECT_EQ(OwnerAt(n), heir) << n;
}

INSTANTIATE_TEST_SUITE_P(WithAndWithoutSlots, QuorumAssignment, testing::Values(1, 3));

}  // namespace
}  // namespace skein::sim
