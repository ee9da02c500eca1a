// Switches the log of a running data set on and off: CONFIG SET appendonly.
//
// On: empty logs are opened aside, the saver's first rewrite gives them to the shards and writes bases, and when every
// base is durable the new folder takes its place. Until then nothing on disk that a start reads has changed, and nobody
// relies on the logs. Off: the manifest says so, the shards let go of their logs, what they have appended is written
// and synced, the logs end. One at a time, on a thread of its own.
//
// A replicated shard has a log in memory while it has no AOF. Each continues the other, so flows are not interrupted.
#ifndef SKEIN_STORAGE_LOG_SWITCH_H_
#define SKEIN_STORAGE_LOG_SWITCH_H_

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "storage/base/thread.h"
#include "storage/data_set.h"
#include "storage/data_set_saver.h"
#include "storage/folder/dump_head.h"
#include "storage/folder/log_set.h"
#include "storage/log/memory_log.h"
#include "storage/save/saver_impl.h"

namespace skein::storage {

class LogSwitch {
 public:
  // `logs`: recovered ones, or null.
  LogSwitch(const DataSetOptions& options, std::unique_ptr<LogSet> logs);
  ~LogSwitch();  // End

  // With appendonly no, on a folder whose newest data the logs were: as TurnOff does it, before the shards have
  // threads.
  absl::Status EndBeforeServing(const std::vector<Shard*>& shards);

  // Before the shards have threads: the shard has been loaded from an RDB file with this position.
  void Resume(Shard* shard, LogPosition position);

  // For the head of an RDB file. The shard's thread.
  ShardPlace PlaceOf(const Shard& shard) const;
  // By shard, whether or not they are in use.
  const std::vector<std::unique_ptr<MemoryLog>>& memory_logs() const { return memory_; }
  // See Flows.
  void KeepLogs() { keeps_logs_.store(true); }

  // `saver` outlives End.
  void Begin(SaverImpl* saver, DataSet::RunOnShard run_on_shard);
  // Where the last logs have ended that are not in use any more.
  Lsn EndOfLast(uint32_t shard) const;
  // The saver has stopped: what was under way ends. Nothing starts from then on.
  void End();

  // Any thread. Data set's calls of the same names.
  void TurnOn(AppendFsync fsync, DataSet::SwitchCallbacks callbacks);
  void TurnOff(DataSet::Done done);
  bool logged() const {
    if (!logged_.load(std::memory_order_acquire)) return false;
    const std::shared_ptr<LogSet> logs = this->logs();
    return logs != nullptr && !logs->aside();
  }

  // No shard is replaced meanwhile: whoever would asks this, on the shard's thread. Any thread.
  bool switching() const { return switching_.load(std::memory_order_acquire); }

  // The newest logs, those being switched on included; null: off.
  std::shared_ptr<LogSet> logs() const;
  // What the saver starts with.
  SaverLogs* saver_logs() const { return for_saver_.get(); }

 private:
  struct Task {
    std::optional<AppendFsync> on;  // else off
    DataSet::SwitchCallbacks callbacks;
  };
  void Post(Task task);
  void Main();
  void RunOn(const Task& task);
  void RunOff(const Task& task);
  // FailedPrecondition, and nothing is switched, while a shard is being replaced or was not to its end. Else none will
  // be until EndSwitch.
  absl::Status BeginSwitch();
  void EndSwitch() { switching_.store(false, std::memory_order_release); }
  absl::Status TurnOffNow(LogSet* logs);
  // The first rewrite, to its end.
  absl::Status WriteBases(const DataSet::SwitchCallbacks& callbacks, bool* told);
  void OnProgress(uint32_t shard);
  void Adopt(std::unique_ptr<LogSet> logs);
  // Nobody appends to the logs any more; replies may still ask how far they are durable.
  void Retire();
  void DetachShards();
  // The shard's thread: takes its AOF, or lets go of it.
  void Attach(Shard* shard);
  void Detach(Shard* shard);
  // The same, and remembers where the AOF has ended.
  void EndAof(Shard* shard);

  const DataSetOptions options_;
  const uint32_t shards_;
  SaverImpl* saver_ = nullptr;
  DataSet::RunOnShard run_on_shard_;
  std::atomic<bool> logged_{false};
  std::atomic<bool> keeps_logs_{false};
  std::atomic<bool> switching_{false};
  std::vector<std::unique_ptr<MemoryLog>> memory_;  // by shard
  std::vector<std::optional<LogPlace>> ended_;      // by shard: where the last log that it had was left
  std::vector<LogStart> starts_;  // where the next logs go on: in files of other names than any before them had

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Task> tasks_;
  bool cancelled_ = false;  // what is being switched on is to be switched off
  bool stopping_ = false;
  std::shared_ptr<LogSet> logs_;
  std::unique_ptr<LogSetForSaver> for_saver_;
  // The last ones that were in use.
  std::deque<std::pair<std::unique_ptr<LogSetForSaver>, std::shared_ptr<LogSet>>> retired_;
  Thread thread_;  // begun when it is needed first
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_SWITCH_H_
