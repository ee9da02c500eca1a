// The file in `dir` that preserves the origins of the data across a restart. README.md has the format.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_ORIGIN_FILE_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_ORIGIN_FILE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/replication/recovery/data_origin.h"
#include "storage/base/file.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"
#include "storage/folder/options.h"

namespace skein::node {

// `unix_offset_ms` is Unix time minus CLOCK_MONOTONIC.
std::string EncodeOrigins(const std::vector<DataOrigin>& origins, int64_t unix_offset_ms);
// Returns one origin for each log in `histories`. An origin has no history unless `text` describes its log, and
// is then unknown, unless its data may be unique.
std::vector<DataOrigin> DecodeOrigins(std::string_view text, const std::vector<std::vector<storage::Reign>>& histories,
                                      int64_t unix_offset_ms);

class OriginFile {
 public:
  using Done = std::function<void(const absl::Status&)>;

  OriginFile() = default;
  ~OriginFile() { Stop(); }
  OriginFile(const OriginFile&) = delete;
  OriginFile& operator=(const OriginFile&) = delete;

  // Once, before Save. Waits for the disk. A missing or damaged file gives unknown origins.
  std::vector<DataOrigin> Load(const storage::DataSetOptions& options, const std::string& path,
                               const std::vector<std::vector<storage::Reign>>& histories);
  // Loop 0. Writes in the background: at once if an origin has changed, and every `period_ms` if only its time or
  // position has.
  // A failed write is repeated after that period, or after a second if that is sooner.
  void Save(std::vector<DataOrigin> origins, int64_t period_ms);
  // Loop 0. The next Save writes to these paths.
  void MoveTo(const std::vector<std::string>& paths);
  // Calls `done`, on any thread, with the result of writing what Save has last queued.
  void AfterSave(Done done);
  // Completes the last write. Later calls of Save do nothing.
  void Stop();
  // Writes on the calling thread, once the loops have ended.
  void SaveAfterStop(const std::vector<DataOrigin>& origins);

 private:
  // Starts the thread if a write is pending and none runs yet.
  void StartWriter();
  void Run();

  storage::FileSystem* fs_ = nullptr;
  // What Save last queued, and when.
  std::vector<DataOrigin> saved_;
  int64_t saved_ms_ = 0;
  std::atomic<bool> failing_{false};  // The last write has failed.

  storage::Mutex mutex_;
  storage::CondVar changed_;
  std::vector<std::string> paths_ ABSL_GUARDED_BY(mutex_);
  std::optional<std::string> pending_ ABSL_GUARDED_BY(mutex_);  // a newer text replaces it
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false, writing_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status last_write_ ABSL_GUARDED_BY(mutex_);
  std::vector<Done> waiters_ ABSL_GUARDED_BY(mutex_);
  storage::RetryTimer start_retry_ ABSL_GUARDED_BY(mutex_);
  storage::Thread thread_;  // started by the first write, under mutex_
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_ORIGIN_FILE_H_
