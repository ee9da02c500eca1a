#include "storage/keyspace/prefetcher.h"

#include <algorithm>
#include <span>
#include <utility>

#include "storage/keyspace/keyspace.h"

namespace skein::storage {
namespace {

void PrefetchEntry(uint64_t word, Prefetcher::Use use) {
  constexpr size_t kLine = 64, kStart = 256;
  const auto* const entry = reinterpret_cast<const char*>(Bucket::EntryOf(word));
  const size_t bytes = use.whole ? Bucket::SizeHintOf(word) : std::min(Bucket::SizeHintOf(word), kStart);
  for (size_t at = 0; at < bytes; at += kLine) PrefetchTo(use.writes, entry + at);
  PrefetchTo(use.writes, entry + bytes - 1);
}

}  // namespace

void Prefetcher::Add(const Database& database, const Key& key, Use use, Path* path) {
  const Table* const table = database.PeekTable(key.slot);
  if (table == nullptr) return;
  PrefetchToRead(table);
  lookups_[size_] = {table, key.hash, nullptr, path != nullptr ? path : &unused_, use};
  if (++size_ == lookups_.size()) Run();
}

void Prefetcher::Run() {
  std::span<Lookup> open(lookups_.data(), std::exchange(size_, 0));
  for (Lookup& lookup : open) {
    lookup.bucket = lookup.table->PeekHead(lookup.hash);
    if (lookup.bucket == nullptr) continue;
    PrefetchToRead(lookup.bucket);
    lookup.path->table = lookup.table;
    lookup.path->bucket = lookup.bucket;
  }
  // A longer chain is rare.
  constexpr int kBuckets = 2;
  for (int i = 0; i < kBuckets; ++i) {
    size_t left = 0;
    for (const Lookup& lookup : open) {
      if (lookup.bucket == nullptr) continue;
      if (const uint64_t word = Table::PeekWord(*lookup.bucket, lookup.hash); word != 0) {
        PrefetchEntry(word, lookup.use);
        lookup.path->entry = Bucket::EntryOf(word);
      } else if (const Bucket* const next = lookup.bucket->PeekNext()) {
        PrefetchToRead(next);
        open[left++] = {lookup.table, lookup.hash, next, lookup.path, lookup.use};
      } else if (lookup.use.writes) {
        // It will be inserted.
        PrefetchToWrite(lookup.bucket);
        PrefetchToWrite(lookup.table);
      }
    }
    open = open.first(left);
  }
}

}  // namespace skein::storage
