// One scan of a storage shard that passes the existing documents to some indexes. The shard's lock guards it.
//
// The scan queues the documents that it captures in the same queues as later changes, and under the same lock, so a
// scanned value never overwrites a newer one.
#ifndef SKEIN_NODE_SEARCH_BACKFILL_H_
#define SKEIN_NODE_SEARCH_BACKFILL_H_

#include <algorithm>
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
    uint64_t free_bytes = UINT64_MAX;    // the part of maxmemory that new indexes may use
    uint64_t limit = 0, used_bytes = 0;  // maxmemory, and what counts towards it
    bool evicts = false;                 // The node makes room by itself.
    bool follows = false;                // The node is a replica.
    uint64_t index_bytes = 0;            // the memory that all indexes use now
    uint64_t reusable_bytes = 0;         // see HasAddressSpaceToIndex
    size_t queue_bytes = ChangeQueue::kMaxBytes;

    // Work in the background leaves most of each queue to writes.
    bool IsBusy(const ChangeCounts& pending) const {
      return pending.changes > ChangeQueue::kMaxChanges / 4 || pending.bytes > queue_bytes / 4;
    }
    // No backfill takes the node further than an eighth beyond maxmemory.
    uint64_t spare_bytes() const { return limit + limit / 8 - std::min(limit + limit / 8, used_bytes); }
    bool IsExhausted() const { return limit != 0 && !evicts && spare_bytes() == 0; }
  };

  // If `rebuilds` is set, the backfill restores indexes that may have fitted in memory before. `db` is the ID of the
  // database with the documents.
  Backfill(const storage::Shard* shard, uint32_t db, bool rebuilds) : shard_(shard), db_(db), rebuilds_(rebuilds) {}

  // An index can join until the first step.
  bool Accepts(bool rebuilds) const { return cursor_ == 0 && rebuilds == rebuilds_; }
  void Add(const search::RegisteredIndex& index, LiveIndex& live);
  void Remove(uint64_t id) { targets_.erase(id); }
  // Call it for each changed document. A paused index must not grow, so the result is then the definition of only its
  // complete fields, or null if it has none. The scan is repeated for the others.
  std::optional<DefinitionPtr> TakesOverChange(uint64_t id);
  // Visits a few keys.
  Result Step(const IndexSet& indexes, const Room& room);

 private:
  Result Visit(size_t keys, const IndexSet& indexes, const Room& room);

  // The memory that the indexes have taken since this backfill began.
  uint64_t GrownBytes(const IndexSet& indexes) const;
  // Whether the indexes may take memory that is not free, because they are expected to fit in the end.
  bool MayExceedFreeMemory(uint64_t growth, const IndexSet& indexes, const Room& room) const;

  struct Target {
    uint64_t initial_bytes;
    DefinitionPtr complete;  // A document that has none of the later fields is already indexed correctly.
  };

  // The room that was left when the backfill last ran.
  struct Pause {
    uint64_t limit = 0;
    int64_t headroom = 0;  // what maxmemory leaves for these indexes in total
    bool evicts = false;
    bool lacks_address_space = false;
  };

  const storage::Shard* shard_;
  uint32_t db_;
  std::optional<uint64_t> initial_free_bytes_;
  bool rebuilds_, repeats_ = false;
  std::map<uint64_t, Target> targets_;  // by RegisteredIndex::id
  std::shared_ptr<BackfillProgress> progress_ = std::make_shared<BackfillProgress>();
  uint64_t cursor_ = 0;
  Pause pause_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_BACKFILL_H_
