// Passes the bytes of a snapshot from an event loop to the thread that stages it.
#ifndef SKEIN_STORAGE_FOLLOW_SNAPSHOT_INTAKE_H_
#define SKEIN_STORAGE_FOLLOW_SNAPSHOT_INTAKE_H_

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <utility>

#include "absl/status/statusor.h"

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
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::string> queue_;
  size_t queued_bytes_ = 0;
  bool full_ = false, finished_ = false, closed_ = false;
  // The reading thread's own, so that it copies without the lock.
  std::string current_;
  size_t taken_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLLOW_SNAPSHOT_INTAKE_H_
