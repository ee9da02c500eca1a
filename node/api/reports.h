// Keeps replies whose cost grows with the cluster from delaying other clients. Any thread may use these classes.
#ifndef SKEIN_NODE_API_REPORTS_H_
#define SKEIN_NODE_API_REPORTS_H_

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "bus/api/topology.h"
#include "node/api/node.h"
#include "node/resp/reply.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::node {

// Caches encoded replies that depend only on the topology, for one topology snapshot at a time.
class TopologyReplies {
 public:
  // Appends the cached reply, and calls `write` to produce it only on a cache miss. `form` must identify everything
  // that the reply depends on, other than the topology and the protocol. The set of possible forms must be small.
  void Reply(const bus::TopologyPtr& topology, std::string form, absl::FunctionRef<void(ReplyWriter&)> write,
             ReplyWriter* reply);

 private:
  using Key = std::pair<std::string, int>;  // the form and the protocol

  std::shared_ptr<const Buffer> Find(const bus::TopologyPtr& topology, const Key& key);

  storage::Mutex mutex_;
  std::weak_ptr<const bus::Topology> topology_ ABSL_GUARDED_BY(mutex_);
  std::map<Key, std::shared_ptr<const Buffer>> replies_ ABSL_GUARDED_BY(mutex_);
};

// Computes replies one after the other, on a thread that exists only while replies are pending.
class ReportThread {
 public:
  static constexpr size_t kMaxWaiting = 64;

  ~ReportThread() { Stop(); }

  // Completes `reply` with what `write` writes in protocol `resp`, or with an error if too many are waiting. If the
  // system refuses the thread or the memory, `write` runs on the client's loop, so the doctor can report that shortage.
  void Complete(DeferredReply reply, int resp, DeferredReply::Write write);
  // Waits for the running report, and abandons all others, including later ones.
  void Stop();

 private:
  struct Job {
    DeferredReply reply;
    int resp;
    DeferredReply::Write write;
  };

  std::optional<Job> Next();
  void Run();

  storage::Mutex mutex_;
  std::deque<Job> waiting_ ABSL_GUARDED_BY(mutex_);
  bool running_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  storage::Thread thread_ ABSL_GUARDED_BY(mutex_);
};

struct Reports {
  TopologyReplies cache;
  ReportThread thread;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_REPORTS_H_
