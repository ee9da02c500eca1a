#include <jemalloc/jemalloc.h>
#include <malloc.h>

#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/keyspace/defragmenter.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/digest.h"
#include "storage/shard/group_effects.h"
#include "storage/shard/hash_effects.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/list_effects.h"
#include "storage/shard/set_effects.h"
#include "storage/shard/snapshot_fixture.h"
#include "storage/shard/sorted_set_effects.h"
#include "storage/shard/stream_effects.h"
#include "storage/shard/string_effects.h"

// Present when jemalloc is linked.
extern "C" decltype(mallctl) mallctl __attribute__((weak));

namespace skein::storage {
namespace {

// The last three are streams: plain, with a few large groups and producers, and with many small ones.
constexpr int kValueTypes = 8;

void AddStreamState(Shard& shard, uint32_t db, const Key& key, uint32_t number, uint32_t owners) {
  const StreamId id{number + 1u, 0};
  const std::string name = std::to_string(number % owners);
  const GroupRef group{db, key, name};
  GroupCreate(shard.context(), group, {});
  GroupRead(shard.context(), group, std::to_string(number % 2 * number), kNow, {id, 1}, {&id, 1});
  const Delivery released{id, 0, 1};
  if (number % 5 == 0) GroupRelease(shard.context(), group, {&released, 1});
  if (number % 7 == 0) StreamDelete(shard.context(), db, key, {&id, 1});
  shard.keyspace().db(db).Edit(key, [&](Entry* entry) {
    StreamOps::OwnProducers(entry).Record({name, std::to_string(number)}, id);
    return entry;
  });
}

// Adds an element of about `size` bytes to a value of this type. Some keys and fields expire.
void AddElement(Shard& shard, uint32_t db, const std::string& name, int type, uint32_t number, size_t size) {
  const Key key(name);
  const std::string text = std::to_string(number) + std::string(size, 'x');
  const std::string_view words[] = {text, text};
  const ScoredMember member{text, number % 7 * 0.5};
  shard.Begin(kNow);
  if (type == 0) AppendString(shard.context(), db, key, text);
  if (type == 1) ListPush(shard.context(), db, key, ListEnd::kRight, {words, 1});
  if (type == 2) SetAdd(shard.context(), db, key, {words, 1}, "sadd");
  if (type == 3) SortedSetAdd(shard.context(), db, key, {&member, 1}, "zadd");
  if (type == 4) HashSet(shard.context(), db, key, words, "hset");
  if (type == 4 && number % 3 == 0) HashExpire(shard.context(), db, key, kNow + 5000, {words, 1}, "hexpire");
  if (type >= 5) StreamAdd(shard.context(), db, key, {number + 1u, 0}, words);
  if (type >= 6) AddStreamState(shard, db, key, number, type == 6 ? 3 : 301);
  if (name.back() == '1') SetKeyExpiry(shard.context(), db, key, kNow + 1000);
  shard.End();
}

std::string NameOf(int type, uint32_t number) { return std::to_string(type) + ":" + std::to_string(number); }

// Returns how many allocations have moved.
uint64_t RunPass(Shard& shard, Relocator::Moves moves) {
  Defragmenter defragmenter;
  uint64_t hits = 0;
  for (bool more = true; more;) {
    Relocator relocator(16, moves);
    more = defragmenter.Step(shard.keyspace(), &relocator);
    hits += relocator.hits();
  }
  return hits;
}

uint64_t FragmentedBytes() {
  uint64_t epoch = 1;
  size_t active = 0, allocated = 0, size = sizeof(size_t);
  EXPECT_EQ(mallctl("epoch", nullptr, nullptr, &epoch, sizeof(epoch)), 0);
  EXPECT_EQ(mallctl("stats.active", &active, &size, nullptr, 0), 0);
  EXPECT_EQ(mallctl("stats.allocated", &allocated, &size, nullptr, 0), 0);
  return active - allocated;
}

using DefragmentationTest = SnapshotTest;

TEST_F(DefragmentationTest, MovingEverythingBetweenChangesChangesNothing) {
  Shard twin({0, 1, 4}, nullptr);
  std::mt19937 random(1);
  Defragmenter defragmenter;
  int passes = 0;
  for (uint32_t i = 0; i < 20000; ++i) {
    const auto type = static_cast<int>(random() % kValueTypes);
    const uint32_t db = random() % 2, what = random() % 1000;
    const std::string name = NameOf(type, random() % 2 == 0 ? random() % 2 : random() % 200);
    const size_t size = random() % 8 == 0 ? 600 : random() % 100;
    for (Shard* shard : {&shard_, &twin}) {
      AddElement(*shard, db, name, type, i, size);
      shard->Begin(kNow);
      if (what < 20) CopyKey(shard->context(), db, name, db, NameOf(type, 2 + what));
      if (what == 20) shard->Delete(db, name, "del", /*lazy=*/false);
      if (i % 5000 == 0) SwapDb(shard->context(), 0, 1);
      shard->End();
    }
    Relocator relocator(4, Relocator::Moves::kAll);
    if (defragmenter.Step(shard_.keyspace(), &relocator)) continue;
    defragmenter = {};
    ++passes;
  }
  EXPECT_GE(passes, 5);
  EXPECT_EQ(DigestOf(shard_), DigestOf(twin));
  // The indexes must lead to the entries where they are now.
  for (Shard* shard : {&shard_, &twin}) {
    shard->Begin(kNow + 10'000);
    for (int i = 0; i < 100; ++i) shard->expiration().ExpireSome(1000);
    shard->End();
    EXPECT_EQ(shard->ExpiringKeyCount(0) + shard->PartlyExpiringKeyCount(0), 0u);
  }
  EXPECT_EQ(DigestOf(shard_), DigestOf(twin));
}

TEST_F(DefragmentationTest, ALargeValueOfAnyTypeIsMovedWholeInBoundedSteps) {
  for (int type = 0; type < kValueTypes; ++type) {
    Shard shard({0, 1, 1}, nullptr);
    for (uint32_t i = 0; i < 10000; ++i) AddElement(shard, 0, "large", type, i, 100);
    Defragmenter defragmenter;
    uint64_t moved = 0;
    for (bool more = true; more;) {
      Relocator relocator(16, Relocator::Moves::kAll);
      more = defragmenter.Step(shard.keyspace(), &relocator);
      EXPECT_LT(relocator.moved_bytes(), 40'000u) << type;
      moved += relocator.moved_bytes();
    }
    EXPECT_GT(moved, shard.entry_bytes() * 97 / 100) << type;
    EXPECT_EQ(defragmenter.visited_bytes(), shard.entry_bytes()) << type;
    EXPECT_EQ(defragmenter.key_hits(), 1u);
  }
}

TEST_F(DefragmentationTest, NoAllocationOfASmallValueOfAnyTypeStaysBehind) {
  for (int type = 0; type < kValueTypes; ++type) {
    for (const size_t size : {1, 100, 600, 3000}) {
      Shard shard({0, 1, 1}, nullptr);
      for (uint32_t i = 0; i < (type == 0 ? 3 : 40); ++i) {
        AddElement(shard, 0, "small", type, i, size);
        Relocator relocator(UINT64_MAX, Relocator::Moves::kAll);
        Entry* const entry = shard.keyspace().db(0).Find(Key("small"));
        ASSERT_EQ(EntryOps::RelocateValue(entry, 0, &relocator), 0u);
        ASSERT_GE(relocator.moved_bytes() + malloc_usable_size(entry), entry->memory_usage())
            << type << " " << size << " " << i;
      }
    }
  }
}

TEST_F(DefragmentationTest, ASnapshotIsNeitherDisturbedNorMadeToSaveEarly) {
  Fill(0, 3000);
  for (int type = 0; type < kValueTypes; ++type) {
    for (uint32_t i = 0; i < 300; ++i) AddElement(shard_, 0, NameOf(type, i % 2 * i), type, i, 600);
  }
  ASSERT_TRUE(Begin().ok());
  while (shard_.snapshots().Step(500) != SnapshotStep::kDone) {
    const uint64_t saved = shard_.snapshots().saved_keys();
    EXPECT_GT(RunPass(shard_, Relocator::Moves::kAll), 3000u);
    EXPECT_EQ(shard_.snapshots().saved_keys(), saved);
  }
  Check();
}

TEST_F(DefragmentationTest, OnePassEmptiesSparseSlabsAndASecondMovesLittle) {
  if (mallctl == nullptr) GTEST_SKIP() << "needs jemalloc";
  Shard shard({0, 1, 1}, nullptr);
  const uint64_t before = FragmentedBytes();
  for (uint32_t i = 0; i < 200'000; ++i) AddElement(shard, 0, NameOf(0, i), static_cast<int>(i % 5), i, i % 700);
  shard.Begin(kNow);
  for (uint32_t i = 0; i < 200'000; ++i) {
    if (HashKey(std::to_string(i)) % 4 != 0) shard.Delete(0, NameOf(0, i), "del", /*lazy=*/false);
  }
  shard.End();
  ASSERT_GT(FragmentedBytes(), before + shard.used_bytes());
  const uint64_t hits = RunPass(shard, Relocator::Moves::kSparse);
  EXPECT_LT(FragmentedBytes(), before + shard.used_bytes() / 4);
  EXPECT_LT(RunPass(shard, Relocator::Moves::kSparse), hits / 4);
}

TEST_F(DefragmentationTest, HeldWritesWaitButEvictionDoesNot) {
  shard_.set_writes_held(true);
  EXPECT_TRUE(absl::IsUnavailable(shard_.MayWrite()));
  EXPECT_TRUE(shard_.MayEvict().ok());
  shard_.set_writes_held(false);
  EXPECT_TRUE(shard_.MayWrite().ok());
}

}  // namespace
}  // namespace skein::storage
