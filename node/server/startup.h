// The thread that loads the data at startup, with its progress and result. Any thread, unless stated otherwise.
#ifndef SKEIN_NODE_SERVER_STARTUP_H_
#define SKEIN_NODE_SERVER_STARTUP_H_

#include <atomic>
#include <functional>
#include <optional>

#include "absl/status/status.h"
#include "bus/link/socket.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"
#include "storage/folder/load_progress.h"

namespace skein::node {

class Startup {
 public:
  Startup();
  ~Startup() { Join(); }

  // ---- The thread that starts and stops the node
  // Runs `load` on a new thread. Call it once.
  absl::Status Run(std::function<absl::Status()> load);
  void Join();

  // ---- The loading thread
  // Clears starting(). Returns false, without effect, if the startup has been abandoned.
  bool BeginServing();
  void set_loaded_keys(bool loaded) { loaded_keys_.store(loaded, std::memory_order_relaxed); }
  storage::LoadProgress* mutable_progress() { return &progress_; }

  // ---- Any thread
  bool starting() const { return starting_.load(std::memory_order_acquire); }
  // Whether the node's files contained keys. In an unsharded cluster, libraries and search indexes count too.
  bool loaded_keys() const { return loaded_keys_.load(std::memory_order_relaxed); }
  const storage::LoadProgress& progress() const { return progress_; }
  // Waits for the result of `load`.
  absl::Status Await();
  // Readable once Await would not block.
  int fd() const { return fd_.get(); }
  // Prevents the node from ever serving. Returns false if it serves already, and may therefore have writes to save.
  bool Abandon();

 private:
  const bus::Fd fd_;
  std::atomic<bool> starting_{true};
  std::atomic<bool> loaded_keys_{false};
  storage::LoadProgress progress_;
  storage::Mutex mutex_;
  storage::CondVar finished_;
  std::optional<absl::Status> result_ ABSL_GUARDED_BY(mutex_);
  bool abandoned_ ABSL_GUARDED_BY(mutex_) = false;
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_STARTUP_H_
