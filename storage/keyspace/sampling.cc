// Choosing keys of a database at random.
#include <algorithm>
#include <span>

#include "storage/base/prefetch.h"
#include "storage/keyspace/keyspace.h"

namespace skein::storage {

// The ranks of the chosen keys are evenly spaced, so that one pass over the pages finds them all.
void Database::RandomTables(uint64_t r, std::span<const Table*> tables) const {
  const PageRef* ref = pages_.data();
  uint64_t before = 0;  // keys in the pages before `ref`
  for (size_t i = 0; i < tables.size(); ++i) {
    uint64_t rank = (r % keys_ + i * keys_) / tables.size() - before;
    for (; rank >= ref->keys; ++ref) {
      rank -= ref->keys;
      before += ref->keys;
    }
    // From the nearer end of the page.
    const bool forward = rank < ref->keys / 2;
    const Table* table = ref->page->tables + (forward ? 0 : kPageSlots - 1);
    if (!forward) rank = ref->keys - 1 - rank;
    for (; rank >= table->size(); table += forward ? 1 : -1) rank -= table->size();
    tables[i] = table;
  }
}

void Database::Sample(uint64_t r, size_t count, bool expiring, absl::FunctionRef<void(const Entry&)> fn) const {
  // Entries of one bucket have nothing in common but bits of their hashes.
  constexpr size_t kMostBuckets = 8, kEntriesPerBucket = 5;
  if ((expiring ? expires_.size() : keys_) == 0) return;
  const auto next = [&r] { return (r = r * 6364136223846793005u + 1442695040888963407u) >> 16; };
  size_t shown = 0;
  for (size_t visited = 0; shown < count && (visited < count || shown == 0);) {
    const size_t n = std::clamp<size_t>((count - shown) / kEntriesPerBucket, 1, kMostBuckets);
    const Table* tables[kMostBuckets];
    uint32_t indexes[kMostBuckets];
    expiring ? static_cast<void>(std::fill_n(tables, n, &expires_)) : RandomTables(next(), {tables, n});
    for (size_t i = 0; i < n; ++i) {
      indexes[i] = static_cast<uint32_t>(next() >> 16) % tables[i]->buckets();
      PrefetchToRead(tables[i]->BucketAt(indexes[i]));
    }
    for (size_t i = 0; i < n; ++i) Table::PrefetchEntries(*tables[i]->BucketAt(indexes[i]));
    // From any of them on, or a full sample would leave out the last slots more often than the first.
    const size_t first = next() >> 16;
    for (size_t i = first; i < first + n; ++i) {
      tables[i % n]->ForEachIn(indexes[i % n], [&](Entry* entry) {
        if (shown == count) return;
        ++shown;
        fn(*entry);
      });
    }
    visited += n;
  }
}

const Entry* Database::Random(uint64_t r) const {
  if (keys_ == 0) return nullptr;
  const Table* table;
  RandomTables(r, {&table, 1});
  // A bucket, and in it a place that may be empty: as likely for entries of short chains as of long ones. The few
  // chains with more entries than that have no empty one, so theirs are a little less likely.
  constexpr uint32_t kPlaces = 2 * Bucket::kEntries;
  constexpr int kTries = 128;
  const Entry* any = nullptr;
  for (int i = 0; i < kTries; ++i) {
    r = r * 6364136223846793005u + 1442695040888963407u;
    const auto bucket = static_cast<uint32_t>((r >> 32) % table->buckets());
    uint32_t entries = 0;
    table->ForEachIn(bucket, [&](Entry* entry) {
      ++entries;
      any = entry;
    });
    const uint32_t place = static_cast<uint32_t>(r >> 16) % std::max(kPlaces, entries);
    if (place >= entries) continue;
    uint32_t index = 0;
    table->ForEachIn(bucket, [&](Entry* entry) {
      if (index++ == place) any = entry;
    });
    return any;
  }
  for (uint32_t i = 0; any == nullptr; ++i) table->ForEachIn(i, [&](Entry* entry) { any = entry; });
  return any;
}

}  // namespace skein::storage
