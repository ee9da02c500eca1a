// Passes the bytes of a snapshot from an event loop to the thread that stages it.
#ifndef SKEIN_STORAGE_FOLLOW_SNAPSHOT_INTAKE_H_
#define SKEIN_STORAGE_FOLLOW_SNAPSHOT_INTAKE_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "storage/base/mutex.h"

namespace skein::storage {

class SnapshotIntake {
 public:
  static constexpr size_t kQueueLimit = size_t{4} << 20;

  // `on_room` is called on the reading thread when the queue is no longer full.
  explicit SnapshotIntake(std::function<void()> on_room) : on_room_(std::move(on_room)) {}

  // ---- Any thread; none of these waits
  void Feed(std::string bytes);
  // Whether the next Feed should wait for on_room.
  bool full() const;
  // Everything has been fed.
  void Finish();
  // Read fails from now on.
  void Close();

  // ---- The reading thread
  // A StagedLoad::Source.
  absl::StatusOr<size_t> Read(char* out, size_t size);
  void AwaitClose();

 private:
  // Makes the next piece current_. False: there is none and, with `wait`, none will come.
  absl::StatusOr<bool> Take(bool wait);

  const std::function<void()> on_room_;
  mutable Mutex mutex_;
  CondVar changed_;
  std::deque<std::string> queue_ ABSL_GUARDED_BY(mutex_);
  size_t queued_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool full_ ABSL_GUARDED_BY(mutex_) = false;
  bool finished_ ABSL_GUARDED_BY(mutex_) = false;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  // The reading thread's own, so that it copies without the lock.
  std::string current_;
  size_t taken_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLLOW_SNAPSHOT_INTAKE_H_
