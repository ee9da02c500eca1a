#include "storage/shard/parallel_replay.h"

#include <deque>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/shard_testing.h"

namespace skein::storage {
namespace {

// The parameter says whether tasks run on threads. Otherwise they run in reverse order.
class ParallelReplayTest : public testing::TestWithParam<bool> {
 protected:
  static constexpr size_t kWorkers = 3, kBatch = ParallelReplay::kFewestRecords + 20;

  static void RunInReverse(size_t tasks, absl::FunctionRef<void(size_t, size_t)> run) {
    while (tasks-- > 0) run(tasks, tasks % kWorkers);
  }
  static void RunOnThreads(size_t tasks, absl::FunctionRef<void(size_t, size_t)> run) {
    std::deque<std::jthread> threads;
    for (size_t worker = 0; worker < kWorkers; ++worker) {
      threads.emplace_back([=] {
        for (size_t task = worker; task < tasks; task += kWorkers) run(task, worker);
      });
    }
  }

  void Add(const LoggedEffect& effect, uint32_t db = 0) { log_.AppendEffect(db, kNoSlot, effect); }
  void EndRecord() { log_.EndRecord(++time_); }
  // Each effect stays within a slot, but each record spans slots.
  void AddRandomRecords() {
    for (size_t i = 0; i < kBatch; ++i) {
      const std::string key = std::to_string(random_() % 40), value = std::to_string(time_);
      const uint64_t kind = random_() % 5;
      if (kind == 0) Add({"SET", key, value, "PXAT", std::to_string(time_ + 5)}, i % 2);
      if (kind == 1) Add({"DEL", key}, i % 2);
      if (kind == 2) Add({"HSET", "hash" + key, "field", value});
      if (kind == 3) Add({"SADD", "set" + key, value});
      if (kind == 4) Add({"RENAME", key, "{" + key + "}renamed"});
      Add({"APPEND", "text" + key, value});
      EndRecord();
    }
  }
  // Applies the new records in both ways, and returns how many were applied.
  size_t ApplyAndCompare() {
    std::vector<Shard::RecordRef> records;
    records.reserve(log_.records.size());
    for (const FakeLog::Record& record : log_.records) records.push_back({record.db, record.time, record.body});
    const auto note_in = [](std::string* keys) {
      return [keys](const EffectRow&, const AppliedEffect& effect) { keys->append(effect.key.bytes) += ' '; };
    };
    size_t applied = 0, expected = 0;
    std::string keys, expected_keys;
    EXPECT_EQ(replay_.Apply(records, &applied, note_in(&keys)),
              serial_.ApplyRecords(records, &expected, note_in(&expected_keys)));
    EXPECT_EQ(applied, expected);
    EXPECT_TRUE(keys == expected_keys);
    EXPECT_TRUE(PictureOf(shard_) == PictureOf(serial_));
    EXPECT_EQ(shard_.entry_bytes(), serial_.entry_bytes());
    for (const uint32_t db : {0, 1}) {
      EXPECT_EQ(shard_.KeyCount(db), serial_.KeyCount(db));
      EXPECT_EQ(shard_.ExpiringKeyCount(db), serial_.ExpiringKeyCount(db));
    }
    log_.records.clear();
    return applied;
  }
  void ExpectToApplyInOrder(const LoggedEffect& effect) {
    AddRandomRecords();
    Add(effect);
    EndRecord();
    AddRandomRecords();
    EXPECT_EQ(ApplyAndCompare(), 2 * kBatch + 1);
    const uint64_t in_parallel = replay_.TakeCount();
    EXPECT_GT(in_parallel, kBatch);
    EXPECT_LE(in_parallel, 2 * kBatch);
  }

  FakeLog log_;
  UnixMillis time_ = 1000;
  std::mt19937_64 random_{1};
  Shard shard_{{.databases = 2}, nullptr}, serial_{{.databases = 2}, nullptr};
  ParallelReplay replay_{&shard_, kWorkers, GetParam() ? RunOnThreads : RunInReverse};
};

TEST_P(ParallelReplayTest, EqualsSerialReplay) {
  for (int batch = 0; batch < 2; ++batch) {
    AddRandomRecords();
    EXPECT_EQ(ApplyAndCompare(), kBatch);
    EXPECT_EQ(replay_.TakeCount(), kBatch);
  }
}

TEST_P(ParallelReplayTest, ARenameAcrossPagesKeepsItsPlace) { ExpectToApplyInOrder({"RENAME", "text1", "text2"}); }

TEST_P(ParallelReplayTest, AFormulaAcrossPagesKeepsItsPlace) {
  ExpectToApplyInOrder({"SUNIONSTORE", "set1", "set1", "set2", "set3", "set4"});
}

TEST_P(ParallelReplayTest, AFlushKeepsItsPlace) { ExpectToApplyInOrder({"FLUSHALL"}); }

TEST_P(ParallelReplayTest, NothingIsAppliedFromAMalformedRecordOn) {
  AddRandomRecords();
  AddRandomRecords();
  log_.records[kBatch].body += "*1\r\n";
  EXPECT_EQ(ApplyAndCompare(), kBatch);
  EXPECT_GT(replay_.TakeCount(), 0u);
}

INSTANTIATE_TEST_SUITE_P(OnThreads, ParallelReplayTest, testing::Bool());

}  // namespace
}  // namespace skein::storage
