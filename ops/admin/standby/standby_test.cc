#include "gtest/gtest.h"
#include "ops/admin/standby/resume_point.h"
#include "ops/admin/standby/step_queues.h"
#include "storage/shard/standby_steps.h"

namespace skein::admin {
namespace {

using storage::StandbyPositions;

TEST(StepQueuesTest, ASentStepIsRepeatedUnchangedUntilItIsConfirmed) {
  StepQueues queues;
  const auto sent = [&queues] {
    std::string text;
    for (const StepBatch& batch : queues.Batches(Slots().set(), 1000)) {
      for (std::string_view rest = batch.bytes; const auto step = storage::TakeStandbyStep(&rest);) {
        text += std::to_string(step->from) + std::string(step->effects) + std::to_string(step->to) + " ";
      }
    }
    return text;
  };
  queues.Add(9, 1, "a", false, {});
  queues.Add(9, 2, "b", false, {});
  EXPECT_EQ(sent(), "0ab2 ");
  queues.Add(9, 3, "c", false, {});
  EXPECT_FALSE(queues.Confirm(9, 1));
  EXPECT_EQ(sent(), "0ab2 2c3 ");
  EXPECT_TRUE(queues.Confirm(9, 2));
  EXPECT_EQ(sent(), "2c3 ");
  EXPECT_FALSE(queues.Confirm(9, 0));
  EXPECT_TRUE(queues.Confirm(9, 3));
  EXPECT_EQ(queues.bytes(), 0u);
}

TEST(ResumePointTest, ItBeginsAtTheCheckpointThatMostSlotsHaveReached) {
  StandbyPositions positions;
  const auto advance = [&](uint16_t slot, uint64_t id, bool partial = false) {
    positions.Apply(StandbyPositions::PositionNote(slot, {1, id, 0, partial}));
  };
  const auto add_checkpoint = [&](uint64_t number, const char* name, const Slots& slots) {
    positions.Apply(StandbyPositions::CheckpointNote({LinkCheckpoint{number, {}, name, {}}.Text(), slots, {}}, "*"));
  };
  for (uint16_t slot = 0; slot < 4; ++slot) advance(slot, 10);
  add_checkpoint(1, "old", Slots(0b1111));
  add_checkpoint(2, "common", Slots(0b1111));
  advance(1, 12);
  advance(2, 20);
  advance(3, 30, /*partial=*/true);
  add_checkpoint(3, "unfinished", Slots(0b0010));

  ResumePoint point = ResumePoint::Parse(ResumePoint::Of(positions, SlotLayout(true)).Text()).value();
  EXPECT_EQ(point.checkpoint.reigns, "common");
  EXPECT_EQ(storage::SlotSetText(point.unusable), "3-16383");
  EXPECT_FALSE(point.Skips(0, 11));
  EXPECT_TRUE(point.Skips(1, 11));
  EXPECT_TRUE(point.Skips(1, 12));
  EXPECT_FALSE(point.Skips(1, 13));
  EXPECT_EQ(storage::SlotSetText(point.TakeDiverged()), "2");
}

}  // namespace
}  // namespace skein::admin
