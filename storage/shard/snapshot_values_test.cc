// Snapshots while values of all types change, small and large: each is delivered as it was when the snapshot began.
#include <memory>
#include <random>

#include "gtest/gtest.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/shard.h"
#include "storage/shard/shard_testing.h"
#include "storage/shard/snapshot_testing.h"
#include "tests/crash/power_model.h"

namespace skein::storage {
namespace {

constexpr int kEffects = 4000;

TEST(SnapshotValues, AreThoseOfItsBeginningWhateverChanges) {
  int whole = 0;
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 rng(seed);
    FakeLog log;
    Shard shard({0, 1, 2}, &log);
    ShardModel model(0, 1);
    ShardContents want;
    std::shared_ptr<ThreadSink> sink;
    std::shared_ptr<SnapshotBudget> budget;
    for (int i = 0; i < kEffects || shard.snapshots().running(); ++i) {
      if (shard.MayWrite().ok()) model.RunOne(&shard, &rng);
      if (!shard.snapshots().running() && rng() % 20 == 0) {
        want = ContentsOf(shard);
        sink = std::make_shared<ThreadSink>();
        budget = std::make_shared<SnapshotBudget>(1u << 20, nullptr);
        ASSERT_TRUE(shard.snapshots().Begin({budget, sink}).ok());
      } else if (shard.snapshots().running() && rng() % 4 == 0 && shard.snapshots().Step(1) == SnapshotStep::kDone) {
        const Collected& found = sink->Join();
        EXPECT_EQ(found.repeated(), 0u);
        EXPECT_EQ(found.miscounted(), 0u);
        ASSERT_TRUE(found.contents() == want) << "after " << i << " commands";
        ++whole;
      }
    }
    EXPECT_EQ(ShardModel::Difference(model.StateAfter(model.records()), ShardModel::StateOf(shard)), "");
    while (shard.keyspace().reclaiming_bytes() != 0) shard.Housekeep();
    EXPECT_EQ(shard.snapshots().kept_bytes(), 0u);
  }
  EXPECT_GT(whole, 100);
}

}  // namespace
}  // namespace skein::storage
