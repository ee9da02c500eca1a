// Sanitizers report it if the reader of these tests races with the owner or reads freed memory.
#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "storage/keyspace/defragmenter.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/prefetcher.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/shard.h"
#include "storage/shard/string_effects.h"

namespace skein::storage {
namespace {

class UnlockedPrefetch : public testing::Test {
 protected:
  // Most keys share a slot, so that its table gets directories. The others make pages of tables come and go.
  void Start(size_t count) {
    for (size_t i = 0; i < count; ++i) names_.push_back((i % 64 == 0 ? "" : "{a}") + std::to_string(i));
    keys_ = std::vector<Key>(names_.begin(), names_.end());
    thread_ = std::jthread([this](const std::stop_token& stop) {
      EpochReader reader;
      Prefetcher prefetcher;
      for (size_t next = 0; !stop.stop_requested(); sections_.fetch_add(1, std::memory_order_relaxed)) {
        const EpochReader::Section section(&reader);
        const Database* const database = shard_.keyspace().PeekDatabase(0, section);
        for (int i = 0; i < 64 && database != nullptr; ++i) prefetcher.Add(*database, keys_[next++ % keys_.size()]);
        prefetcher.Run();
      }
    });
  }
  // Until the reader has seen every key. It does not synchronize the threads, which would hide races.
  void AwaitReader() const {
    const size_t goal = sections_.load(std::memory_order_relaxed) + keys_.size() / 64 + 2;
    while (sections_.load(std::memory_order_relaxed) < goal) std::this_thread::yield();
  }
  void Fill(size_t value_size) {
    for (const Key& key : keys_) SetString(shard_.context(), 0, key, std::string(value_size, 'v'), kNoExpiry, "set");
    AwaitReader();
  }
  void Empty() {
    for (const Key& key : keys_) ASSERT_TRUE(shard_.Delete(0, key, "del", /*lazy=*/false));
  }
  // Only a collision of tags may lead the prefetcher to another entry.
  void ExpectGoodHints() {
    const Database& database = shard_.keyspace().db(0);
    size_t found = 0;
    for (const Key& key : keys_) {
      for (const Bucket* b = database.PeekTable(key.slot)->PeekHead(key.hash); b != nullptr; b = b->PeekNext()) {
        const uint64_t word = Table::PeekWord(*b, key.hash);
        if (Bucket::EntryOf(word) != database.Find(key)) continue;
        ++found;
        const size_t size = EntryOps::SizeOf(database.Find(key));
        ASSERT_TRUE(Bucket::SizeHintOf(word) >= size && Bucket::SizeHintOf(word) <= 2 * size) << size;
      }
    }
    EXPECT_GT(found, keys_.size() * 9 / 10);
  }

  Shard shard_{{}, nullptr};
  std::vector<std::string> names_;
  std::vector<Key> keys_;
  std::atomic<size_t> sections_{0};
  std::jthread thread_;
};

TEST_F(UnlockedPrefetch, WhileTablesGrowShrinkMoveAndAreFlushed) {
  Start(2500);
  for (int round = 0; round < 3; ++round) {
    Fill(24);
    ExpectGoodHints();
    Fill(300);
    Defragmenter defragmenter;
    for (bool more = true; more;) {
      Relocator relocator(1000, Relocator::Moves::kAll);
      more = defragmenter.Step(shard_.keyspace(), &relocator);
    }
    ExpectGoodHints();
    Empty();
    Fill(24);
    if (round == 1) SwapDb(shard_.context(), 0, 1);
    EXPECT_EQ(shard_.FlushAll(/*lazy=*/false), keys_.size());
    while (shard_.Housekeep()) {
    }
  }
}

TEST_F(UnlockedPrefetch, WithTwoLevelsOfDirectories) {
  Start(420'000);
  Fill(24);
  ExpectGoodHints();
  Empty();
}

}  // namespace
}  // namespace skein::storage
