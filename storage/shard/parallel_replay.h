// Applies a batch of records on several threads. The caller has exclusive access to the shard, so readers see none or
// all of the batch, and effects on different slots may be applied in any order.
//
// The threads first parse consecutive chunks of the records, and then each apply the effects of some pages of slots. A
// chunk with an effect that spans pages, or with a malformed record, is applied by the caller alone, in its place.
#ifndef SKEIN_STORAGE_SHARD_PARALLEL_REPLAY_H_
#define SKEIN_STORAGE_SHARD_PARALLEL_REPLAY_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/prefetcher.h"
#include "storage/shard/lane.h"
#include "storage/shard/parsed_effects.h"

namespace skein::storage {

class ParallelReplay {
 public:
  // Calls `run` once for each task, and returns when all calls have. Calls that overlap have different workers, and the
  // caller is worker 0.
  using ParallelFor = std::function<void(size_t tasks, absl::FunctionRef<void(size_t task, size_t worker)> run)>;

  // Fewer records do not repay waking other threads.
  static constexpr size_t kFewestRecords = 512;

  ParallelReplay(Shard* shard, size_t workers, ParallelFor parallel_for)
      : shard_(*shard), parallel_for_(std::move(parallel_for)), workers_(workers) {}

  // Like Shard::ApplyRecords, but the shard's observers, listeners and export may miss the changes, and `on_applied`
  // must not read the shard.
  absl::Status Apply(std::span<const Shard::RecordRef> records, size_t* applied, const Shard::OnApplied& on_applied);
  // Returns how many records have been applied in parallel since the last call.
  uint64_t TakeCount() { return std::exchange(count_, 0); }

 private:
  struct TimedEffect {
    size_t index;
    UnixMillis time;
  };
  struct alignas(64) Chunk {
    std::span<const Shard::RecordRef> records;
    ParsedEffects parsed;
    std::vector<std::vector<TimedEffect>> partitions;
    bool divisible = false;
  };
  struct Worker {
    explicit Worker(Shard* shard) : lane(shard, /*slots=*/nullptr) {}
    Lane lane;
    Prefetcher prefetcher;
  };

  // There are more partitions than workers, so that a worker that arrives late delays nothing.
  size_t partitions() const { return 4 * workers_.size(); }
  size_t PartitionOf(uint16_t slot) const;
  // Returns whether the chunk is divisible.
  bool Parse(Chunk* chunk) const;
  void ApplyChunks(std::span<const Chunk> chunks, const Shard::OnApplied& on_applied);
  static void ApplyPartition(std::span<const Chunk> chunks, size_t partition, Worker* worker);

  Shard& shard_;
  const ParallelFor parallel_for_;
  std::vector<std::unique_ptr<Worker>> workers_;
  std::vector<Chunk> chunks_;
  uint64_t count_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_PARALLEL_REPLAY_H_
