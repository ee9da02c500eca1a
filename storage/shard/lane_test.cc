#include "storage/shard/lane.h"

#include <array>
#include <deque>
#include <random>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/reclaimer.h"
#include "storage/log/memory_log.h"
#include "storage/shard/digest.h"
#include "storage/shard/eviction.h"
#include "storage/shard/hash_effects.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/snapshot_testing.h"
#include "storage/shard/string_effects.h"

namespace skein::storage {
namespace {

class LaneTest : public testing::Test {
 protected:
  static constexpr UnixMillis kStart = 1'700'000'000'000, kLater = kStart + 1'000'000;
  static constexpr ShardOptions kOptions{.databases = 2};
  // With this many expiring keys in a page, the expiry index has to read entries to split a bucket.
  static constexpr uint32_t kCrowd = 1600;
  static constexpr uint32_t kTags = 16;

  struct User {
    User(Shard* shard, SlotLocks* locks, uint32_t number) : slots(locks, number), lane(shard, &slots) {}
    HeldSlots slots;
    Lane lane;
  };

  LaneTest() {
    log_.KeepBacklog(1);
    cursor_ = log_.backlog()->Pin(0);
    for (uint32_t i = 0; i < 3; ++i) users_.emplace_back(&shard_, &locks_, i);
    std::set<uint16_t> slots;
    for (int i = 0; tags_.size() < kTags; ++i) {
      const std::string tag = "{" + std::to_string(i) + "}";
      if (KeySlot(tag) < kPageSlots && slots.insert(KeySlot(tag)).second) tags_.push_back(tag);
    }
  }

  // Each tag has a slot of its own in the first page.
  std::string InPage(uint64_t tag, uint64_t number = 0) const { return tags_[tag % kTags] + std::to_string(number); }
  Database& database() { return shard_.keyspace().db(0); }

  void Command(User& user, const std::set<uint16_t>& slots, UnixMillis now, absl::FunctionRef<void(Shard&)> body) {
    for (const uint16_t slot : slots) {
      while (!user.slots.TryLock(slot)) std::this_thread::yield();
    }
    user.lane.Refresh();
    user.lane.view().Begin(now);
    body(user.lane.view());
    if (user.lane.view().End() != 0) {
      const LatchLock lock(&log_latch_);
      user.lane.staged().MoveTo(&log_);
    }
    user.slots.Release();
  }
  void Set(User& user, const Key& key, UnixMillis at = kNoExpiry, std::string_view value = "value", uint32_t db = 0) {
    Command(user, {key.slot}, kStart, [&](Shard& view) { SetString(view.context(), db, key, value, at, "set"); });
  }
  void Delete(User& user, const Key& key, uint32_t db = 0) {
    Command(user, {key.slot}, kStart, [&](Shard& view) { view.Delete(db, key, "del", /*lazy=*/false); });
  }
  Expiration::Slice Sweep(UnixMillis now, uint32_t budget = 100'000) {
    Expiration::Slice slice{};
    Command(users_[0], {}, now, [&](Shard& view) { slice = view.expiration().ExpireSome(budget); });
    return slice;
  }
  void MergeAll(size_t first = 0) {
    for (size_t i = 0; i < users_.size(); ++i) users_[(first + i) % users_.size()].lane.Merge();
    shard_.keyspace().used_databases();  // updates the list, which lanes may only read
  }

  void CopyAndChangeBoth(User& user, const Key& from, const Key& to) {
    Set(user, from, kNoExpiry, std::string(Reclaimer::kLargeValue, 'x'));
    Command(user, {from.slot, to.slot}, kStart, [&](Shard& view) {
      if (view.Find(0, from) != nullptr) CopyKey(view.context(), 0, from, 0, to);
    });
    for (const Key& key : {from, to})
      Command(user, {key.slot}, kStart, [&](Shard& view) { SetRange(view.context(), 0, key, 7, key.bytes); });
  }
  void SetExpiringField(User& user, const Key& key, std::string_view field, UnixMillis at) {
    Command(user, {key.slot}, kStart, [&](Shard& view) {
      HashSet(view.context(), 0, key, std::array{field, field}, "hset");
      HashExpire(view.context(), 0, key, at, std::array{field}, "hexpire");
    });
  }
  void RunRandomCommands(User& user, uint64_t seed) {
    std::mt19937_64 random(seed);
    for (int i = 0; i < 400; ++i) {
      const uint64_t kind = random() % 16, n = random() % (uint64_t{4} * kCrowd);
      const std::string few = std::to_string(n % 20);
      if (i % 100 == 50) {
        CopyAndChangeBoth(user, "large" + std::to_string(n % 3), "large" + std::to_string((n + 1) % 3));
      } else if (kind < 8) {
        Set(user, InPage(n, n), kind == 0 ? kStart + 1 : kLater - i, std::string(random() % 80, 'v'));
      } else if (kind == 8) {
        Delete(user, InPage(n, n));
      } else if (kind < 12) {  // These create and empty pages.
        random() % 2 == 0 ? Set(user, few, kNoExpiry, "value", 1) : Delete(user, few, 1);
      } else if (kind < 14) {
        SetExpiringField(user, "hash" + few, std::to_string(i), kLater - i);
      } else if (kind == 14) {
        const EvictionRule rule{.first = EvictionRule::First::kLeastRecent, .only_expiring = n % 2 == 0};
        Command(user, {}, kStart, [&](Shard& view) { view.eviction().EvictSome(rule, UINT64_MAX, 1); });
      } else if (&user == &users_[0]) {
        Sweep(kStart + 2, 20);
      }
    }
  }

  // Returns the bytes of the entries.
  static uint64_t Recount(const Database& db) {
    uint64_t keys = 0, expiring = 0, hashes = 0, bytes = 0, expiry_sum = 0;
    for (uint16_t first = 0; first < kSlots; first += kPageSlots) {
      if (db.PeekTable(first) == nullptr) continue;
      const uint64_t keys_before = keys;
      for (uint16_t slot = first; slot < first + kPageSlots; ++slot) {
        const uint64_t bytes_before = bytes;
        db.ForEachInSlot(slot, SIZE_MAX, [&](const Entry& entry) {
          ++keys;
          expiring += entry.has_expiry();
          expiry_sum += entry.has_expiry() ? entry.expire_at() : 0;
          hashes += entry.type() == ValueType::kHash;
          bytes += entry.memory_usage();
        });
        EXPECT_EQ(db.bytes_in_slot(slot), bytes - bytes_before);
        EXPECT_EQ(db.NextSlotWithKeys(slot) == slot, bytes != bytes_before);
      }
      EXPECT_GT(keys, keys_before) << "an empty page was kept";
    }
    EXPECT_EQ(db.size(), keys);
    EXPECT_EQ(db.expiring(), expiring);
    EXPECT_EQ(db.partly_expiring_hashes(), hashes);
    EXPECT_EQ(static_cast<uint64_t>(db.mean_expiry()), expiring == 0 ? 0 : expiry_sum / expiring);
    return bytes;
  }
  void ExpectExactCounts() { EXPECT_EQ(shard_.entry_bytes(), Recount(database()) + Recount(shard_.keyspace().db(1))); }
  void ExpectLogToReplay() {
    std::string bytes;
    for (iovec piece{}; cursor_->lag() != 0; cursor_->Skip(piece.iov_len)) {
      cursor_->Peek(&piece, 1, cursor_->lag());
      bytes.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
    }
    std::vector<RecordView> records;
    ASSERT_TRUE(TakeRecords(bytes, 0, &records, nullptr).ok());
    Shard copy(kOptions, nullptr);
    for (const RecordView& record : records)
      ASSERT_TRUE(copy.ApplyRecord(record.header.db, record.header.time, record.body()).ok());
    EXPECT_EQ(DigestOf(copy).Hex(), DigestOf(shard_).Hex());
  }

  MemoryLog log_;
  std::unique_ptr<Backlog::Cursor> cursor_;
  Latch log_latch_;
  Shard shard_{kOptions, &log_};
  SlotLocks locks_;
  std::deque<User> users_;
  std::vector<std::string> tags_;
};

TEST_F(LaneTest, ThreadsLeaveExactCountsAReplayableLogAndAnUnchangedSnapshot) {
  for (uint32_t i = 0; i < kCrowd; ++i) Set(users_[0], InPage(i, i), kLater);
  CopyAndChangeBoth(users_[0], "large0", "large1");
  MergeAll();
  const ShardContents at_start = ContentsOf(shard_);
  const auto sink = std::make_shared<HoldingSink>();
  ASSERT_TRUE(shard_.snapshots().Begin({std::make_shared<SnapshotBudget>(64 << 20, [] {}), sink}).ok());
  for (uint64_t round = 0, seed = 0; round < 3; ++round) {
    SetLockPauses(100);
    std::deque<std::jthread> threads;
    for (User& user : users_) threads.emplace_back([this, &user, own = ++seed] { RunRandomCommands(user, own); });
    threads.clear();
    SetLockPauses(0);
    MergeAll(round);
    ExpectExactCounts();
    shard_.snapshots().Step(1);
  }
  for (; shard_.snapshots().running(); sink->ReadAll()) shard_.snapshots().Step(100);
  sink->ReadAll();
  EXPECT_TRUE(sink->collected().contents() == at_start);
  EXPECT_EQ(sink->collected().repeated(), 0u);
  EXPECT_GT(shard_.eviction().evicted_keys(), 0u);
  ExpectLogToReplay();

  for (int i = 0; i < 2; ++i) Sweep(kLater + 1);  // The first may only finish an earlier sweep.
  MergeAll();
  EXPECT_EQ(database().expiring(), 0u);
  for (const auto& [place, value] : ContentsOf(shard_)) Delete(users_[1], place.second, place.first);
  MergeAll();
  for (const uint32_t db : {0, 1}) EXPECT_EQ(shard_.keyspace().db(db).bytes(), 0u);
}

TEST_F(LaneTest, APageThatOneLaneEmptiesAndAnotherRefillsSurvivesEitherMergeOrder) {
  for (const size_t first : {0, 1}) {
    for (const std::string& refill : {InPage(0), InPage(1)}) {
      Set(users_[0], InPage(0));
      MergeAll();
      Delete(users_[0], InPage(0));
      Set(users_[1], refill);
      MergeAll(first);
      ASSERT_NE(database().Find(refill), nullptr);
      ExpectExactCounts();
      Delete(users_[0], refill);
      MergeAll();
      EXPECT_EQ(database().PeekTable(0), nullptr);
    }
  }
}

TEST_F(LaneTest, ASweepIsBlockedByAHeldSlotAndFindsTheKeyLater) {
  Set(users_[0], "key", kLater);
  MergeAll();
  ASSERT_TRUE(users_[1].slots.TryLock(KeySlot("key")));
  const Expiration::Slice slice = Sweep(kLater + 1);
  EXPECT_TRUE(slice.blocked && slice.more_due);
  EXPECT_EQ(slice.expired, 0u);
  users_[1].slots.Release();
  EXPECT_FALSE(Sweep(kLater + 1).blocked);
  MergeAll();
  EXPECT_EQ(shard_.expiration().stats().keys, 1u);
  EXPECT_EQ(database().size(), 0u);
}

TEST_F(LaneTest, APostponedSplitOfTheExpiryIndexLosesNoKey) {
  const auto moves_for = [&](uint32_t tag, uint32_t keys) {
    const uint64_t before = database().index_context().moves;
    for (uint32_t i = 0; i < keys; ++i) Set(users_[0], InPage(tag, i), kLater);
    MergeAll();
    return database().index_context().moves - before;
  };
  moves_for(0, kCrowd);
  ASSERT_TRUE(users_[1].slots.TryLock(KeySlot(InPage(0))));
  const uint64_t while_held = moves_for(1, 400);
  users_[1].slots.Release();
  EXPECT_GT(moves_for(2, 40), while_held);
  EXPECT_EQ(Sweep(kLater + 1).expired, kCrowd + 440);
  MergeAll();
  EXPECT_EQ(database().bytes(), 0u);
}

TEST_F(LaneTest, SamplingSkipsHeldSlots) {
  for (uint32_t i = 0; i < 100; ++i) Set(users_[0], InPage(i % 2, i), kLater);
  MergeAll();
  ASSERT_TRUE(users_[1].slots.TryLock(KeySlot(InPage(0))));
  std::mt19937_64 random(1);
  for (const bool expiring : {false, true}) {
    std::set<uint16_t> seen;
    const auto note = [&](const Entry& entry) { seen.insert(KeySlot(entry.key())); };
    for (int i = 0; i < 30; ++i)
      Command(users_[0], {}, kStart, [&](Shard&) { database().Sample(random(), 10, expiring, note); });
    EXPECT_EQ(seen, std::set{KeySlot(InPage(1))});
  }
}

TEST_F(LaneTest, NewKeysAreReportedWhileTheCountOfTheLaneIsNegative) {
  struct Observer : MutationObserver {
    void OnChange(const Change&) override {}
    void OnKeyEvent(uint32_t, std::string_view key, std::string_view event) override {
      if (event == "new") keys += key;
    }
    std::string keys;
  } observer;
  shard_.notifier().set_reports_new_keys(true);
  for (const char* key : {"a", "b"}) Set(users_[0], key);
  MergeAll();
  users_[1].lane.view().notifier().AddObserver(&observer);
  for (const char* key : {"a", "b"}) Delete(users_[1], key);
  for (const char* key : {"c", "c", "d", "e"}) Set(users_[1], key);
  MergeAll();
  EXPECT_EQ(observer.keys, "cde");
}

}  // namespace
}  // namespace skein::storage
