// Owns a node's cluster bus, which starts only after the data is loaded, and the latest topology. Any thread.
#ifndef SKEIN_NODE_SERVER_BUS_HANDLE_H_
#define SKEIN_NODE_SERVER_BUS_HANDLE_H_

#include <atomic>
#include <functional>
#include <memory>
#include <vector>

#include "bus/api/topology.h"
#include "bus/runtime/bus.h"
#include "node/config/config.h"
#include "storage/base/mutex.h"

namespace skein::node {

class BusHandle {
 public:
  // Null before Attach, and with cluster-enabled no.
  bus::Bus* get() const { return bus_.load(std::memory_order_acquire); }
  // Makes the bus available, and runs the functions that wait for it. Call it once.
  void Attach(std::unique_ptr<bus::Bus> bus);
  // Runs `fn` now, or in Attach, in the order of the calls. The bus makes its first callbacks before Bus::Start has
  // returned, and their handlers need get() to reply.
  void WhenAttached(std::function<void()> fn);
  // Destroys the bus, which must have stopped.
  void Reset();

  // Null until the bus has published one.
  bus::TopologyPtr topology() const;
  void SetTopology(const bus::TopologyPtr& topology);

  // Passes changed directives to the bus, if there is one.
  void Reconfigure(const Config& before, const Config& next) const;

 private:
  std::atomic<bus::Bus*> bus_{nullptr};
  storage::Mutex attach_mutex_;
  std::unique_ptr<bus::Bus> owned_ ABSL_GUARDED_BY(attach_mutex_);
  std::vector<std::function<void()>> pending_ ABSL_GUARDED_BY(attach_mutex_);
  mutable storage::Mutex topology_mutex_;
  bus::TopologyPtr topology_ ABSL_GUARDED_BY(topology_mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_BUS_HANDLE_H_
