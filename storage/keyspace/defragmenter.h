// One pass over a keyspace, in bounded steps, that moves its memory out of sparsely used slabs.
//
// It keeps no pointers between steps, so the keyspace may change in any way meanwhile. What it then misses is left to
// the next pass. Thread: the shard's, between commands.
#ifndef SKEIN_STORAGE_KEYSPACE_DEFRAGMENTER_H_
#define SKEIN_STORAGE_KEYSPACE_DEFRAGMENTER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "storage/base/relocator.h"
#include "storage/keyspace/keyspace.h"

namespace skein::storage {

class Defragmenter {
 public:
  // Works until the relocator's budget is spent. False: the pass is complete.
  bool Step(Keyspace& keyspace, Relocator* relocator);

  // Keys of which something has been moved, and the others.
  uint64_t key_hits() const { return key_hits_; }
  uint64_t key_misses() const { return key_misses_; }
  // The memory of the keys that it has visited. It is an estimate for a value that is not finished.
  uint64_t visited_bytes() const { return visited_bytes_; }

 private:
  // A value that takes more than one step.
  struct LargeValue {
    std::string key;
    uint64_t cursor;
    uint64_t unvisited_bytes;
  };

  bool StepInTables(Database& database, Relocator* relocator);
  void StepInLargeValue(Database& database, Relocator* relocator);

  uint32_t db_ = 0;
  Database::Walk walk_;
  uint64_t index_bucket_ = 0;
  std::vector<LargeValue> large_;  // of one bucket at most
  uint64_t key_hits_ = 0, key_misses_ = 0, visited_bytes_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_DEFRAGMENTER_H_
