#include "storage/keyspace/defragmenter.h"

#include <algorithm>

#include "storage/keyspace/entry_ops.h"

namespace skein::storage {

bool Defragmenter::Step(Keyspace& keyspace, Relocator* relocator) {
  // Empty buckets cost nothing of the budget.
  constexpr int kMostBuckets = 1024;
  const Keyspace::Exclusive exclusive(&keyspace);
  for (int i = 0; i < kMostBuckets && !relocator->spent() && IsDatabaseId(db_, keyspace.databases()); ++i) {
    Database& database = keyspace.db(db_);
    if (!large_.empty()) {
      StepInLargeValue(database, relocator);
    } else if (!StepInTables(database, relocator) && !database.RelocateIndexBucket(&index_bucket_, relocator)) {
      db_ = NextDatabase(db_);
      walk_ = {};
      index_bucket_ = 0;
    }
  }
  return IsDatabaseId(db_, keyspace.databases());
}

bool Defragmenter::StepInTables(Database& database, Relocator* relocator) {
  uint64_t hits = relocator->hits();
  return database.RelocateBucket(&walk_, relocator, [&](Entry* entry) {
    if (const uint64_t cursor = EntryOps::RelocateValue(entry, 0, relocator); cursor != 0) {
      large_.push_back({std::string(entry->key()), cursor, entry->memory_usage()});
    } else {
      visited_bytes_ += entry->memory_usage();
    }
    ++(relocator->hits() != hits ? key_hits_ : key_misses_);
    hits = relocator->hits();
  });
}

void Defragmenter::StepInLargeValue(Database& database, Relocator* relocator) {
  constexpr uint64_t kTypicalNodeBytes = 512;
  LargeValue& value = large_.back();
  Entry* const entry = database.Find(value.key);
  const uint64_t before = relocator->hits() + relocator->misses();
  value.cursor = entry == nullptr ? 0 : EntryOps::RelocateValue(entry, value.cursor, relocator);
  const uint64_t estimate = (relocator->hits() + relocator->misses() - before) * kTypicalNodeBytes;
  const uint64_t visited = value.cursor == 0 ? value.unvisited_bytes : std::min(estimate, value.unvisited_bytes);
  value.unvisited_bytes -= visited;
  visited_bytes_ += visited;
  if (value.cursor == 0) large_.pop_back();
}

}  // namespace skein::storage
