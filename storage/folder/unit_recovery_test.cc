// Units in the AOFs of a data set: what is reported as written and durable, and what recovery keeps.
#include "storage/folder/unit_recovery.h"

#include <algorithm>
#include <cerrno>
#include <map>
#include <random>

#include "storage/base/mutex.h"
#include "storage/folder/log_change_testing.h"

namespace skein::storage {
namespace {

class UnitLogsTest : public ChangeTest {
 protected:
  static constexpr uint32_t kLogs = 3;
  using Op = FaultFileSystem::Op;
  using Counts = std::vector<size_t>;  // of data records, by storage shard

  // Appends one record to each log in the bit mask. They are not published.
  void Write(uint32_t mask) {
    std::vector<RecordLog*> logs;
    std::map<uint32_t, size_t>& write = writes_.emplace_back();
    for (uint32_t i = 0; i < kLogs; ++i) {
      logs.push_back(&set().log(i));
      if ((mask >> i & 1) == 0) continue;
      log(i).AppendEffect(0, 5, {"SET", "k", "v"});
      write[i] = ends_[i].size();
    }
    RecordLog::MarkUnit(logs);
    for (const auto& [i, index] : write) ends_[i].push_back(log(i).EndRecord(1));
  }
  void Flush(uint32_t shard) {
    log(shard).Kick();
    AofWriter& writer = set().log(shard).writer();
    ASSERT_TRUE(writer.WaitWritten(log(shard).end(), writer.life()).ok());
  }
  size_t CountUpTo(uint32_t shard, Lsn lsn) const {
    return static_cast<size_t>(std::ranges::upper_bound(ends_[shard], lsn) - ends_[shard].begin());
  }
  // The model: in the order of execution, a write stays if all its records, and all before them, do.
  Counts Expected(FileSystem* fs) {
    Counts stored(kLogs), kept(kLogs);
    for (uint32_t i = 0; i < kLogs; ++i)
      stored[i] = RecoverShard(fs, "/appendonlydir", set().manifest(), i, nullptr)->records;
    const auto stays = [&](const auto& r) { return r.second == kept[r.first] && r.second < stored[r.first]; };
    for (const auto& write : writes_) {
      if (!std::ranges::all_of(write, stays)) continue;
      for (const auto& [i, index] : write) ++kept[i];
    }
    cuts_ += kept != stored ? 1 : 0;
    return kept;
  }
  static Counts Recovered(FileSystem* fs) {
    const OpenedSet opened = OpenSet(TestOptions(fs, kLogs));
    EXPECT_TRUE(opened.status.ok()) << opened.status;
    Counts counts(kLogs);
    for (size_t i = 0; i < opened.sinks.size(); ++i) counts[i] = opened.sinks[i].bodies.size();
    return counts;
  }

  std::vector<std::map<uint32_t, size_t>> writes_;
  std::vector<std::vector<Lsn>> ends_{kLogs};
  int cuts_ = 0;
};

class UnitCrashTest : public UnitLogsTest, public testing::WithParamInterface<std::tuple<AppendFsync, int>> {};

TEST_P(UnitCrashTest, KeepsTheLongestCompleteLogsAndAllThatWasReported) {
  std::mt19937 rng(std::get<1>(GetParam()));
  Open(std::get<0>(GetParam()), kLogs);
  for (int step = 0; step < 20; ++step) {
    SCOPED_TRACE(step);
    for (int i = 0; i < 2; ++i) Write(1 + rng() % 7);
    const uint32_t shard = rng() % kLogs;
    Flush(shard);
    if (rng() % 4 == 0) {
      ASSERT_TRUE(set().Rotate(shard).ok());
    }
    const bool power_loss = rng() % 2 == 0;
    Counts reported(kLogs);
    for (uint32_t i = 0; i < kLogs; ++i) reported[i] = CountUpTo(i, power_loss ? log(i).durable() : log(i).written());
    const auto disk = power_loss ? fs_.AfterPowerLoss(rng()) : fs_.AfterKill();
    const Counts expected = Expected(disk.get());
    for (uint32_t i = 0; i < kLogs; ++i) EXPECT_GE(expected[i], reported[i]);
    EXPECT_EQ(Recovered(disk.get()), expected);
    EXPECT_EQ(Recovered(disk.get()), expected);
  }
  EXPECT_GT(cuts_, 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, UnitCrashTest,
                         testing::Combine(testing::Values(AppendFsync::kAlways, AppendFsync::kEverySec,
                                                          AppendFsync::kNo),
                                          testing::Range(1, 4)));

TEST_F(UnitLogsTest, APowerLossDuringRecoveryChangesNothing) {
  Open(AppendFsync::kNo, kLogs);
  for (const uint32_t mask : {0b001, 0b110, 0b011, 0b001}) Write(mask);
  for (const uint32_t shard : {0, 1}) {
    Flush(shard);
    ASSERT_TRUE(set().Rotate(shard).ok());
  }
  const auto disk = fs_.AfterPowerLoss(0);
  Mutex mutex;
  std::vector<std::unique_ptr<FaultFileSystem>> crashes;
  SetKillPointHook([&](std::string_view) {
    const MutexLock lock(&mutex);
    crashes.push_back(disk->AfterPowerLoss(crashes.size()));
  });
  Recovered(disk.get());
  SetKillPointHook(nullptr);
  for (const auto& crash : crashes) {
    EXPECT_EQ(Recovered(crash.get()), (Counts{1, 0, 0}));
    EXPECT_NE(crash->Tree().find("-shard-0.aof"), std::string::npos);
  }
}

TEST_F(UnitLogsTest, ASyncCoversTheLogsThatItDependsOn) {
  Open(AppendFsync::kNo, kLogs);
  Write(0b110);
  for (size_t i = 0; i < UnitWatermark::kMaxUnits + 5; ++i) Write(0b011);
  for (uint32_t i = 0; i < kLogs; ++i) Flush(i);
  log(0).AskSync(log(0).end());
  ASSERT_TRUE(AwaitDurable(log(0).end()));
  EXPECT_EQ(set().log(2).writer().durable(), log(2).end());
}

TEST_F(UnitLogsTest, ABaseWaitsForTheOtherParts) {
  Open(AppendFsync::kNo, kLogs);
  const Lsn first = *set().Rotate(0);
  Write(0b011);
  Flush(0);
  Flush(1);
  ASSERT_TRUE(set().InstallBase(0, WriteBase(), log(0).end(), first).ok());
  EXPECT_EQ(set().log(1).writer().durable(), log(1).end());
}

TEST_F(UnitLogsTest, LogsThatShareAUnitAreRevivedOnlyTogether) {
  Open(AppendFsync::kNo, kLogs);
  const Lsn before = log(1).end();
  Write(0b011);
  fs_.SetHook([](Op op, const std::string& path) { return op == Op::kSync && path.ends_with(".aof") ? EIO : 0; });
  for (const uint32_t shard : {0, 1}) {
    Flush(shard);
    ASSERT_FALSE(set().WaitDurable(shard, log(shard).end()).ok());
    ASSERT_TRUE(set().NeedsRevival(shard));
  }
  fs_.SetHook(nullptr);
  EXPECT_FALSE(set().Revive({{0, WriteBase(0), log(0).end()}}).ok());
  EXPECT_FALSE(set().Revive({{0, WriteBase(0), log(0).end()}, {1, WriteBase(1), before}}).ok());
  EXPECT_FALSE(Entry(0).base.has_value());
  EXPECT_TRUE(set().Revive({{0, WriteBase(0), log(0).end()}, {1, WriteBase(1), log(1).end()}}).ok());
  for (const uint32_t shard : {0, 1}) EXPECT_TRUE(AwaitDurable(log(shard).end(), shard));
}

TEST_F(UnitLogsTest, AFailedLogStopsThoseThatWaitForIt) {
  Open(AppendFsync::kAlways, kLogs);
  fs_.SetHook([](Op op, const std::string& path) {
    return op == Op::kWrite && path.find("shard-1") != std::string::npos ? ENOSPC : 0;
  });
  Write(0b011);
  Flush(0);
  log(1).Kick();
  EXPECT_TRUE(progress_.Await([&] { return absl::IsFailedPrecondition(log(0).MayWrite()); }));
  EXPECT_TRUE(log(2).MayWrite().ok());
  fs_.SetHook(nullptr);
  EXPECT_TRUE(AwaitDurable(log(0).end()));
  EXPECT_TRUE(log(0).MayWrite().ok());
}

}  // namespace
}  // namespace skein::storage
