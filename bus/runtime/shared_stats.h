// A copy of the counters of the bus thread, so that CLUSTER INFO need not wait for that thread.
#ifndef SKEIN_BUS_RUNTIME_SHARED_STATS_H_
#define SKEIN_BUS_RUNTIME_SHARED_STATS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "bus/api/engine.h"
#include "bus/link/links.h"
#include "bus/pubsub/relay_parts.h"
#include "bus/runtime/bus.h"
#include "storage/base/mutex.h"

namespace skein::bus {

class SharedStats {
 public:
  SharedStats();

  // Call on the bus thread.
  void Update(const Links& links, const RelayCounters& publishing, const EngineStats& engine,
              uint64_t persist_failures);
  // Call on the bus thread at every tick. It visits all links, but only once per second.
  void SampleLinks(const Links& links, int64_t now_ms);
  // Any thread.
  BusStats Get() const;

 private:
  std::vector<uint8_t> kinds_;  // of the entries of BusStats::messages
  int64_t next_sample_ms_ = 0;
  mutable storage::Mutex mutex_;
  BusStats stats_ ABSL_GUARDED_BY(mutex_);
};

// Describes the links for CLUSTER LINKS. Call on the bus thread.
std::vector<LinkInfo> LinkInfos(const Links& links);
// Returns a serialized proto::NodeStatus that describes the waiting and rejected TLS handshakes.
std::string HandshakeStatus(const Links& links);

}  // namespace skein::bus

#endif  // SKEIN_BUS_RUNTIME_SHARED_STATS_H_
