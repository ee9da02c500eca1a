// One save, from the first snapshot to the renamed file: an RDB file of all shards, or new bases of some.
//
// Runs on the saver's thread. The shards' threads only hand over chunks, through SaveQueue. save_run.cc takes the
// snapshots and encodes them; save_run_rdb.cc and save_run_rewrite.cc begin and finish the two kinds of file.
#ifndef SKEIN_STORAGE_SAVE_SAVE_RUN_H_
#define SKEIN_STORAGE_SAVE_SAVE_RUN_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/base/file.h"
#include "storage/folder/dump_head.h"
#include "storage/folder/options.h"
#include "storage/folder/ownership.h"
#include "storage/log/record.h"
#include "storage/log/unit.h"
#include "storage/rdb/encoder.h"
#include "storage/save/save_file.h"
#include "storage/save/saver.h"
#include "storage/shard/snapshot.h"

namespace skein::storage {

// What a rewrite needs of the logs; LogSet has the same calls, with the same meaning (storage/folder/log_set.h).
class SaverLogs {
 public:
  virtual ~SaverLogs() = default;
  struct NewBase {
    uint64_t sequence;
    std::string path;
    uint64_t life;
  };
  virtual absl::StatusOr<Lsn> Rotate(uint32_t shard) = 0;
  virtual absl::Status WaitDurable(uint32_t shard, Lsn lsn, uint64_t life) = 0;
  // Of logs that nobody follows: no wait.
  virtual void AwaitReplicated(uint32_t /*shard*/, Lsn /*lsn*/, const std::function<bool()>& /*cancelled*/) {}
  virtual void WakeReplicated() {}
  virtual NewBase NextBase(uint32_t shard) = 0;
  virtual absl::Status InstallBase(uint32_t shard, const NewBase& base, Lsn lsn, Lsn first_incr) = 0;
  virtual void ApplyRetention(const RetentionPolicy& /*policy*/) {}
  struct Revival {
    uint32_t shard;
    NewBase base;
    Lsn lsn;
  };
  virtual absl::Status Revive(const std::vector<Revival>& logs) = 0;
  virtual std::vector<Reign> HistoryUpTo(uint32_t shard, Lsn lsn) const = 0;
  // Whether a sync of this log has failed, so that only Revive lets writes in again.
  virtual bool Poisoned(uint32_t shard) const = 0;
  virtual LogStats stats() const = 0;
  // ---- Of logs that the shards do not have yet (LogSet::OpenAside)
  // On the shard's thread: it gets its log when its snapshot begins, and gives it up if the rewrite fails.
  virtual void Attach(Shard* /*shard*/) {}
  virtual void Detach(Shard* /*shard*/) {}
  virtual absl::StatusOr<Lsn> ListStart(uint32_t /*shard*/) { return Lsn{0}; }
  // Every shard has its base.
  virtual absl::Status TakePlace() { return absl::OkStatus(); }
};

// What the saver works with; everything outlives it.
struct SaverEnv {
  FileSystem* fs = nullptr;
  std::string dir;
  uint32_t shards = 0;
  RunOnShard run_on_shard;
  SaverLogs* logs = nullptr;                    // null with appendonly no
  uint64_t changes = 0;                         // of the shards while they were loaded: as good as saved
  std::optional<SaveStatus> before;             // of a saver that has ended: this one's begins there; else anew
  std::function<void(uint32_t shard)> on_room;  // its snapshot's budget has room again; may be null
  // Where a shard is in its log, for the RDB file's head. The shard's thread; may be null.
  std::function<ShardPlace(const Shard&)> place_of;
  // Changed by tests only.
  std::chrono::milliseconds tick{100};
  std::chrono::milliseconds retry{5000};  // after a failed save, before the next that nobody asked for
  std::chrono::milliseconds revive_first{1000}, revive_last{60000};
};

// From the shards' threads to the saver's. Bounded by the snapshots' budgets.
class SaveQueue final : public SnapshotSink {
 public:
  // A snapshot has begun, or not.
  struct Begun {
    absl::Status status;
    SnapshotStart start;      // if so
    uint64_t used_bytes = 0;  // of the shard
    uint64_t changes = 0;     // EffectLog::changes()
    UnixMillis time = 0;      // once it had begun
    ShardPlace place;         // of an RDB file
    UnitParts dependencies;   // of its log
    bool follows = false;     // likewise
  };
  struct Event {
    enum class Kind : uint8_t { kBegun, kChunk, kEnd, kInterrupt };
    Kind kind = Kind::kInterrupt;
    uint32_t shard = 0;
    Begun begun;
    std::unique_ptr<SnapshotChunk> chunk;
    absl::Status status;
  };

  // ---- The shards' threads
  void Take(uint32_t shard, std::unique_ptr<SnapshotChunk> chunk) override;
  void End(uint32_t shard, absl::Status status) override;
  void Tell(uint32_t shard, Begun begun);

  // Before others know of it: what Interrupt calls as well.
  void set_on_interrupt(std::function<void()> fn) { on_interrupt_ = std::move(fn); }

  // ---- Any thread: the save is to end.
  void Interrupt();
  // After that, by who will not take what is left: frees it here. What comes later is not kept.
  void Forget();

  // ---- The saver's thread
  // Waits for the next. An interrupt comes before everything else, once. Large chunks come last, when no shard has
  // anything left that it would have to save before a write: such a value may take seconds to be written, and no write
  // is to wait for that.
  Event Next();
  // False as soon as the save is interrupted, also if it was before.
  bool WaitUntil(SavePace::Clock::time_point when);
  bool interrupted() const;
  bool empty() const;

 private:
  void Push(Event event);
  bool HasNext() const { return !events_.empty() || (!large_.empty() && walking_.empty()); }

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Event> events_;
  std::deque<Event> large_;     // chunks
  std::vector<Event> ends_;     // that came when there were some, and follow them
  std::set<uint32_t> walking_;  // shards whose snapshot has begun and not ended
  std::function<void()> on_interrupt_;
  bool interrupted_ = false, told_ = false, forgotten_ = false;
};

// What others may see of a running save.
struct SaveProgress {
  std::atomic<uint64_t> keys_total{0}, keys_done{0}, bytes_written{0}, peak{0};
  std::vector<std::shared_ptr<SnapshotBudget>> budgets;  // as the saver made them, one a shard
  uint64_t unwritten() const;
};

class SaveRun {
 public:
  struct Plan {
    SaveStatus::Kind kind;
    std::vector<uint32_t> shards;  // whose files are rewritten; all for an RDB
    bool first = false;            // of a rewrite: env.logs are new, and the shards get them
    SaveOptions options;
    std::function<uint64_t()> rate;  // as it is now
    std::shared_ptr<SaveQueue> queue;
    std::shared_ptr<SaveProgress> progress;
    std::function<void(const absl::Status&)> begun;
    // Called while there is nothing to take, where the shards have no threads of their own: lets them go on. Else null.
    std::function<void()> step;
    // Of an RDB: an empty file that takes it, and nothing in the folder changes. Null: it becomes the node's RDB file.
    std::unique_ptr<File> into;
    bool without_keys = false;  // the RDB has its head only
    std::string head;           // its magic and version; empty: the lowest that the data needs
    // Asked before each key is written; an error ends the save. May be null.
    std::function<absl::Status(const RdbItem&)> check;
    // Likewise, before the definitions are written.
    std::function<absl::Status(const StoredDefinitions&)> check_definitions;
    UnitGate* unit_gate = nullptr;  // null if nothing writes meanwhile
    bool database_numbers = false;  // of an RDB: see RdbEncoderOptions
  };
  // Prepares a run whose thread has the shards to itself, and runs at full speed. `shards` outlives it.
  static void StepShardsInline(const std::vector<Shard*>& shards, SaverEnv* env, Plan* plan);

  SaveRun(const SaverEnv& env, Plan plan);
  ~SaveRun();

  // To its end. Cancelled if it was interrupted. Of a rewrite: the first error, the other shards may be done; of the
  // first one no shard is then, and none has a log.
  absl::Status Execute();
  // Sum of the shards' changes when their snapshots began.
  uint64_t changes() const { return changes_; }

 private:
  struct Output;
  struct Part;

  absl::Status BeginRdb();
  // False if the storage shards are busy with other snapshots.
  bool StartAllSnapshots();
  absl::Status CheckUnits() const;
  void BeginRewrite();
  absl::Status PrepareRewrite(Part& part);
  void StartSnapshot(Part& part);
  void Pump();
  void OnBegun(Part& part, SaveQueue::Begun begun);
  void OnChunk(Part& part, std::unique_ptr<SnapshotChunk> chunk);
  void OnEnd(Part& part, const absl::Status& status);
  void TellBegun();
  absl::Status Head(Output& output, const Part* part);
  void EncodeEarly(Part& part);
  void Encode(Part& part, SnapshotChunk& chunk);
  absl::Status FinishRdb();
  // Lets a new AOF tell the RDB file that is there from one that somebody restores later.
  void ListPresentSnapshot() const;
  absl::Status FinishRewrite(Part& part);
  // Installs the finished bases of all logs whose sync has failed.
  void ReviveLogs();
  // The shards have no logs again, all of them, when this returns.
  void DetachLogs();
  // The part's save has failed; of an RDB, everything has.
  void Fail(Part& part, const absl::Status& status);
  void FailPart(Part& part, const absl::Status& status);
  void FailAll(const absl::Status& status);
  void Close(Part& part);
  Output& output_of(Part& part);
  bool rdb() const { return plan_.kind == SaveStatus::Kind::kRdb; }
  const std::string& RdbDir() const { return plan_.options.rdb_dir.empty() ? env_.dir : plan_.options.rdb_dir; }

  const SaverEnv& env_;
  Plan plan_;
  const bool elsewhere_ = plan_.into != nullptr;
  SavePace pace_;
  std::vector<Part> parts_;
  std::vector<size_t> part_of_;               // by shard
  std::shared_ptr<SnapshotClaim> rdb_claim_;  // outlasts a change of dir or dbfilename
  std::unique_ptr<Output> rdb_output_;
  std::optional<UnitGate::Closure> no_units_;  // until all snapshots of an RDB have begun
  size_t waiting_ = 0;                         // parts whose snapshot has not yet said that it has begun
  size_t open_ = 0;                            // parts that will still say something
  bool any_begun_ = false, told_begun_ = false;
  uint64_t changes_ = 0, used_bytes_ = 0;
};

// Saves the RDB in the calling thread, which is the only one that touches the shards. `place_of`: as in SaverEnv.
absl::Status SaveRdbNow(FileSystem* fs, const std::string& dir, const SaveOptions& options,
                        const std::vector<Shard*>& shards,
                        const std::function<ShardPlace(const Shard&)>& place_of = nullptr);

// Removes what saves of processes that are no more have left in `dir`.
void RemoveLeftovers(FileSystem* fs, const std::string& dir);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SAVE_SAVE_RUN_H_
