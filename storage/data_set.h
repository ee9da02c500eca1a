// A node's data folder, opened: manifest, recovery of all shards in parallel, their logs and writer threads.
#ifndef SKEIN_STORAGE_DATA_SET_H_
#define SKEIN_STORAGE_DATA_SET_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/folder/options.h"
#include "storage/log/log.h"
#include "storage/save/saver.h"
#include "storage/shard/shard.h"

namespace skein::storage {

class Flows;  // storage/follow/flows.h
class FileLock;

class DataSet {
 public:
  // Opens or creates; never begins empty over data. Refusals are FailedPrecondition or DataLoss with one message that
  // names the file, the way out and its page; the process exits with code 2 on them. Of all that the folder holds, the
  // newest is the data, whatever `append_only` says (storage/folder/newest.h): with it that goes on as a data set with
  // logs, which is made of what is there if need be; without it the logs, if there are any, end here, as after TurnOff.
  // Where there is none but an RDB file, no file is changed then.
  static absl::StatusOr<std::unique_ptr<DataSet>> Open(const DataSetOptions& options);

  // A data set of options.shards shards, which hold nothing and are loading, for a replica whose primary has another
  // number than its own data set: see LogSet::OpenInherited, which makes the files. Its own must be closed before the
  // first shard is reloaded, and if it is aside() before this is called. `lock`: that of its own.
  static absl::StatusOr<std::unique_ptr<DataSet>> OpenInherited(const DataSetOptions& options,
                                                                std::shared_ptr<FileLock> lock);

  // The same refusals in the same words, without side effects, for --check-config. Reads everything that Open would
  // read, into memory.
  static absl::Status Check(const DataSetOptions& options);

  virtual ~DataSet() = default;

  virtual uint32_t shard_count() const = 0;
  // As many as the options said, or as an inherited data set has.
  virtual uint32_t databases() const = 0;
  // Its files are not yet what a start would read.
  virtual bool aside() const = 0;
  // The folder's lock; null without files.
  virtual std::shared_ptr<FileLock> lock() const = 0;
  virtual Shard& shard(uint32_t i) = 0;
  virtual const RecoveryReport& report() const = 0;

  // It replaces `before`, which serves no more: what it tells of saves and counts of its log goes on from there. Before
  // BeginServing.
  virtual void GoOnFrom(DataSet& /*before*/) {}

  // The loops are about to run: from now on a shard is touched only through `run_on_shard`, which runs a function on
  // the shard's thread (any thread may call it, it does not block). Starts the saver.
  using RunOnShard = storage::RunOnShard;
  virtual void BeginServing(RunOnShard /*run_on_shard*/) {}
  // Cancels what the saver does and ends it. While the loops still run, before they are stopped.
  virtual void EndServing() {}
  // Null before BeginServing.
  virtual Saver* saver() { return nullptr; }
  // What replication works with; null before BeginServing. Ends in EndServing.
  virtual Flows* flows() { return nullptr; }
  // Saves the RDB file in the calling thread, as SHUTDOWN SAVE does. After EndServing, when the loops have ended.
  virtual absl::Status SaveNow() { return absl::OkStatus(); }

  // Reads the node's own files into new shards without logs, including keys that have expired. After BeginServing,
  // while no other thread uses the shards. Unavailable while a save, a snapshot or a slot export is running.
  enum class Source : uint8_t { kRdb, kRdbAfterSave, kLogs };
  virtual absl::StatusOr<std::vector<std::unique_ptr<Shard>>> ReadBack(Source /*source*/,
                                                                       const ValueLimits& /*limits*/) {
    return absl::UnimplementedError("this data set has no files");
  }

  // ---- CONFIG SET appendonly. Any thread, after BeginServing; both return at once. Callbacks come on another thread,
  // each once, or at once if it is refused; either may be null.
  using Done = std::function<void(const absl::Status&)>;
  struct SwitchCallbacks {
    // Every shard has a log and bases are being written, or will be once the running save has ended; or why not.
    Done begun;
    // The log is the data from now on, or it is off again, and why. After a `begun` with an error it comes too.
    Done ended;
  };
  // Begins a log: what stands where it belongs is moved aside. Until `ended` a start would read what it would have read
  // before.
  virtual void TurnOn(AppendFsync /*fsync*/, SwitchCallbacks /*callbacks*/) {}
  // Ends it, or the beginning of one: writes and syncs what was appended, and keeps the files, marked so that no start
  // takes them for the data. An error: it goes on.
  virtual void TurnOff(Done /*done*/) {}
  // Whether a write that is durable in its shard's log is durable: not while bases are being written.
  virtual bool logged() const { return true; }

  // For INFO persistence. Any thread.
  using Stats = LogStats;
  virtual Stats stats() const = 0;
  // What CONFIG RESETSTAT sets to 0, as in Redis: the numbers of saves, rewrites and delayed syncs. Any thread.
  virtual void ResetStats() {}

  // Drains, syncs and ends the writers. Call after the loops have ended, so that all they have appended is written. The
  // status is that of the last syncs.
  virtual absl::Status Close() = 0;
  // Close, which then saves the use of keys for the next start. No other thread may use the shards.
  virtual absl::Status CloseForShutdown() { return Close(); }
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_DATA_SET_H_
