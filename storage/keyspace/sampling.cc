// Choosing keys of a database at random.
#include <algorithm>
#include <span>

#include "absl/container/inlined_vector.h"
#include "glog/logging.h"
#include "storage/base/prefetch.h"
#include "storage/keyspace/database.h"

namespace skein::storage {

namespace {

constexpr size_t kMostSampledBuckets = 8;

}  // namespace

// The ranks of the chosen keys are evenly spaced, so that one pass over the pages finds them all.
void Database::RandomPages(uint64_t r, bool expiring, std::span<RankInPage> chosen) const {
  const uint64_t all = expiring ? ledger_.expiring : ledger_.keys;
  const auto count = expiring ? &PageCounts::expiring : &PageCounts::keys;
  uint32_t page = 0;
  uint64_t before = 0;  // keys in the earlier pages
  for (size_t i = 0; i < chosen.size(); ++i) {
    const uint64_t rank = (r % all + i * all) / chosen.size();
    while (rank - before >= ledger_.pages[page].*count) before += ledger_.pages[page++].*count;
    chosen[i] = {page, rank - before};
  }
}

const Table* Database::TableAt(RankInPage place) const {
  const Table* const tables = pages_[place.page]->tables;
  const uint64_t keys = ledger_.pages[place.page].keys;
  // The search starts at the nearer end of the page. In a lane, the tables may have fewer keys than the page has
  // counted.
  const bool forward = place.rank < keys / 2;
  uint64_t rank = forward ? place.rank : keys - 1 - place.rank;
  for (uint32_t i = forward ? 0 : kPageSlots - 1; i < kPageSlots; i += forward ? 1 : -1) {
    const uint64_t size = tables[i].PeekSize();
    if (rank < size)
      return ClaimSlot(SlotOf(place.page * kPageSlots + i)) && tables[i].size() != 0 ? &tables[i] : nullptr;
    rank -= size;
  }
  return nullptr;
}

void Database::SampleBuckets(uint64_t* r, size_t buckets, bool expiring,
                             absl::FunctionRef<void(const Entry*)> fn) const {
  const auto next = [r] { return (*r = *r * 6364136223846793005u + 1442695040888963407u) >> 16; };
  RankInPage places[kMostSampledBuckets];
  const Table* tables[kMostSampledBuckets];
  uint32_t indexes[kMostSampledBuckets];
  RandomPages(next(), expiring, {places, buckets});
  for (size_t i = 0; i < buckets; ++i) {
    indexes[i] = static_cast<uint32_t>(next() >> 16);
    tables[i] = expiring ? nullptr : TableAt(places[i]);
    if (expiring) expires()->PrefetchSample(places[i].page, indexes[i]);
    if (tables[i] != nullptr) PrefetchToRead(tables[i]->BucketAt(indexes[i] %= tables[i]->buckets()));
  }
  // From any of them on, or a full sample would leave out the last slots more often than the first.
  for (size_t left = buckets, i = (next() >> 16) % buckets; left > 0; --left, i = i + 1 == buckets ? 0 : i + 1) {
    if (expiring) expires()->Sample(places[i].page, indexes[i], fn);
    if (tables[i] != nullptr) tables[i]->ForEachIn(indexes[i], fn);
  }
}

void Database::Sample(uint64_t r, size_t count, bool expiring, absl::FunctionRef<void(const Entry&)> fn) const {
  // Entries of one bucket have nothing in common but bits of their hashes.
  constexpr size_t kEntriesPerBucket = 5;
  if ((expiring ? ledger_.expiring : ledger_.keys) == 0) return;
  size_t shown = 0;
  for (size_t visited = 0; shown < count && (visited < count || (shown == 0 && !InLane()));) {
    const size_t buckets = std::clamp<size_t>((count - shown) / kEntriesPerBucket, 1, kMostSampledBuckets);
    const ClaimScope claims;
    absl::InlinedVector<const Entry*, 2 * kMostSampledBuckets * kEntriesPerBucket> found;
    SampleBuckets(&r, buckets, expiring, [&](const Entry* entry) {
      if (shown + found.size() < count) PrefetchToRead(found.emplace_back(entry));
    });
    for (const Entry* entry : found) {
      DCHECK(MayUse(KeySlot(entry->key()))) << "slot lock rule 6: a key is sampled without its slot";
      fn(*entry);
    }
    shown += found.size();
    visited += buckets;
  }
}

const Entry* Database::Random(uint64_t r) const {
  if (size() == 0) return nullptr;
  RankInPage chosen;
  RandomPages(r, /*expiring=*/false, {&chosen, 1});
  const Table* const table = TableAt(chosen);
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
