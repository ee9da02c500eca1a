// Runs the timeline on a thread of its own. Thread-safe, and only Stop waits.
#ifndef SKEIN_BUS_TIMELINE_SERVICE_H_
#define SKEIN_BUS_TIMELINE_SERVICE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "bus/timeline/timeline.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::bus::timeline {

class Service {
 public:
  explicit Service(Now (*clock)()) : clock_(clock) {}
  ~Service() { Stop(); }

  // Starts the threads. `send` is called on the service's thread. Nothing happens before the first topology.
  absl::Status Start(std::string path, Send send);

  void OnTopology(TopologyPtr topology);
  void OnFact(Fact fact);
  void OnMessage(std::string from, std::string message);
  void Record(ClientChange change);
  void Record(Migration migration);
  // See Timeline::OnLoss.
  void RecordLoss(std::string predicate);
  // See Timeline::OnClients.
  void RecordClients(std::string predicate, bool warning);
  void RecordBackup();

  // Newest first; never null.
  std::shared_ptr<const Entries> entries() const;

  // Records the shutdown, and saves. Only the owner may call it.
  void Stop();

 private:
  // Each source has its own queue limit, so that a flood from clients or peers cannot displace a failover entry.
  enum Source : uint8_t { kNode, kPeers, kClients, kDisk, kSources };
  using Work = std::function<void(Timeline&, Now)>;
  struct Task {
    Work work;
    Now posted;
  };

  void Post(Source source, Work work);
  void Run(const std::string& path, const Send& send);
  // Null if the service stops first.
  TopologyPtr AwaitFirstTopology();
  // Waits for tasks until the monotonic time `due_ms`. Returns false if these tasks are the last ones.
  bool Take(int64_t due_ms, std::vector<Task>* tasks);

  Now (*const clock_)();
  mutable storage::Mutex mutex_;
  storage::CondVar wake_;
  std::optional<TopologyPtr> first_ ABSL_GUARDED_BY(mutex_);  // null once the thread has taken it
  std::vector<Task> tasks_ ABSL_GUARDED_BY(mutex_);
  std::array<size_t, kSources> queued_ ABSL_GUARDED_BY(mutex_) = {};
  std::shared_ptr<const Entries> entries_ ABSL_GUARDED_BY(mutex_) = std::make_shared<const Entries>();
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  storage::Thread disk_thread_;  // reserved by Start, and taken by Run
  storage::Thread thread_;
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_SERVICE_H_
