// Decides whether a node may shut down, and runs the steps during which the shutdown can still fail or be aborted.
// Any thread, unless stated otherwise.
#ifndef SKEIN_NODE_SERVER_SHUTDOWN_COORDINATOR_H_
#define SKEIN_NODE_SERVER_SHUTDOWN_COORDINATOR_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

#include "absl/status/status.h"
#include "bus/api/topology.h"
#include "node/api/node.h"
#include "node/server/shutdown_requests.h"
#include "storage/data_set.h"

namespace skein::node {

class ShutdownCoordinator final : public ShutdownControl {
 public:
  struct Steps {
    // Waits for replicas and fails over. Returns false if the shutdown has been aborted.
    std::function<bool(const ShutdownRequests&)> drain_replicas;
    std::function<absl::Status(const ShutdownOptions&)> save;
    // The node keeps running: ends any write pause that the other steps began.
    std::function<void()> resume_writes;
  };

  ShutdownCoordinator(std::function<bus::TopologyPtr()> topology, std::function<storage::DataSet::Stats()> aof_stats,
                      std::function<bool()> starting)
      : topology_(std::move(topology)), aof_stats_(std::move(aof_stats)), starting_(std::move(starting)) {}

  // ---- ShutdownControl
  absl::Status Request(ShutdownRequest request) override;
  bool Abort() override { return !starting_() && requests_.Abort(); }
  int64_t waiting_since_ms() const override { return drain_began_ms_.load(); }

  // Readable once a shutdown has been requested.
  int fd() const { return requests_.fd(); }
  // From the start of Prepare, unless that fails.
  bool stopping() const { return stopping_.load(std::memory_order_relaxed); }
  // The shutdown has NOSAVE, so it does not wait for a script that has written.
  bool abandons_scripts() const { return abandons_scripts_.load(std::memory_order_relaxed); }

  // ---- The thread that stops the node
  // Runs the steps with the options of the pending request, or else `of_signal`. After an error the node keeps running.
  absl::Status Prepare(const ShutdownOptions& of_signal, const Steps& steps);
  // Makes the shutdown final, and notifies the clients that requested it.
  void Accept();
  // ReplicaDrain keeps this up to date for waiting_since_ms.
  std::atomic<int64_t>* drain_began_ms() { return &drain_began_ms_; }

 private:
  // Enforces SAFE, and makes NOSAVE abandon a running script.
  absl::Status Admit(const ShutdownOptions& options);

  const std::function<bus::TopologyPtr()> topology_;
  const std::function<storage::DataSet::Stats()> aof_stats_;
  const std::function<bool()> starting_;
  ShutdownRequests requests_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> abandons_scripts_{false};
  std::atomic<int64_t> drain_began_ms_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_SHUTDOWN_COORDINATOR_H_
