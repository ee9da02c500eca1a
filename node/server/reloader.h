// DEBUG RELOAD and DEBUG LOADAOF, on a thread of their own while all loops are paused.
//
// The files are read into separate storage shards first, so an error leaves the data as it was. Loading bypasses the
// log, so it may change the data only on a standalone node that has neither an AOF nor replicas. On any other node, the
// files must have the same digest as the data in memory, so replicas are not affected.
#ifndef SKEIN_NODE_SERVER_RELOADER_H_
#define SKEIN_NODE_SERVER_RELOADER_H_

#include <functional>

#include "absl/status/status.h"
#include "node/api/node.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::node {

class LoopGroup;
class ReplicationHost;

class Reloader {
 public:
  Reloader(ReplicationHost* node, LoopGroup* loops) : node_(node), loops_(loops) {}

  // Any thread may call this, but it fails if another reload is running. The reload waits a limited time for running
  // saves and synchronizations.
  void Start(const ReloadRequest& request, std::function<void(const absl::Status&)> done);
  // Waits for the thread; Start fails from then on. Call it while the loops still run, but not on a loop's thread.
  void Stop();

 private:
  absl::Status Run(const ReloadRequest& request);
  absl::Status TryOnce(const ReloadRequest& request);

  ReplicationHost* const node_;
  LoopGroup* const loops_;
  storage::Mutex mutex_;
  storage::Thread thread_ ABSL_GUARDED_BY(mutex_);
  bool running_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_RELOADER_H_
