#include "node/shards/slot_claims.h"

#include <gtest/gtest.h>

#include "storage/log/backlog.h"
#include "storage/log/memory_log.h"

namespace skein::node {
namespace {

// A primary with the slots 0 to `last`, and a transfer of the slots 5 to 9 if there is a stage.
SlotClaims ClaimsUpTo(uint16_t last, std::optional<bus::TransferStage> stage = {}, bool migrating = false) {
  bus::Topology topology;
  topology.nodes.resize(2);
  topology.nodes[0].SetIdentity({.id = "1", .shard_id = "a"});
  topology.nodes[1].SetIdentity({.id = "2", .shard_id = "b"});
  topology.nodes[0].slots = {{0, last}};
  if (stage) topology.transfers.push_back({"f", *stage, {{5, 9}}});
  if (migrating) topology.migrating.push_back({3, "2"});
  return SlotClaims(&topology);
}

std::string LoggedMark(const std::optional<SlotClaims>& before, const SlotClaims& now) {
  const SlotClaims::Change change = now.Since(before ? &*before : nullptr);
  return change.logged.none() ? "" : change.mark.owned + "/" + change.mark.open + "/" + change.mark.changes;
}

TEST(SlotClaims, BothSidesNameAHandoverOnce) {
  using enum bus::TransferStage;
  EXPECT_EQ(LoggedMark(ClaimsUpTo(9), ClaimsUpTo(9, kGiven)), "0-4//f=5-9");
  EXPECT_EQ(LoggedMark(ClaimsUpTo(9, kGiven), ClaimsUpTo(4, kLeftOver)), "");
  EXPECT_EQ(LoggedMark(ClaimsUpTo(9), ClaimsUpTo(4, kLeftOver)), "0-4//f=5-9");
  EXPECT_EQ(LoggedMark(ClaimsUpTo(4), ClaimsUpTo(4, kExpected)), "");
  EXPECT_EQ(LoggedMark(ClaimsUpTo(4, kExpected), ClaimsUpTo(9)), "0-9//f=5-9");
  EXPECT_EQ(LoggedMark(ClaimsUpTo(9, kGiven), ClaimsUpTo(9)), "0-9//f=5-9");
}

TEST(SlotClaims, ANewPrimaryRepeatsOnlyRunningHandovers) {
  EXPECT_EQ(LoggedMark({}, ClaimsUpTo(9)), "");
  EXPECT_EQ(LoggedMark({}, ClaimsUpTo(9, bus::TransferStage::kGiven)), "0-4//f=5-9");
  EXPECT_EQ(LoggedMark({}, ClaimsUpTo(9, bus::TransferStage::kTaken)), "0-9//f=5-9");
}

TEST(SlotClaims, OtherChangesAreNoHandovers) {
  EXPECT_EQ(LoggedMark(ClaimsUpTo(4, bus::TransferStage::kLeftOver), ClaimsUpTo(9)), "");
  EXPECT_EQ(LoggedMark(ClaimsUpTo(9, bus::TransferStage::kTaken), ClaimsUpTo(4)), "0-4//=5-9");
  EXPECT_EQ(LoggedMark(ClaimsUpTo(9), ClaimsUpTo(9, {}, true)), "0-9/3-3/b=3-3");
  EXPECT_EQ(LoggedMark(ClaimsUpTo(9, {}, true), ClaimsUpTo(9)), "0-9//=3-3");
}

TEST(SlotClaims, TheRecordIsReadBack) {
  const storage::SlotMark mark = ClaimsUpTo(9, bus::TransferStage::kGiven, true).Since(nullptr).mark;
  storage::MemoryLog log(0, {});
  log.KeepBacklog(1 << 20);
  storage::AppendSlotMark(mark, 1, &log);
  log.Kick();
  iovec record{};
  ASSERT_EQ(log.backlog()->Pin(0)->Peek(&record, 1, log.end()), 1u);
  const std::string_view bytes(static_cast<const char*>(record.iov_base), record.iov_len);
  EXPECT_EQ(storage::ReadSlotMark(bytes.substr(storage::kRecordHeaderSize)), mark);
  EXPECT_EQ(storage::ReadSlotMark("*2\r\n$3\r\nDEL\r\n$15\r\nSELECT:slots///\r\n"), std::nullopt);
}

}  // namespace
}  // namespace skein::node
