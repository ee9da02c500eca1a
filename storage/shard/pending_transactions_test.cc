#include "storage/shard/pending_transactions.h"

#include "gtest/gtest.h"
#include "storage/base/slot.h"

namespace skein::storage {
namespace {

constexpr std::string_view kWritten[] = {"w"}, kRead[] = {"r"};

std::string PrepareAt(std::string_view id, UnixMillis time) {
  return PendingTransactions::PrepareNote({.id = id, .decider = "s", .time = time, .written = kWritten, .read = kRead});
}

TEST(PendingTransactions, ReadersShareAKeyUntilTheLastPartEnds) {
  PendingTransactions table;
  table.Apply(PrepareAt("a-2", 7));
  table.Apply(PendingTransactions::PrepareNote({.id = "b-2", .decider = "s", .time = 9, .read = kRead}));
  EXPECT_EQ(table.KeyLockedSince("w", /*write=*/false), 7);
  EXPECT_EQ(table.KeyLockedSince("r", /*write=*/false), std::nullopt);
  table.Apply(PendingTransactions::RunNote("a-2"));
  EXPECT_FALSE(table.Locks("w"));
  EXPECT_TRUE(table.KeyLockedSince("r", /*write=*/true).has_value());
  EXPECT_TRUE(table.SlotLockedSince(KeySlot("r")).has_value());
  table.Apply(table.EndAllNote());
  EXPECT_TRUE(table.empty());
  EXPECT_FALSE(table.any_locks());
}

TEST(PendingTransactions, APartWithoutKeysLocksAllOfThem) {
  PendingTransactions table;
  table.Apply(PendingTransactions::PrepareNote({.id = "read-0", .decider = "s", .time = 7}));
  EXPECT_EQ(table.KeyLockedSince("any", /*write=*/false), 7);
  EXPECT_EQ(table.SlotLockedSince(1), 7);
  EXPECT_FALSE(table.LocksKeyIn(1) || table.HasPreparedFlush());
  table.Apply(PendingTransactions::PrepareNote({.id = "flush-2", .decider = "s", .time = 9}));
  EXPECT_TRUE(table.HasPreparedFlush());
  table.Apply(table.EndAllNote());
  EXPECT_EQ(table.SlotLockedSince(1), std::nullopt);
}

TEST(PendingTransactions, ABaseFileRestoresPartsAndDecisions) {
  PendingTransactions table, loaded;
  table.Apply(PrepareAt("a-2", 7));
  table.Apply(PendingTransactions::DecideNote({"b-3", "x,y", "1"}));
  loaded.Apply(PrepareAt("earlier-2", 1));
  loaded.Load(table.Encode());
  EXPECT_EQ(loaded.OldestLock(), 7);
  ASSERT_NE(loaded.FindDecision("b-3"), nullptr);
  EXPECT_EQ(loaded.FindDecision("b-3")->participants, "x,y");
  EXPECT_EQ(PendingTransactions::CountParts("b-3"), 3U);
}

TEST(PendingTransactions, ATruncatedOrRepeatedNoteChangesNothing) {
  PendingTransactions table;
  const std::string note = PrepareAt("a-2", 7);
  for (size_t size = 0; size < note.size(); ++size) table.Apply(note.substr(0, size));
  EXPECT_TRUE(table.empty());
  table.Apply(note);
  table.Apply(note);
  table.Apply(PendingTransactions::RunNote("a-2"));
  EXPECT_FALSE(table.any_locks());
}

}  // namespace
}  // namespace skein::storage
