// The keys of one database that have a time to live.
//
// The index has one partition for each page of slots, so that lanes rarely meet. A lane uses a partition under its
// latch. The entries there belong to other slots too, so each word names its slot, which the lane claims before it
// reads the entry.
#ifndef SKEIN_STORAGE_KEYSPACE_EXPIRY_INDEX_H_
#define SKEIN_STORAGE_KEYSPACE_EXPIRY_INDEX_H_

#include <atomic>
#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "storage/base/latch.h"
#include "storage/keyspace/expiry_bounds.h"
#include "storage/keyspace/ledger.h"

namespace skein::storage {

// A `local` is the position of a slot among those of the storage shard.
class ExpiryIndex {
 public:
  // `at` is kNoExpiry if the key is not in the index.
  struct Timed {
    Entry* entry;
    UnixMillis at;
  };

  ExpiryIndex(uint32_t shard_index, uint32_t shard_count, size_t pages)
      : shard_index_(shard_index), shard_count_(shard_count), partitions_(pages) {}

  // The entry of `before` is not read, and may have been freed.
  void Update(uint32_t local, uint64_t hash, Timed before, Timed after, TableContext* context);
  // Makes a sweep find an indexed key again once `at` has passed.
  void Schedule(uint32_t local, uint64_t hash, UnixMillis at);
  // See ExpiryBounds::Sweep. Only one thread may sweep at a time. In a lane, the slots of `due` stay claimed.
  ExpiryBounds::Step Sweep(UnixMillis now, uint32_t budget, std::vector<const Entry*>* due);
  // Prefetches, or shows the entries of, the bucket of a page that the random number `r` chooses. A lane claims their
  // slots.
  void PrefetchSample(uint32_t page, uint32_t r);
  void Sample(uint32_t page, uint32_t r, absl::FunctionRef<void(const Entry*)> fn);

  // ---- With exclusive access
  void PrefetchForInsert(uint32_t local, uint64_t hash) const;
  // Relocates the bucket at `*cursor`, which starts at 0, and advances it. Returns false if no bucket was left.
  bool RelocateBucket(uint64_t* cursor, Relocator* relocator);
  // Takes the index apart for about `work` entries and buckets. Returns the work done, which is less at the end.
  size_t FreeSome(size_t work, TableContext* context);

 private:
  struct alignas(64) Partition {
    Table table;
    Latch latch;  // guards the other two members among lanes
    ExpiryBounds bounds{&table};
  };

  bool ClaimSlotOf(uint32_t page, uint64_t word) const;
  bool ClaimChain(uint32_t page, const Bucket* head) const;
  void LowerEarliest(UnixMillis at);

  const uint32_t shard_index_, shard_count_;
  std::vector<Partition> partitions_;
  // No key expires before this time, except in the partitions that a sweep has yet to finish.
  std::atomic<UnixMillis> earliest_{ExpiryBounds::kNever};
  uint32_t unswept_ = 0;  // the number of those partitions
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_EXPIRY_INDEX_H_
