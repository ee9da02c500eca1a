#include "bus/timeline/disk_thread.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "bus/timeline/file.h"
#include "glog/logging.h"
#include "storage/base/mutex.h"

namespace skein::bus::timeline {
namespace {

// The delay gathers a burst, and leaves the disk to the election that has caused it.
constexpr std::chrono::seconds kSaveDelay(1), kSaveRetry(5), kStopLimit(1);
// Each save rewrites the whole file, so a large one is saved less often during a long burst.
constexpr size_t kSavedBytesPerSecond = 8 << 10;
constexpr std::chrono::seconds kLongestSavePause(10);

}  // namespace

struct DiskThread::Shared {
  struct Content {
    std::string cluster_id;
    std::shared_ptr<const Entries> entries;  // null: nothing
  };

  void Load(const std::string& path, const Loaded& loaded) {
    absl::StatusOr<proto::TimelineFile> file = LoadFile(path);
    const storage::MutexLock lock(&mutex);
    if (stopping) return;
    LOG_IF(WARNING, !file.ok()) << "ignoring " << path << ": " << file.status().message()
                                << "; the timeline will be fetched from the other nodes";
    loaded(file.ok() ? *std::move(file) : proto::TimelineFile());
  }

  // Returns nothing once the thread is to end.
  Content Next(std::chrono::seconds delay, std::chrono::steady_clock::time_point not_before) {
    const storage::MutexLock lock(&mutex);
    while (!stopping && unsaved.entries == nullptr) changed.Wait(&mutex);
    const auto due = std::max(std::chrono::steady_clock::now() + delay, not_before);
    while (!stopping && changed.WaitUntil(&mutex, due)) {
    }
    ended = unsaved.entries == nullptr;
    changed.SignalAll();
    return std::exchange(unsaved, {});
  }

  void KeepSaving(const std::string& path) {
    std::chrono::steady_clock::time_point not_before;
    for (bool failing = false;;) {
      Content content = Next(failing ? kSaveRetry : kSaveDelay, not_before);
      if (content.entries == nullptr) return;
      const std::string bytes = EncodeFile(content.cluster_id, *content.entries);
      const absl::Status status = ReplaceFile(path, bytes);
      const std::chrono::seconds pause(bytes.size() / kSavedBytesPerSecond);
      not_before = std::chrono::steady_clock::now() + std::min(pause, kLongestSavePause);
      const bool failed_before = std::exchange(failing, !status.ok());
      const storage::MutexLock lock(&mutex);
      if (!failing || stopping) continue;
      LOG_IF(WARNING, !failed_before) << "cannot save " << path << ": " << status.message()
                                      << "; the timeline is kept in memory";
      if (unsaved.entries == nullptr) unsaved = std::move(content);
    }
  }

  storage::Mutex mutex;
  storage::CondVar changed;
  Content unsaved ABSL_GUARDED_BY(mutex);
  bool stopping ABSL_GUARDED_BY(mutex) = false;
  bool ended ABSL_GUARDED_BY(mutex) = false;
};

DiskThread::DiskThread(std::string path, storage::Thread thread, Loaded loaded)
    : shared_(std::make_shared<Shared>()), thread_(std::move(thread)) {
  thread_.Run([shared = shared_, path = std::move(path), loaded = std::move(loaded)] {
    shared->Load(path, loaded);
    shared->KeepSaving(path);
  });
}

DiskThread::~DiskThread() {
  Shared& shared = *shared_;
  const storage::MutexLock lock(&shared.mutex);
  shared.stopping = true;
  shared.changed.SignalAll();
  const auto limit = std::chrono::steady_clock::now() + kStopLimit;
  while (!shared.ended && shared.changed.WaitUntil(&shared.mutex, limit)) {
  }
  shared.ended ? thread_.Join() : thread_.Detach();
}

void DiskThread::Save(std::string cluster_id, std::shared_ptr<const Entries> entries) {
  Shared& shared = *shared_;
  const storage::MutexLock lock(&shared.mutex);
  shared.unsaved = {std::move(cluster_id), std::move(entries)};
  shared.changed.SignalAll();
}

}  // namespace skein::bus::timeline
