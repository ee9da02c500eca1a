#include "bus/quorum/slot_changes.h"

#include <gtest/gtest.h>

#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

using Stage = Transfer::Stage;

// Slots 0 to 9 move from `source_` to `target_`. Both learn of every decision at once.
class SlotChangesTest : public testing::Test {
 protected:
  struct Group {
    Configuration saved;
    SlotChanges changes;
  };

  SlotChangesTest() {
    target_.saved.group = Id(kGroup + 1);
    target_.saved.slots.clear();
    for (Group* group : {&source_, &target_}) Decide(group);
    EXPECT_TRUE(Expect().starts_with("TRYAGAIN"));
    Decide(&target_);
    EXPECT_EQ(Expect(), "");
  }
  Transfer With(const Group& peer) const { return {Id(50), Stage::kExpected, peer.saved.group, {{0, 9}}, 0, {}}; }
  std::string Expect() { return target_.changes.Expect(target_.saved, With(source_)); }
  std::string Give() { return source_.changes.Give(source_.saved, With(target_)); }
  void Decide(Group* group, const SlotSet& released = {}) {
    group->saved = group->saved.Successor();
    group->changes.Propose(released, &group->saved);
    group->changes.OnSaved(group->saved);
    groups_.Learn(Shared(group->saved));
  }
  static std::optional<Stage> StageOf(const Group& group) {
    const Transfer* const transfer = group.saved.FindTransfer(Id(50));
    return transfer == nullptr ? std::nullopt : std::optional(transfer->stage);
  }
  // The target has neither the slots nor the transfer in a later generation.
  void StartGeneration(uint32_t takeovers) {
    target_.saved.version.generation = ++target_.saved.epoch;
    target_.saved.slots.clear();
    target_.saved.transfers.clear();
    target_.saved.takeovers = takeovers;
    groups_.Learn(Shared(target_.saved));
  }

  FakeCluster cluster_;
  Acceptor groups_;
  Group source_{FirstConfiguration(), {&cluster_, &groups_}}, target_{FirstConfiguration(), {&cluster_, &groups_}};
};

TEST_F(SlotChangesTest, TheSourceDeletesOnlyAfterTheTargetHasTaken) {
  ASSERT_EQ(Give(), "");
  EXPECT_EQ(source_.changes.Effective(source_.saved).size(), 1u) << "the slots close before the decision";
  Decide(&target_);
  EXPECT_TRUE(target_.saved.slots.empty());
  Decide(&source_);
  Decide(&source_, ToSet({{0, 9}}));
  EXPECT_EQ(StageOf(source_), Stage::kGiven);
  Decide(&target_);
  EXPECT_EQ(target_.saved.slots, (std::vector<SlotRange>{{0, 9}}));
  EXPECT_GT(target_.saved.epoch, source_.saved.epoch);
  Decide(&source_, ToSet({{0, 9}}));
  EXPECT_EQ(StageOf(source_), Stage::kLeftOver);
  EXPECT_EQ(source_.saved.slots, (std::vector<SlotRange>{{10, 99}}));
  source_.changes.Swept(source_.saved, Id(50));
  Decide(&source_);
  EXPECT_EQ(StageOf(source_), std::nullopt);
}

TEST_F(SlotChangesTest, TheTargetDiscardsOnlyAfterTheSourceHasAborted) {
  target_.changes.Abandon(Id(50));
  for (int i = 0; i < 2; ++i) Decide(&target_);
  EXPECT_EQ(StageOf(target_), Stage::kInDoubt);
  EXPECT_TRUE(Give().starts_with("ERR"));
  Decide(&source_);
  EXPECT_EQ(StageOf(source_), Stage::kAborted);
  Decide(&target_);
  EXPECT_EQ(StageOf(target_), Stage::kLeftOver);
  Decide(&source_);
  EXPECT_EQ(StageOf(source_), std::nullopt);
}

TEST_F(SlotChangesTest, ATargetInDoubtTakesWhatWasGiven) {
  ASSERT_EQ(Give(), "");
  target_.changes.Abandon(Id(50));
  Decide(&target_);
  Decide(&source_);
  Decide(&target_);
  EXPECT_FALSE(target_.saved.slots.empty());
}

TEST_F(SlotChangesTest, AnImportThatEndsWhileItIsProposedStillBlocksItsSlots) {
  const auto expect = [&](int id) {
    return target_.changes.Expect(target_.saved, {Id(id), Stage::kExpected, source_.saved.group, {{20, 29}}, 0, {}});
  };
  expect(51);
  Configuration proposed = target_.saved.Successor();
  target_.changes.Propose({}, &proposed);
  target_.changes.Abandon(Id(51));
  expect(52);
  target_.changes.OnSaved(target_.saved = proposed);
  Decide(&target_);
  EXPECT_EQ(target_.saved.FindTransfer(Id(51))->stage, Stage::kInDoubt);
  EXPECT_EQ(target_.saved.FindTransfer(Id(52)), nullptr);
}

TEST_F(SlotChangesTest, TheSourceResumesIfATakeoverHasLostTheTransfer) {
  ASSERT_EQ(Give(), "");
  Decide(&source_);
  StartGeneration(/*takeovers=*/1);
  Decide(&source_);
  EXPECT_EQ(StageOf(source_), std::nullopt);
}

// It has passed the slots on, ended, and been founded again. The source has not heard of their present owner.
TEST_F(SlotChangesTest, TheSourceDoesNotResumeIfTheTargetWasFoundedAgain) {
  ASSERT_EQ(Give(), "");
  Decide(&source_);
  Decide(&target_);
  StartGeneration(/*takeovers=*/0);
  Decide(&source_);
  EXPECT_EQ(StageOf(source_), Stage::kGiven);
}

TEST_F(SlotChangesTest, AnAssignmentRaisesOnlyAnEpochThatIsNotTheHighest) {
  for (const auto& [before, after] : {std::pair<uint64_t, uint64_t>{0, 2}, {1, 1}}) {
    Configuration configuration;
    configuration.epoch = before;
    MarkAssigned(cluster_, &configuration);
    EXPECT_EQ(configuration.epoch, after);
    EXPECT_EQ(configuration.assigned_unix_ms, cluster_.now);
  }
}

}  // namespace
}  // namespace skein::bus::quorum
