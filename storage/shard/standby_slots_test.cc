#include "storage/shard/standby_slots.h"

#include "gtest/gtest.h"
#include "storage/base/resp_array.h"
#include "storage/shard/digest.h"
#include "storage/shard/shard.h"
#include "storage/shard/shard_testing.h"

namespace skein::storage {
namespace {

class StandbySlotsTest : public testing::Test {
 protected:
  static constexpr uint16_t kOfA = 15495, kOfB = 3300;

  void Apply(uint16_t slot, uint64_t from, uint64_t to, const std::vector<std::string_view>& effect) {
    std::string body;
    AppendResp(effect, &body);
    shard_.Begin(1);
    EXPECT_TRUE(slots_.Apply({slot, /*partial=*/false, from, to, body}).ok());
    shard_.End();
  }
  void AddCheckpoint(std::string_view text, std::string_view kept) {
    shard_.Begin(1);
    slots_.AddCheckpoint(SlotSet().set(), text, StandbyPositions::CheckpointName(kept));
    shard_.End();
  }

  FakeLog log_;
  Shard shard_{{}, &log_}, copy_{{}, nullptr};
  StandbySlots slots_{&shard_, /*generation=*/7, /*sharded=*/true};
};

TEST_F(StandbySlotsTest, APositionIsInTheRecordOfItsEffects) {
  Apply(kOfB, 0, 5, {"RPUSH", "b", "x"});
  Apply(kOfB, 0, 5, {"RPUSH", "b", "x"});
  ASSERT_EQ(log_.records.size(), 1u);
  ASSERT_TRUE(copy_.ApplyRecord(0, 1, log_.records[0].body).ok());
  EXPECT_EQ(copy_.standby_positions().at(kOfB), (SlotPosition{7, 5, 1, false}));
  EXPECT_TRUE(DigestOf(copy_) == DigestOf(shard_));
}

TEST_F(StandbySlotsTest, AFlushStaysWithinItsSlot) {
  Apply(kOfA, 0, 1, {"SET", "a", "x"});
  Apply(kOfB, 0, 1, {"SET", "b", "x"});
  Apply(kOfB, 1, 2, {"FLUSHALL"});
  EXPECT_EQ(shard_.KeyCountInSlot(kOfA), 1u);
  EXPECT_EQ(shard_.KeyCountInSlot(kOfB), 0u);
}

TEST_F(StandbySlotsTest, APositionIsVoidInAnotherGenerationOrWithoutItsKeys) {
  Apply(kOfB, 0, 5, {"SET", "b", "x"});
  EXPECT_EQ(slots_.PositionOf(kOfB).id, 5u);
  EXPECT_EQ(StandbySlots(&shard_, 8, true).PositionOf(kOfB).id, 0u);
  shard_.Begin(1);
  shard_.FlushAll(/*lazy=*/false);
  shard_.End();
  EXPECT_EQ(slots_.PositionOf(kOfB).id, 0u);
}

TEST_F(StandbySlotsTest, KeptCheckpointsSurviveEncoding) {
  Apply(kOfA, 0, 1, {"SET", "a", "x"});
  Apply(kOfB, 0, 1, {"SET", "b", "x"});
  AddCheckpoint("first", "");
  AddCheckpoint("with/slash", "first");
  Apply(kOfB, 1, 2, {"SET", "b", "y"});
  AddCheckpoint("third", "with/slash");
  StandbyPositions loaded;
  loaded.Load(shard_.standby_positions().Encode());
  ASSERT_EQ(loaded.checkpoints().size(), 2u);
  EXPECT_EQ(loaded.checkpoints()[0].text, "with/slash");
  EXPECT_EQ(SlotSetText(loaded.checkpoints()[0].reached), "3300,15495");
  EXPECT_EQ(SlotSetText(loaded.checkpoints()[0].passed), "3300");
  EXPECT_TRUE(loaded.checkpoints()[1].passed.none());
}

TEST(StandbyPositionsTest, AnUnreadableNoteEmptiesTheTable) {
  for (const char* const note : {"later/1", "at/16384/1/1/0/0", "at/1/1", "drop/5-4", "checkpoint/x///text"}) {
    StandbyPositions positions;
    positions.Apply("at/1/1/1/0/0");
    ASSERT_FALSE(positions.empty());
    positions.Apply(note);
    EXPECT_TRUE(positions.empty()) << note;
  }
}

}  // namespace
}  // namespace skein::storage
