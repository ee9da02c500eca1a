// Finds the expired keys in a table of keys with a TTL, without reading most of the others.
//
// For every group of four buckets, every page of groups and the whole table, it keeps a time before which no key there
// expires. Writes only lower these bounds. A sweep reads the groups whose bound has passed, and makes it exact again.
// Eight bytes cover 12 to 24 keys. Thread: the table's.
#ifndef SKEIN_STORAGE_KEYSPACE_EXPIRY_BOUNDS_H_
#define SKEIN_STORAGE_KEYSPACE_EXPIRY_BOUNDS_H_

#include <cstdint>
#include <limits>
#include <vector>

#include "storage/base/types.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/table.h"

namespace skein::storage {

class ExpiryBounds {
 public:
  static constexpr UnixMillis kNever = std::numeric_limits<UnixMillis>::max();

  explicit ExpiryBounds(const Table* table) : table_(*table) {}

  // After each insertion and removal, which may have split or merged a bucket. Memory is counted in `*bytes`.
  void FollowTable(uint64_t* bytes) {
    if (table_.buckets() != buckets_) Resize(bytes);
  }
  // The key with this hash, which is in the table, is to be found once `at` has passed.
  void Schedule(uint64_t hash, UnixMillis at) { Lower(table_.IndexOf(hash) / kGroupBuckets, at); }
  void PrefetchFor(uint64_t hash) const;

  struct Step {
    uint32_t work = 0;     // one for each expired key, and for eight others that were read
    bool more = false;     // keys may be left that had expired when the sweep began
    bool blocked = false;  // the sweep has stopped at entries that it may not read now
  };
  // Continues the sweep for about `budget` work. The caller must remove or schedule each entry that is added to `due`.
  // `may_read` is asked before the entries of a chain are read.
  Step Sweep(UnixMillis now, uint32_t budget, absl::FunctionRef<bool(const Bucket&)> may_read,
             std::vector<const Entry*>* due);
  // No key expires before this time. It is valid between sweeps.
  UnixMillis earliest() const { return earliest_; }

 private:
  static constexpr uint32_t kGroupBuckets = 4, kPageGroups = 256;
  struct Page {
    UnixMillis earliest = kNever;
    std::vector<UnixMillis> groups;
  };

  uint32_t groups() const { return (buckets_ + kGroupBuckets - 1) / kGroupBuckets; }
  UnixMillis& BoundOf(uint32_t group) { return pages_[group / kPageGroups].groups[group % kPageGroups]; }
  void Lower(uint32_t group, UnixMillis at);
  void Resize(uint64_t* bytes);
  void AddGroup(uint64_t* bytes);
  void RemoveGroup(uint64_t* bytes);
  bool MayReadGroup(uint32_t group, absl::FunctionRef<bool(const Bucket&)> may_read) const;
  // Returns the work.
  uint32_t ReadGroup(uint32_t group, UnixMillis now, std::vector<const Entry*>* due);

  const Table& table_;
  std::vector<Page> pages_;
  uint32_t buckets_ = 0;
  // The next group of the sweep. During a sweep, the bounds of the table and of the current page omit what lies ahead.
  uint32_t cursor_ = 0;
  UnixMillis earliest_ = kNever;
  UnixMillis sweep_began_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_EXPIRY_BOUNDS_H_
