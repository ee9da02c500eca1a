// A snapshot of one shard as the bytes of a base (storage/FORMAT.md), made while they are read: for a replica's socket.
//
// The shard's thread only hands over chunks; they are encoded by whoever calls Read, a large value piece by piece.
// Bounded by the snapshot's budget: a reader that does not come stops the shard's slices, and writes that would need
// room wait, as with a file.
#ifndef SKEIN_STORAGE_FOLLOW_SNAPSHOT_STREAM_H_
#define SKEIN_STORAGE_FOLLOW_SNAPSHOT_STREAM_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/base/types.h"
#include "storage/rdb/encoder.h"
#include "storage/save/save_run.h"
#include "storage/shard/shard.h"

namespace skein::storage {

class SnapshotStream {
 public:
  // Called on the shard's thread when the snapshot has begun at `lsn` (the place to pin), or not; once, unless the
  // stream has gone before. Nothing comes between the snapshot's beginning and this.
  using OnBegin = std::function<void(Shard& shard, absl::StatusOr<Lsn> lsn)>;
  struct Env {
    uint32_t shard = 0;
    uint32_t shards = 1;
    RunOnShard run_on_shard;
    SaveOptions save;               // its limits and words
    std::function<void()> on_room;  // as of SaverEnv
    OnBegin on_begin;
  };
  // Queues up behind a snapshot of that shard that is running. Any thread.
  explicit SnapshotStream(Env env);
  // Ends the snapshot, if it has not ended. Any thread.
  ~SnapshotStream();
  SnapshotStream(const SnapshotStream&) = delete;
  SnapshotStream& operator=(const SnapshotStream&) = delete;

  // Leaves out the keys that `wanted` rejects, the numbers of keys, and perhaps the definitions. Call it before Read.
  using KeyFilter = std::function<bool(uint32_t db, std::string_view key)>;
  void Restrict(KeyFilter wanted, bool definitions);

  // Gives the base to `take`, from front to back in pieces that live until it returns: OK once all has been taken, or
  // the first other status of `take`. Waits for the shard. Once. Cancelled after Cancel; FailedPrecondition if the
  // shard is not whole.
  using Take = absl::FunctionRef<absl::Status(std::string_view bytes)>;
  absl::Status Read(Take take);
  // Read returns Cancelled as soon as it can, and wakes for it. Any thread.
  void Cancel();

  // For INFO. Any thread.
  uint64_t keys() const { return keys_.load(std::memory_order_relaxed); }
  // Whether writes will soon have to wait for the reader. Only they take the snapshot beyond its limit, and they wait
  // at twice that. Any thread.
  bool writes_will_wait() const { return budget_->bytes() >= budget_->limit() + budget_->limit() / 2; }

 private:
  // What the snapshot's beginning knows besides; written before the queue tells of it.
  struct Begun {
    std::vector<Reign> history;
  };
  void Head(const SaveQueue::Begun& begun);
  absl::Status Encode(SnapshotChunk& chunk, Take take);
  // Gives out_ away once it holds so much.
  absl::Status Flush(size_t from, Take take);

  const Env env_;
  const std::shared_ptr<SnapshotBudget> budget_;
  const std::shared_ptr<SaveQueue> queue_;
  const std::shared_ptr<Begun> begun_;
  std::string out_;
  RdbEncoder encoder_;
  KeyFilter wanted_;  // null: all keys
  bool definitions_ = true;
  bool ended_ = false;
  std::atomic<uint64_t> keys_{0};
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLLOW_SNAPSHOT_STREAM_H_
