#include "storage/keyspace/prefetcher.h"

#include "storage/base/prefetch.h"
#include "storage/keyspace/keyspace.h"

namespace skein::storage {

void Prefetcher::Add(const Database& database, const Key& key, bool string) {
  // A smaller string has been fetched with its entry.
  constexpr uint64_t kSmallEntry = 64;
  const Table& table = database.SlotTable(key.slot);
  PrefetchToRead(&table);
  lookups_.push_back({&table, key.hash, string && database.entry_bytes_ > database.keys_ * kSmallEntry});
}

inline bool Prefetcher::Search(Lookup* lookup) {
  if (lookup->bucket == nullptr) return false;
  lookup->entry = Table::LikelyEntry(*lookup->bucket, lookup->hash);
  if (lookup->entry == nullptr) {
    lookup->bucket = lookup->bucket->next();
    if (lookup->bucket != nullptr) PrefetchToRead(lookup->bucket);
    return lookup->bucket != nullptr;
  }
  lookup->bucket = nullptr;
  PrefetchToRead(lookup->entry);
  PrefetchToRead(reinterpret_cast<const char*>(lookup->entry) + 40);  // a 48-byte entry often lies on two lines
  return false;
}

void Prefetcher::Run() {
  bool overflows = false, strings = false;
  for (Lookup& lookup : lookups_) {
    lookup.bucket = lookup.table->HeadOf(lookup.hash);
    if (lookup.bucket != nullptr) PrefetchToRead(lookup.bucket);
    strings |= lookup.string;
  }
  for (Lookup& lookup : lookups_) overflows |= Search(&lookup);
  // A chain of more than two buckets is rare.
  if (overflows) {
    for (Lookup& lookup : lookups_) Search(&lookup);
  }
  if (strings) {
    for (const Lookup& lookup : lookups_) {
      if (lookup.string && lookup.entry != nullptr) EntryOps::PrefetchString(lookup.entry);
    }
  }
  lookups_.clear();
}

}  // namespace skein::storage
