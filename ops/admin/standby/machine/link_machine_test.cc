// How the link holds back the parts of transactions across shards.
#include "ops/admin/standby/machine/link_machine.h"

#include <optional>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace skein::admin::link {
namespace {

using storage::PendingTransactions;
using namespace std::chrono_literals;

class HoldingLink : public testing::Test {
 protected:
  HoldingLink() { Handle(Opened{}); }

  void Handle(const Event& event) {
    for (const Effect& effect : machine_.Handle(event)) {
      if (const auto* const store = std::get_if<StoreCheckpoint>(&effect)) stored_ = *store;
    }
  }
  void Note(std::string_view shard, std::string_view note) { Handle(Noted{shard, {&note, 1}}); }
  void Write(uint16_t slot, std::string_view transaction = "", const std::string& effects = "x") {
    Handle(Changed{slot, ++last_position_, effects, /*spans_slots=*/false, transaction});
  }
  void Prepare(std::string_view id) { Note("low", PendingTransactions::PrepareNote({.id = id, .decider = "high"})); }
  void Decide(std::string_view id, uint16_t slot) {
    Note("high", PendingTransactions::DecideNote({id, "low", ""}));
    Write(slot, id);
  }
  void RunPart(std::string_view id, uint16_t slot) {
    Note("low", PendingTransactions::RunNote(id));
    Write(slot, id);
  }

  // Lets the standby take all queued steps, and returns their slots.
  std::string Deliver(std::optional<LinkTime> delivered_until = std::nullopt) {
    Handle(Read{now_ += 1s, /*caught_up=*/true, delivered_until});
    const SlotSet sent = machine_.queues().waiting();
    for (const StepBatch& batch : machine_.queues().Batches(sent, SIZE_MAX)) {
      for (const auto& [slot, to] : batch.steps) EXPECT_TRUE(machine_.queues().Confirm(slot, to));
    }
    stored_.reset();
    Handle(Sent{now_, /*drained=*/true});
    if (stored_) Handle(CheckpointStored{"text"});
    return storage::SlotSetText(sent);
  }

  LinkTime now_ = LinkTime() + 1h;
  LinkMachine machine_{{"east", "west", SlotSet().set()}, storage::StandbyPositions(), {}, now_};
  std::optional<StoreCheckpoint> stored_;
  uint64_t last_position_ = 0;
};

TEST_F(HoldingLink, APartWaitsForTheOthersAndDelaysOnlyItsSlot) {
  Decide("t-2", 1);
  Write(1);
  Write(5);
  EXPECT_EQ(Deliver(), "5");
  RunPart("t-2", 3);
  EXPECT_EQ(Deliver(), "1,3");
}

TEST_F(HoldingLink, APartWithoutEffectsCounts) {
  Decide("t-2", 1);
  Note("low", PendingTransactions::RunNote("t-2"));
  EXPECT_EQ(Deliver(), "1");
}

TEST_F(HoldingLink, AWholeTransactionWaitsBehindAnOpenOne) {
  RunPart("whole-2", 3);
  Decide("open-2", 1);
  Decide("whole-2", 1);
  for (const uint16_t slot : {7, 3}) Handle(Changed{slot, 99, "x", /*spans_slots=*/true});
  EXPECT_EQ(Deliver(), "");
  RunPart("open-2", 3);
  EXPECT_EQ(Deliver(), "1,3,7");
}

TEST_F(HoldingLink, OnlyAPartThatIsNotPreparedCanPrecedeTheLink) {
  Prepare("prepared-2");
  Decide("prepared-2", 1);
  RunPart("earlier-2", 3);
  EXPECT_EQ(Deliver(now_), "");
  EXPECT_EQ(Deliver(now_ + 1ms), "3");
  EXPECT_EQ(Deliver(now_), "");
}

TEST_F(HoldingLink, TheLagIncludesHeldChanges) {
  const LinkTime before = now_;
  Deliver(before);
  Prepare("t-2");
  Decide("t-2", 1);
  for (int i = 0; i < 3; ++i) Deliver(now_);
  EXPECT_EQ(machine_.complete(), before);
}

TEST_F(HoldingLink, ACheckpointWaitsForEarlierChangesAndNamesTheSlotsThatHavePassedIt) {
  Decide("first-2", 1);
  Deliver();
  EXPECT_FALSE(stored_);
  Write(5);
  Decide("second-2", 7);
  RunPart("first-2", 3);
  EXPECT_EQ(Deliver(), "1,3,5");
  ASSERT_TRUE(stored_);
  EXPECT_EQ(storage::SlotSetText(stored_->passed), "3,5");
}

TEST_F(HoldingLink, ALostHistoryOrTooMuchDataEndsTheWait) {
  Decide("t-2", 1);
  Write(1, "", std::string(HeldChanges::kMaxBytes, 'x'));
  EXPECT_EQ(Deliver(), "1");
  Decide("u-2", 3);
  Handle(Lost{SlotSet().set(9), /*key_by_key=*/false});
  EXPECT_EQ(Deliver(), "3");
}

}  // namespace
}  // namespace skein::admin::link
