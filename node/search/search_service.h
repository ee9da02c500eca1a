// The search indexes of a node, with their threads and cursors. Any thread may use it, unless a method says otherwise.
#ifndef SKEIN_NODE_SEARCH_SEARCH_SERVICE_H_
#define SKEIN_NODE_SEARCH_SEARCH_SERVICE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "node/config/config.h"
#include "node/search/alterations.h"
#include "node/search/cursors.h"
#include "node/search/graph_keeper.h"
#include "node/search/index_set.h"
#include "node/search/index_updater.h"
#include "node/search/memory_pool.h"
#include "node/search/search_workers.h"
#include "node/shards/shard_indexes.h"
#include "storage/base/mutex.h"

namespace skein::node {

class Loops;
class Routing;
class ShardHost;
class ShardSet;

// For INFO, summed over all indexes.
struct SearchFigures {
  uint64_t indexes = 0, documents = 0, bytes = 0, failures = 0, backlog = 0, vector_backlog = 0;
  uint32_t backfills_running = 0, backfills_paused = 0;
  double backfill_progress = 1;
  uint64_t restored_vectors = 0, graph_saves = 0, failed_graph_saves = 0;
  uint64_t cursors = 0, threads = 0, queries = 0, timeouts = 0;
};

class SearchService final : public ShardIndexes {
 public:
  // Makes a loop run the command of a client again.
  using Resume = std::function<void(uint32_t loop, uint64_t client)>;
  // Begins to store the definition with only its first fields, unless it has changed meanwhile.
  using Retract = std::function<void(const DefinitionPtr& altered, size_t fields)>;

  SearchService(const Loops* loops, const ShardSet* shards, Resume resume);
  // Call it after the loops have stopped, while they and the data still exist.
  void Stop();

  // ---- ShardIndexes
  void Attach(std::span<storage::Shard* const> shards) override;
  void OnDefinitions(const storage::IndexDefinitions& definitions, std::string_view changed, bool loaded) override;
  bool HoldsWrite(const ShardWork& work) override;
  absl::Status CheckAddressSpaceFor(const ShardWork& work) override;

  IndexSetPtr indexes() const;
  const ShardSet& shards() const { return shards_; }
  SearchWorkers& workers() { return workers_; }
  GraphKeeper& graphs() { return graphs_; }
  SearchCursors& cursors() { return cursors_; }
  MemoryPool& memory_pool() { return memory_pool_; }
  // Call it before the node accepts writes.
  void set_retract(Retract retract) { retract_ = std::move(retract); }
  // Call it for a new FT.ALTER, before its result is stored. A primary undoes no other change that does not fit.
  void BeginAlteration(const search::Definition& earlier, const search::Definition& altered);
  // Whether queries would wait for the indexes of data that the node has loaded. A primary that has once had its
  // indexes does not report this, because it is the only node that can serve its clients.
  bool AwaitsIndexes(bool is_replica) const;
  // The ID of the database that has the documents of a storage shard.
  uint32_t DatabaseOf(uint32_t shard) const { return updaters_[shard]->database(); }
  const Resume& resume() const { return resume_; }
  // Whether an index has ever existed, or the workers have been started to coordinate a cluster-wide query.
  bool used() const { return used_.load(std::memory_order_relaxed) || workers_.threads() != 0; }

  // ---- On a loop
  bool HasBackfillWork(uint32_t shard) const { return updaters_[shard]->has_work(); }
  // The caller holds the shard's lock.
  Backfill::Result StepBackfills(ShardHost& host, const Config& config);
  // The caller holds the locks of all storage shards. Pushes the changes of the running transaction or script, and does
  // the backfills of a small database at once.
  void CatchUp(const Config& config);
  // The caller holds the same locks.
  bool HasUnpushedChanges() const;
  // The part of maxmemory that a backfill may still take.
  uint64_t FreeBytes(const Config& config) const;
  // Whether the node evicts keys when it needs memory.
  bool Evicts(const Config& config) const;
  // The home loop calls this periodically, so that the indexes follow if database 0 becomes whole or sharded.
  void ReviewDatabase(uint32_t shard, const Routing& routing);
  // One loop calls this periodically.
  void Tick();

  // ---- Statistics
  SearchFigures Figures();
  void CountQuery() { queries_.fetch_add(1, std::memory_order_relaxed); }
  void CountTimeout() { timeouts_.fetch_add(1, std::memory_order_relaxed); }
  void ResetStats() {
    queries_ = timeouts_ = 0;
    graphs_.ResetStats();
  }

 private:
  bool LoadsDefinitions() const;
  // Visits the indexes that cover each key of the work.
  void ForEachIndexOf(const ShardWork& work, absl::FunctionRef<void(const LiveIndex&)> visit) const;
  uint64_t ReusableBytes() const;
  void LimitQueues(const Config& config);
  IndexUpdater& CurrentUpdater(ShardHost& host);
  // Acts on the backfills that are paused for lack of memory.
  void ResolvePauses(const IndexSet& set, SearchClock::time_point now);

  const Loops& loops_;
  const ShardSet& shards_;
  const Resume resume_;
  Retract retract_;
  MemoryPool memory_pool_;
  SearchCursors cursors_;
  SearchWorkers workers_;
  LiveIndex::Environment environment_;
  GraphKeeper graphs_{&loops_, &workers_};
  Alterations alterations_;
  std::vector<std::unique_ptr<IndexUpdater>> updaters_;  // one for each storage shard; only Attach changes the list
  SearchClock::time_point next_thread_start_;            // belongs to the loop that calls Tick
  SearchClock::time_point next_retraction_;              // the same
  std::vector<uint64_t> postponed_;                      // the same; the IDs of indexes, the smallest index last
  std::atomic<bool> paused_as_primary_{false}, had_indexes_{false};
  std::atomic<bool> used_{false};
  std::atomic<uint64_t> refillable_bytes_{0};  // up to this size, the indexes reuse addresses that they have freed
  std::atomic<uint64_t> queries_{0}, timeouts_{0};
  mutable storage::Mutex mutex_;
  IndexSetPtr indexes_ ABSL_GUARDED_BY(mutex_) = std::make_shared<IndexSet>();
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_SEARCH_SERVICE_H_
