#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "storage/base/database_id.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/eviction.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/shard_testing.h"
#include "storage/shard/slot_export.h"
#include "storage/shard/slot_import.h"
#include "storage/shard/snapshot_testing.h"
#include "storage/shard/string_effects.h"

namespace skein::storage {
namespace {

// The names of the keys hash to all four storage shards.
class WholeDatabaseTest : public testing::Test {
 protected:
  static constexpr uint32_t kId = WholeId(1), kKeys = 200;
  static constexpr uint16_t kSlot = WholeSlot(kId);
  static constexpr UnixMillis kTime = 1'700'000'000'000;

  static ShardOptions OwnerAmong(uint32_t count) { return {.index = kSlot % count, .count = count, .databases = 2}; }
  static std::string Name(uint32_t i) { return std::to_string(i); }
  static std::string Body(std::initializer_list<std::string_view> words) {
    std::string body = "*";
    body.append(std::to_string(words.size())).append("\r\n");
    for (const std::string_view word : words)
      body.append("$").append(std::to_string(word.size())).append("\r\n").append(word).append("\r\n");
    return body;
  }
  void Fill(UnixMillis expire_at = kNoExpiry) {
    shard_.Begin(kTime);
    for (uint32_t i = 0; i < kKeys; ++i) SetString(shard_.context(), kId, Key(Name(i)), Name(i), expire_at, "set");
    shard_.End();
  }
  void Change(uint32_t i) {
    shard_.Begin(kTime);
    RenameKey(shard_.context(), kId, Key(Name(i)), Key(Name(i + kKeys)));
    CopyKey(shard_.context(), kId, Key(Name(i + kKeys)), kId, Key(Name(i + 7)));
    AppendString(shard_.context(), kId, Key(Name(i + 3)), "x");
    shard_.End();
  }
  void ExpectReplay(const FakeLog& log, uint32_t count) {
    Shard replica(OwnerAmong(count), nullptr);
    for (const FakeLog::Record& record : log.records) {
      EXPECT_EQ(record.db, kId);
      EXPECT_EQ(record.slot, kSlot);
      EXPECT_EQ(record.level, kWholeDatabaseLevel);
      ASSERT_EQ(replica.ApplyRecord(record.db, record.time, record.body), absl::OkStatus());
    }
    EXPECT_EQ(ContentsOf(replica), ContentsOf(shard_));
  }

  const std::shared_ptr<const SlotSet> its_slot_ = std::make_shared<SlotSet>(SlotSet().set(kSlot));
  const std::shared_ptr<const SlotSet> other_slots_ = std::make_shared<SlotSet>(~*its_slot_);
  FakeLog log_;
  Shard shard_{OwnerAmong(4), &log_};
};

TEST_F(WholeDatabaseTest, OnlyTheStorageShardOfItsSlotReplaysItsRecords) {
  shard_.context().slot_guard().Confine(kSlot);
  Fill();
  Change(0);
  EXPECT_TRUE(shard_.context().slot_guard().Release());
  EXPECT_EQ(ContentsOf(shard_).size(), kKeys);
  EXPECT_EQ(shard_.KeyCountInSlot(kSlot), kKeys);
  EXPECT_EQ(shard_.KeyCountInSlot(kSlot + 4), 0u);
  EXPECT_EQ(shard_.KeyCount(DatabaseNumber(kId)), 0u);
  ExpectReplay(log_, 4);
  Shard other({.index = (kSlot + 1) % 4, .count = 4, .databases = 2}, nullptr);
  EXPECT_TRUE(absl::IsDataLoss(other.ApplyRecord(kId, kTime, log_.records.front().body)));
}

TEST_F(WholeDatabaseTest, ASnapshotKeepsItsKeysThroughChangesAndAFlush) {
  Fill();
  const ShardContents expected = ContentsOf(shard_);
  const auto sink = std::make_shared<HoldingSink>();
  ASSERT_TRUE(shard_.snapshots().Begin({std::make_shared<SnapshotBudget>(64u << 20, [] {}), sink}).ok());
  Change(0);
  EXPECT_EQ(shard_.NeededLevel(), kWholeDatabaseLevel);
  shard_.Begin(kTime);
  EXPECT_EQ(shard_.FlushAll(/*lazy=*/false), kKeys);
  shard_.End();
  EXPECT_EQ(shard_.NeededLevel(), 0);
  while (sink->ends() == 0) ASSERT_NE(shard_.snapshots().Step(100), SnapshotStep::kNone);
  sink->ReadAll();
  EXPECT_EQ(sink->collected().repeated(), 0u);
  EXPECT_EQ(sink->collected().contents(), expected);
}

TEST_F(WholeDatabaseTest, ItMigratesWithItsSlotWhileItChanges) {
  Fill();
  FakeLog target_log;
  Shard target(OwnerAmong(3), &target_log);
  target.migration().pinned_slots().set_hidden(its_slot_);
  const auto exported = std::make_shared<SlotExport>(*its_slot_, 1u << 30);
  shard_.migration().set_export(exported);
  for (uint32_t i = 0; i < kKeys || !exported->scanned(); ++i) {
    Change(i % kKeys);
    const auto pieces = exported->Take(shard_.keyspace(), shard_.access(), 1);
    ASSERT_EQ(pieces.status(), absl::OkStatus());
    for (const SlotExport::Piece& piece : *pieces) {
      std::string body;
      ASSERT_TRUE(EncodePiece(piece, &body, [] {}).ok());
      SlotImport effects;
      EXPECT_TRUE(absl::IsDataLoss(effects.Read(body, *other_slots_, 1, 2)));
      ASSERT_EQ(effects.Read(body, *its_slot_, 1, 2), absl::OkStatus());
      target.Begin(kTime);
      for (size_t next = 0; next < effects.size();) ASSERT_EQ(effects.ApplyTo(target, &next, 3), absl::OkStatus());
      target.End();
    }
  }
  EXPECT_EQ(ContentsOf(target), ContentsOf(shard_));
  EXPECT_EQ(target.migration().VisibleKeyCount(kId), 0u);
  EXPECT_FALSE(target.RandomKey(kId).has_value());
  ExpectReplay(target_log, 3);
}

TEST_F(WholeDatabaseTest, AnOlderTargetGetsOnlyTheOtherSlots) {
  Fill();
  EXPECT_TRUE(absl::IsFailedPrecondition(SlotExport(*its_slot_, 1000, 1, kFormulaLevel).CheckLevel(shard_.keyspace())));
  SlotExport others(*other_slots_, 1000, 1, kFormulaLevel);
  EXPECT_EQ(others.CheckLevel(shard_.keyspace()), absl::OkStatus());
  const auto pieces = others.Take(shard_.keyspace(), shard_.access(), kKeys);
  EXPECT_TRUE(pieces.ok() && pieces->empty() && others.scanned());
}

TEST_F(WholeDatabaseTest, KeysExpireUnlessItsSlotIsPinned) {
  Fill(kTime + 1);
  UnixMillis now = kTime;
  for (const auto& sealed : {its_slot_, other_slots_}) {
    shard_.migration().pinned_slots().set_sealed(sealed);
    for (uint32_t i = 0; i < kKeys; ++i) {
      shard_.Begin(now += 1000);
      EXPECT_EQ(shard_.Find(kId, Key(Name(0))), nullptr);
      shard_.expiration().ExpireSome(20);
      shard_.End();
    }
    EXPECT_EQ(shard_.KeyCount(kId), sealed == its_slot_ ? kKeys : 0);
  }
  EXPECT_EQ(shard_.NeededLevel(), 0);
  ExpectReplay(log_, 4);
}

TEST_F(WholeDatabaseTest, KeysAreEvictedUnlessItsSlotIsPinned) {
  Fill();
  for (const auto& sealed : {its_slot_, other_slots_}) {
    shard_.migration().pinned_slots().set_sealed(sealed);
    shard_.Begin(kTime);
    EXPECT_EQ(shard_.eviction().EvictSome({.first = EvictionRule::First::kAny}, 1u << 20, 10).keys,
              sealed == its_slot_ ? 0u : 10u);
    shard_.End();
  }
  ExpectReplay(log_, 4);
}

TEST_F(WholeDatabaseTest, NoOtherSlotShowsOrDeletesItsKeys) {
  Fill();
  const Database& database = shard_.keyspace().db(kId);
  shard_.Begin(kTime);
  for (uint16_t slot = 0; slot < kSlots; ++slot) {
    if (slot == kSlot) continue;
    uint64_t found = database.size_in_slot(slot) + database.bytes_in_slot(slot);
    database.ForEachInSlot(slot, kKeys, [&found](const Entry&) { ++found; });
    database.Scan(0, kKeys, slot, [&found](const Entry&) { ++found; });
    ASSERT_EQ(found, 0u) << slot;
    ASSERT_FALSE(DeleteInSlot(shard_.context(), kId, slot, 1));
  }
  shard_.End();
  EXPECT_EQ(database.size(), kKeys);
}

TEST_F(WholeDatabaseTest, NoEffectCrossesToAnotherDatabase) {
  Shard shard(OwnerAmong(1), nullptr);
  for (const uint32_t from : shard.database_ids()) {
    for (const uint32_t to : shard.database_ids()) {
      if (from == to) continue;
      for (const std::string& body : {Body({"MOVE", "a", Name(to)}), Body({"SWAPDB", Name(from), Name(to)}),
                                      Body({"COPY", "a", "a", "DB", Name(to), "REPLACE"})}) {
        EXPECT_EQ(shard.ApplyRecord(from, kTime, body).ok(), !IsWhole(from) && !IsWhole(to)) << from << body;
      }
    }
  }
  EXPECT_TRUE(absl::IsDataLoss(shard.ApplyRecord(WholeId(2), kTime, Body({"DEL", "a"}))));
}

}  // namespace
}  // namespace skein::storage
