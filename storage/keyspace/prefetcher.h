// Fetches the memory that several lookups will read, so that their cache misses overlap.
//
// A lookup reads a table, a bucket and an entry, and finds each through the one before. The prefetcher takes all
// lookups through one of these steps before the next. It changes nothing, and reads no entry.
//
// One thread. From Add to Run it either owns the databases and does not change them, or is in an EpochReader::Section.
#ifndef SKEIN_STORAGE_KEYSPACE_PREFETCHER_H_
#define SKEIN_STORAGE_KEYSPACE_PREFETCHER_H_

#include <array>
#include <cstddef>
#include <cstdint>

#include "storage/base/prefetch.h"
#include "storage/base/types.h"

namespace skein::storage {

struct Bucket;
class Database;
class Table;

class Prefetcher {
 public:
  struct Use {
    bool whole;   // of a large entry, more than the start is needed
    bool writes;  // so other cores must give up their copies
  };

  // What a lookup has led to. The addresses may be stale, and must not be read.
  struct Path {
    // A whole batch does not fit into the first-level cache and TLB, so this helps shortly before the real lookup.
    void Prefetch() const {
      PrefetchToRead(table);
      PrefetchToRead(bucket);
      PrefetchToRead(entry);
    }
    // Prefetching a null pointer would cost a page walk.
    const void *table = this, *bucket = this, *entry = this;
  };

  // Run fills in as much of `*path` as it finds.
  void Add(const Database& database, const Key& key, Use use = {}, Path* path = nullptr);
  // Fetches for the keys that have been added, and forgets them.
  void Run();

 private:
  struct Lookup {
    const Table* table;
    uint64_t hash;
    const Bucket* bucket;  // to be searched next
    Path* path;
    Use use;
  };

  std::array<Lookup, 128> lookups_{};
  size_t size_ = 0;
  Path unused_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_PREFETCHER_H_
