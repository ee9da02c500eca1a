// DNS lookups for one loop's outgoing flows. The resolver can block indefinitely, so it has its own thread, which the
// loop never waits for, even at shutdown. Call on the loop's thread.
#ifndef SKEIN_NODE_REPLICATION_WIRE_NAME_LOOKUP_H_
#define SKEIN_NODE_REPLICATION_WIRE_NAME_LOOKUP_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "bus/util/resolver.h"

namespace skein::node {

class FlowDial;
class LoopReplication;

class NameLookup {
 public:
  explicit NameLookup(LoopReplication* loop);
  NameLookup(const NameLookup&) = delete;
  NameLookup& operator=(const NameLookup&) = delete;

  // Calls the dial's OnResolved later, unless `*dial` is null by then. Concurrent requests for a name share one lookup.
  void Find(const std::string& host, std::shared_ptr<FlowDial*> dial);
  void Stop() { resolver_.Stop(); }

 private:
  struct Lookup {
    std::string host;
    std::vector<std::shared_ptr<FlowDial*>> dials;
  };
  void OnFound(uint64_t id, const bus::Resolved& found);

  std::map<uint64_t, Lookup> lookups_;
  uint64_t next_ = 0;
  bus::Resolver resolver_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_WIRE_NAME_LOOKUP_H_
