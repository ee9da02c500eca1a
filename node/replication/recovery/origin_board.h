// The origin of each storage shard's data, and which flows refuse to replace it. Any thread.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_ORIGIN_BOARD_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_ORIGIN_BOARD_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/topology.h"
#include "node/replication/recovery/data_origin.h"
#include "storage/base/mutex.h"
#include "storage/shard/shard.h"

namespace skein::node {

class OriginBoard {
 public:
  // Keeps `*lacks_copy` up to date; see ShardSet::lacks_copy.
  explicit OriginBoard(std::atomic<bool>* lacks_copy) : lacks_copy_(lacks_copy) {}

  // The node has a new data set, of unknown origin.
  void Reset(uint32_t shards);
  void Set(uint32_t shard, DataOrigin origin);
  // What a standalone node's primary has last said about the source of its data. It applies from the next Set.
  void NoteOffer(ChainSource source);
  void NoteRedisMark(RedisMark mark);
  // This standalone node is about to give up its copy only because it takes an undeclared source for a cache. For the
  // rest of the process, its replicas judge its data as they would after a restart.
  void NoteGuess();
  bool has_guessed() const { return has_guessed_.load(); }
  // On the storage shard's thread. While it is being replaced, its previous keys still count: its files have them.
  void NoteKeys(const storage::Shard& shard);
  // `snapshot_ms`: when the RDB file was saved from which the primary restarted; 0: there was none.
  void SetRefusing(uint32_t shard, bool refusing, storage::UnixMillis snapshot_ms = 0);
  // The primary has refused a partial resynchronization. The two logs have at most the first `shared` bytes in common.
  // Applies until the next Set.
  void SetOutdated(uint32_t shard, storage::Lsn shared);
  // This node has started from an RDB file saved at that time.
  void SetLoadedSnapshot(storage::UnixMillis saved_ms);
  void OnTopology(const bus::Topology& topology);
  // Clears the origins when the operator discards the data, so that a full synchronization may replace it.
  void Forget();
  // This standalone node has been told to follow the named primary. Call before SetSource. Only an operator can accept
  // the loss of this node's data.
  void Repoint(const std::string& primary, bool by_sentinel);
  // This standalone node becomes a primary.
  void NotePromotion();
  // Says whose data this node is meant to hold: the ID of a cluster's shard, or the name of a standalone primary.
  // nullopt means that the node is not a replica.
  void SetSource(std::optional<std::string> source);

  DataOrigin Of(uint32_t shard) const;
  std::vector<DataOrigin> All() const;
  bool has_keys() const { return Sum(&Entry::keys) != 0; }
  // The number of keys without a TTL.
  uint64_t lasting_keys() const { return Sum(&Entry::lasting_keys); }
  bool shard_has_slots() const;
  // Whether any flow refuses a full synchronization.
  bool refusing() const;
  // Whether the refused primary's RDB file may contain every write that this node has received, and later ones.
  bool PrimaryMayBeNewer() const;
  storage::UnixMillis loaded_snapshot_ms() const;
  // Whether the data belongs to a shard other than this node's, or comes from an RDB file of unknown origin.
  bool foreign(uint32_t shard) const;
  // For a replica that has not synchronized with its primary since it started or began to follow it: when the data was
  // last current. Nothing unless the replica may replace the primary with that data.
  std::optional<int64_t> ElectableAsOf(uint32_t shard) const;
  // The position with which a log that ends at `end` competes in an election.
  storage::Lsn RankOf(uint32_t shard, storage::Lsn end) const;

 private:
  struct Entry {
    DataOrigin origin;
    uint64_t keys = 0, lasting_keys = 0;
    bool refusing = false;
    bool deposed = false;  // Sentinel has replaced this primary, so its data is served only if the successor lacks it.
    storage::UnixMillis snapshot_ms = 0;  // see SetRefusing
    std::optional<storage::Lsn> shared;   // see SetOutdated
  };
  uint64_t Sum(uint64_t Entry::*count) const;
  bool Any(bool Entry::*flag) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void UpdateLacksCopy() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::atomic<bool>* const lacks_copy_;
  std::atomic<bool> has_guessed_{false};
  mutable storage::Mutex mutex_;
  std::optional<std::string> source_ ABSL_GUARDED_BY(mutex_);
  ChainSource offer_ ABSL_GUARDED_BY(mutex_);
  std::vector<Entry> entries_ ABSL_GUARDED_BY(mutex_);  // by storage shard
  std::string my_id_ ABSL_GUARDED_BY(mutex_), shard_id_ ABSL_GUARDED_BY(mutex_);
  storage::UnixMillis loaded_snapshot_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  bool shard_has_slots_ ABSL_GUARDED_BY(mutex_) = true, primary_down_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_ORIGIN_BOARD_H_
