// Units on a replica.
#include "storage/follow/unit_assembler.h"

#include <algorithm>
#include <array>
#include <random>

#include "gtest/gtest.h"
#include "storage/log/memory_log.h"

namespace skein::storage {
namespace {

class UnitAssemblerTest : public testing::Test {
 protected:
  static constexpr uint32_t kLogs = 3;

  UnitAssemblerTest() {
    for (uint32_t i = 0; i < kLogs; ++i) {
      logs_[i].BeginReign(0, 1);
      sent_[i] = {i, ReignTag(logs_[i].history().back()), logs_[i].end()};
      units_.Connect(i, "primary");
    }
  }
  // The primary writes to the logs in the bit mask.
  UnitParts Write(uint32_t mask) {
    UnitParts parts;
    std::string body;
    AppendResp({"FLUSHDB"}, &body);
    for (uint32_t i = 0; i < kLogs; ++i) {
      if ((mask >> i & 1) == 0) continue;
      parts.push_back(sent_[i]);
      if (mask != 1u << i) AppendResp({std::string(kUnitEffect) + EncodeUnitPart(sent_[i]), "0"}, &body);
    }
    for (const UnitPart& part : parts) {
      std::string record(kRecordHeaderSize, 0);
      EncodeRecordHeader({.lsn = part.lsn, .body_size = body.size()}, record.data());
      wire_[part.shard] += record + body;
      sent_[part.shard].lsn += record.size() + body.size();
    }
    return parts;
  }
  // Hands over all that the log lacks, unless the flow waits. Returns whether it has been applied.
  bool Deliver(uint32_t shard) {
    const size_t lacking = sent_[shard].lsn - logs_[shard].end();
    if (units_.Poll(shard).done) units_.Hold(shard, wire_[shard].substr(wire_[shard].size() - lacking));
    if (units_.Ready(shard))
      units_.Apply([this](uint32_t i, std::string_view records) { return logs_[i].AppendRecords(records, false); });
    return units_.Poll(shard).done == absl::OkStatus();
  }

  std::array<MemoryLog, kLogs> logs_{MemoryLog(), MemoryLog(), MemoryLog()};
  std::array<UnitPart, kLogs> sent_;
  std::array<std::string, kLogs> wire_;
  UnitAssembler units_{kLogs, [this](uint32_t i) { return &logs_[i]; }};
};

TEST_F(UnitAssemblerTest, NoOrderOfArrivalsAndDisconnectionsDividesAUnit) {
  std::mt19937 rng(1);
  std::vector<UnitParts> written;
  const auto logged = [this](const UnitPart& part) { return part.lsn < logs_[part.shard].end(); };
  for (int step = 0; step < 500; ++step) {
    written.push_back(Write(1 + rng() % 7));
    if (rng() % 5 == 0) units_.Disconnect(rng() % kLogs);
    Deliver(rng() % kLogs);
    for (const UnitParts& parts : written)
      ASSERT_EQ(std::ranges::any_of(parts, logged), std::ranges::all_of(parts, logged)) << step;
  }
  for (uint32_t i = 0; i < kLogs * (kLogs + 1); ++i) Deliver(i % kLogs);
  for (uint32_t i = 0; i < kLogs; ++i) EXPECT_EQ(logs_[i].end(), sent_[i].lsn);
}

TEST_F(UnitAssemblerTest, ASnapshotIsIncompleteUntilTheOtherPartsArrive) {
  const UnitParts parts = Write(0b111);
  logs_[0].Restart(sent_[0].lsn, logs_[0].history());
  logs_[0].set_dependencies({parts[1], parts[2]});
  EXPECT_FALSE(Deliver(1));
  EXPECT_FALSE(units_.CheckComplete(0));
  EXPECT_FALSE(units_.all_complete());
  EXPECT_TRUE(Deliver(2));
  EXPECT_TRUE(units_.CheckComplete(0));
  EXPECT_TRUE(units_.all_complete());
}

TEST_F(UnitAssemblerTest, ATruncatedLogIsIncompleteUntilTheOthersAre) {
  const UnitParts parts = Write(0b011);
  Deliver(0);
  ASSERT_TRUE(Deliver(1));
  logs_[0].Restart(parts[0].lsn, logs_[0].history());
  EXPECT_FALSE(units_.CheckComplete(0));
  units_.Connect(0, "successor");
  logs_[0].BeginReign(1, 1);
  EXPECT_FALSE(units_.CheckComplete(0));
  logs_[1].Restart(parts[1].lsn, logs_[1].history());
  EXPECT_TRUE(units_.CheckComplete(0));
}

TEST_F(UnitAssemblerTest, APartIsSkippedOnlyIfThePrimaryHasLostIt) {
  Write(0b011);
  units_.Disconnect(1);
  logs_[1].BeginReign(1, 1);
  EXPECT_FALSE(Deliver(0)) << "the other log may have diverged";
  units_.Connect(1, "primary");
  EXPECT_TRUE(Deliver(0));
  EXPECT_TRUE(units_.CheckComplete(0));
}

TEST_F(UnitAssemblerTest, APartOfAnUnknownReignIsDoubtful) {
  ++sent_[1].reign;
  Write(0b011);
  EXPECT_FALSE(Deliver(0));
  EXPECT_TRUE(units_.Poll(0).doubtful);
  units_.Disconnect(1);
  EXPECT_FALSE(units_.Poll(0).doubtful);
}

}  // namespace
}  // namespace skein::storage
