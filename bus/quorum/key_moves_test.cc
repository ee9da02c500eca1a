#include "bus/quorum/key_moves.h"

#include <gtest/gtest.h>

#include <optional>

#include "bus/quorum/quorum_testing.h"
#include "bus/quorum/slot_changes.h"

namespace skein::bus::quorum {
namespace {

using enum Transfer::Stage;
using MovePhase = SlotMove::Phase;

// Slot 5 moves from `source_` to `target_`. Both learn of every decision at once.
class KeyMovesTest : public testing::Test {
 protected:
  static constexpr uint16_t kSlot = 5;
  struct Group {
    Configuration saved;
    SlotChanges changes;
  };

  KeyMovesTest() {
    target_.saved.group = Id(kGroup + 1);
    target_.saved.slots.clear();
    for (Group* group : {&source_, &target_}) Decide(group);
  }
  void Decide(Group* group, std::vector<Transfer> wanted = {}, const SlotSet& released = {}) {
    group->saved = group->saved.Successor();
    group->changes.Want(std::move(wanted));
    group->changes.Propose(released, &group->saved);
    group->changes.OnSaved(group->saved);
    groups_.Learn(Shared(group->saved));
  }
  void Import() { Decide(&target_, {OpenKeyMove(Id(50), kImporting, kSlot, source_.saved.group)}); }
  void Offer() { Decide(&source_, {OpenKeyMove(Id(51), kOffered, kSlot, target_.saved.group)}); }
  void Open() {
    Import();
    Offer();
  }
  void Set(Group* group, Transfer::Stage stage) {
    Transfer transfer = group->saved.transfers.at(0);
    transfer.stage = stage;
    Decide(group, {transfer});
  }
  void Elect(Group* group) {
    group->saved = *Elected(group->saved, group->saved.term + 1);
    groups_.Learn(Shared(group->saved));
  }
  SlotMove Shown(const Group& group) const { return ShowKeyMove(groups_, group.saved, group.saved.transfers.at(0)); }
  static std::optional<Transfer::Stage> StageOf(const Group& group) {
    return group.saved.transfers.empty() ? std::nullopt : std::optional(group.saved.transfers[0].stage);
  }
  static bool Owns(const Group& group) { return ToSet(group.saved.slots)[kSlot]; }

  FakeCluster cluster_;
  Acceptor groups_;
  Group source_{FirstConfiguration(), {&cluster_, &groups_}}, target_{FirstConfiguration(), {&cluster_, &groups_}};
};

TEST_F(KeyMovesTest, TheTargetServesClientsOnlyOnceTheEntriesArePaired) {
  Offer();
  EXPECT_EQ(StageOf(source_), kOffered);
  Import();
  EXPECT_EQ(Shown(target_).phase, MovePhase::kUnpaired);
  EXPECT_EQ(Shown(source_).fence, 0u);
  Decide(&source_);
  EXPECT_EQ(StageOf(source_), kMigrating);
  EXPECT_EQ(Shown(target_).phase, MovePhase::kOpen);
  EXPECT_EQ(Shown(source_).fence, Shown(target_).fence);
  EXPECT_FALSE(Shown(source_).inherited);
}

TEST_F(KeyMovesTest, TheSourceKeepsItsEntryUntilTheTargetHasTaken) {
  Open();
  Decide(&target_);
  EXPECT_FALSE(Owns(target_));
  Set(&source_, kGiven);
  Decide(&source_, {}, SlotSet().set(kSlot));
  EXPECT_EQ(StageOf(source_), kGiven);
  Decide(&target_);
  Decide(&source_, {}, SlotSet().set(kSlot));
  EXPECT_TRUE(Owns(target_) && !Owns(source_));
  EXPECT_TRUE(source_.saved.transfers.empty() && target_.saved.transfers.empty());
}

TEST_F(KeyMovesTest, ANewPrimaryOfTheSourceInheritsDoubtAndGetsAnotherFence) {
  Open();
  const SlotMove before = Shown(source_);
  Elect(&source_);
  EXPECT_TRUE(Shown(source_).inherited);
  EXPECT_NE(Shown(source_).session, before.session);
  EXPECT_EQ(Shown(source_).fence, 0u) << "the target's voters have not accepted the term";
  Decide(&target_);
  EXPECT_EQ(Shown(source_).fence, Shown(target_).fence);
  EXPECT_NE(Shown(target_).fence, before.fence);
}

TEST_F(KeyMovesTest, ANewPrimaryOfTheTargetHasAnotherFenceAndKeepsTheSourcesTerm) {
  Open();
  Acceptor outdated;
  outdated.Learn(Shared(source_.saved));
  Elect(&source_);
  Decide(&target_);
  const uint64_t before = Shown(target_).fence;
  Elect(&target_);
  Configuration next = target_.saved.Successor();
  SlotChanges(&cluster_, &outdated).Propose({}, &next);
  EXPECT_EQ(next.transfers, target_.saved.transfers);
  EXPECT_NE(Shown(target_).fence, before);
}

TEST_F(KeyMovesTest, TheTargetKeepsItsKeysUntilTheSourceHasRecalledThem) {
  Open();
  Set(&target_, kInDoubt);
  EXPECT_EQ(Shown(target_).fence, 0u);
  for (Group* group : {&source_, &target_, &source_, &target_}) Decide(group);
  EXPECT_EQ(StageOf(source_), kRecalling);
  EXPECT_EQ(StageOf(target_), kInDoubt);
  Set(&source_, kAborted);
  Decide(&target_);
  EXPECT_EQ(StageOf(target_), kLeftOver);
  Decide(&source_);
  EXPECT_TRUE(Owns(source_) && source_.saved.transfers.empty());
}

TEST_F(KeyMovesTest, ARecallClosesTheTarget) {
  Open();
  Set(&source_, kRecalling);
  Decide(&target_);
  EXPECT_EQ(Shown(target_).phase, MovePhase::kRecalled);
}

TEST_F(KeyMovesTest, AClosedTargetStillTakesASlotThatWasGiven) {
  Open();
  Set(&source_, kGiven);
  Set(&target_, kInDoubt);
  EXPECT_TRUE(Owns(target_));
}

TEST_F(KeyMovesTest, ForgettingTheTargetEndsTheMigration) {
  Open();
  source_.changes.Revoke(source_.saved, target_.saved.group);
  Decide(&source_);
  EXPECT_TRUE(Owns(source_) && source_.saved.transfers.empty());
}

TEST_F(KeyMovesTest, AnEntryIsDecodedOnlyWithOneSlot) {
  Open();
  proto::GroupConfiguration encoded;
  Encode(source_.saved, &encoded);
  ASSERT_NE(Decode(encoded), nullptr);
  EXPECT_EQ(*Decode(encoded), source_.saved);
  source_.saved.transfers[0].slots = {{5, 6}};
  Encode(source_.saved, &encoded);
  EXPECT_EQ(Decode(encoded), nullptr);
}

}  // namespace
}  // namespace skein::bus::quorum
