// Fetches the memory that several lookups will read, so that their cache misses overlap.
//
// A lookup reads a table, a bucket and an entry, and finds each through the one before. The prefetcher takes all
// lookups through one of these steps before the next. It changes nothing.
//
// One thread, which must keep the databases from changing between Add and Run.
#ifndef SKEIN_STORAGE_KEYSPACE_PREFETCHER_H_
#define SKEIN_STORAGE_KEYSPACE_PREFETCHER_H_

#include <cstdint>
#include <vector>

#include "storage/base/types.h"

namespace skein::storage {

struct Bucket;
class Database;
class Entry;
class Table;

class Prefetcher {
 public:
  // `string`: the bytes of a string or module value are fetched too.
  void Add(const Database& database, const Key& key, bool string = false);
  // Fetches for the keys that have been added, and forgets them.
  void Run();

 private:
  struct Lookup {
    const Table* table;
    uint64_t hash;
    bool string;
    const Bucket* bucket = nullptr;  // to be searched next
    const Entry* entry = nullptr;
  };

  // Searches the lookup's bucket. Returns true if another bucket has to be searched.
  static bool Search(Lookup* lookup);

  std::vector<Lookup> lookups_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_PREFETCHER_H_
