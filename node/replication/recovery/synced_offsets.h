// The file `synced-offsets` (storage/FORMAT.md), which records how far each log has been synced. The log itself cannot
// show this: a damaged last record looks like a torn write, and a missing record leaves no trace.
//
// An entry is raised after each sync of its log, but is not synced itself, so after a power loss it is a lower bound.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_SYNCED_OFFSETS_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_SYNCED_OFFSETS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "storage/base/file.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"
#include "storage/base/types.h"
#include "storage/folder/options.h"

namespace skein::node {

class SyncedOffsets {
 public:
  // Call once, after the data has been loaded and synced up to `durable`. `folder` is the data's FolderId, or 0. Waits
  // for the disk.
  void Load(const storage::DataSetOptions& options, uint64_t folder, const std::vector<storage::Lsn>& durable);
  // Called on the writer thread of the storage shard's log.
  void OnDurable(uint32_t shard, storage::Lsn lsn);
  // Any thread. Whether a log was shorter than its entry at the start, and still is.
  bool shortened() const { return shortened_.load(); }
  // Loop 0. Updates the entries of truncated or replaced logs. `folder`: 0 if no file is needed. `forgive`: the records
  // that were missing at startup are no longer needed.
  void Tend(uint64_t folder, const std::vector<storage::Lsn>& durable, const std::vector<storage::Lsn>& ends,
            bool forgive);

 private:
  static constexpr size_t kMaxLogs = 1024;

  // Writes and syncs all entries.
  void Rewrite(uint64_t folder, const std::vector<storage::Lsn>& offsets);
  absl::Status WriteEntries(std::string entries) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  storage::FileSystem* fs_ = nullptr;
  std::string path_;
  storage::Mutex mutex_;  // held during I/O, so no loop takes it
  std::unique_ptr<storage::File> file_ ABSL_GUARDED_BY(mutex_);
  // What the file holds. They change under `mutex_`. Nothing is recorded while `folder_` is 0.
  std::atomic<uint64_t> folder_{0};
  std::array<std::atomic<storage::Lsn>, kMaxLogs> offsets_{};
  std::atomic<bool> shortened_{false};

  // Used only by loop 0.
  std::vector<storage::Lsn> missing_;   // by storage shard: the entry that its log has yet to reach, or 0
  std::vector<storage::Lsn> previous_;  // `offsets_` at the last Tend
  storage::RetryTimer start_retry_;
  storage::Thread rewriting_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_SYNCED_OFFSETS_H_
