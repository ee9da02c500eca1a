// The thread that detects loops blocked on the disk. Loops write the AOF themselves (storage/log/aof_writer.h), and a
// write may hang.
#ifndef SKEIN_NODE_RUNTIME_STALL_WATCHDOG_H_
#define SKEIN_NODE_RUNTIME_STALL_WATCHDOG_H_

#include <functional>

#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::node {

class StallWatchdog {
 public:
  // Calls `check` ten times a second, on the reserved `thread`, until the watchdog is destroyed. While `check` returns
  // false, which means that there is no AOF, it is called only once a second.
  StallWatchdog(storage::Thread thread, std::function<bool()> check);
  ~StallWatchdog();

 private:
  void Run();

  const std::function<bool()> check_;
  storage::Mutex mutex_;
  storage::CondVar changed_;
  bool stop_ ABSL_GUARDED_BY(mutex_) = false;
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_STALL_WATCHDOG_H_
