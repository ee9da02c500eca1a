// The requests behind a shutdown that is being prepared. Until it is committed, a later request replaces its options
// and SHUTDOWN ABORT cancels it.
#ifndef SKEIN_NODE_SERVER_SHUTDOWN_REQUESTS_H_
#define SKEIN_NODE_SERVER_SHUTDOWN_REQUESTS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "node/api/node.h"
#include "storage/base/mutex.h"

namespace skein::node {

class ShutdownRequests {
 public:
  ShutdownRequests();
  ~ShutdownRequests();
  ShutdownRequests(const ShutdownRequests&) = delete;
  ShutdownRequests& operator=(const ShutdownRequests&) = delete;

  // ---- Any thread
  // Readable while pending().
  int fd() const { return fd_; }
  // False if a shutdown is already committed.
  bool Add(ShutdownRequest request);
  // Refuses the requests. False if there is none, or it is too late.
  bool Abort();

  // ---- The thread that stops the node
  // From a request until Commit or EndIfAborted.
  bool pending() const;
  // Empty after Abort.
  std::optional<ShutdownOptions> options() const;
  // The clients that wait for the outcome.
  size_t clients() const;
  // Makes the options final; Finish must follow. False if the shutdown has been aborted.
  bool Commit();
  // Forgets an aborted shutdown. False if there is a new request.
  bool EndIfAborted();
  void Finish(bool stops);

 private:
  enum class Phase : uint8_t { kIdle, kPending, kCommitted, kStopping };

  void EndPending(Phase next) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const int fd_;
  mutable storage::Mutex mutex_;
  Phase phase_ ABSL_GUARDED_BY(mutex_) = Phase::kIdle;
  std::optional<ShutdownOptions> options_ ABSL_GUARDED_BY(mutex_);
  std::vector<ShutdownRequest> waiting_ ABSL_GUARDED_BY(mutex_);  // at most one per client
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_SHUTDOWN_REQUESTS_H_
