// One scan of a storage shard that passes the existing documents to some indexes. The shard's lock guards it.
//
// The scan queues the documents that it captures in the same queues as later changes, and under the same lock, so a
// scanned value never overwrites a newer one.
#ifndef SKEIN_NODE_SEARCH_BACKFILL_H_
#define SKEIN_NODE_SEARCH_BACKFILL_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "node/search/index_set.h"
#include "storage/shard/shard.h"

namespace skein::node {

// Returns the kind of index that can hold this entry, if any.
std::optional<search::KeyType> DocumentTypeOf(const storage::Entry& entry);

class Backfill {
 public:
  enum class Result : uint8_t { kProgress, kAwaitsWorkers, kPaused, kDone };
  struct Room {
    uint64_t free_bytes = UINT64_MAX;  // the part of maxmemory that new indexes may use
    uint64_t index_bytes = 0;          // the memory that all indexes use now
    uint64_t reusable_bytes = 0;       // see HasAddressSpaceToIndex
    size_t queue_bytes = ChangeQueue::kMaxBytes;
  };

  // If `rebuilds` is set, the backfill restores indexes that have fitted in memory before, so it ignores maxmemory.
  Backfill(const storage::Shard* shard, bool rebuilds) : shard_(shard), rebuilds_(rebuilds) {}

  // An index can join until the first step.
  bool Accepts(bool rebuilds) const { return cursor_ == 0 && rebuilds == rebuilds_; }
  void Add(const search::RegisteredIndex& index, LiveIndex& live);
  void Remove(uint64_t id) { targets_.erase(id); }
  // Visits a few keys.
  Result Step(const IndexSet& indexes, const Room& room);

 private:
  Result Visit(size_t keys, const IndexSet& indexes, const Room& room);

  const storage::Shard* shard_;
  bool rebuilds_;
  std::map<uint64_t, DefinitionPtr> targets_;  // by RegisteredIndex::id
  std::shared_ptr<BackfillProgress> progress_ = std::make_shared<BackfillProgress>();
  uint64_t cursor_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_BACKFILL_H_
