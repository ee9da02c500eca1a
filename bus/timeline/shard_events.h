// What this node records about its own shard: its promotion, its new primary, and as a primary the in-sync set.
#ifndef SKEIN_BUS_TIMELINE_SHARD_EVENTS_H_
#define SKEIN_BUS_TIMELINE_SHARD_EVENTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/fact.h"
#include "bus/timeline/entry.h"

namespace skein::bus::timeline {

class ShardEvents {
 public:
  // A kFailoverAsked with a `reason` announces that the next election restarts the shard. The reason says what this
  // node has done, and follows its name.
  void OnFact(const Fact& fact, int64_t now_ms);
  // Appends what has happened between two consecutive topologies.
  void OnTopology(const Topology& before, const Topology& after, int64_t now_ms, std::vector<Entry>* out);

 private:
  struct Request {
    FailoverCause cause;
    int64_t first_ms, last_ms;
    std::string restart;
  };

  void CompareInSync(const Topology& before, const Topology& after, std::vector<Entry>* out);

  std::optional<Request> request_;
  std::optional<Fact> elected_;                  // until the promotion is complete
  std::map<std::string, std::string> removals_;  // the reasons, by the IDs of in-sync nodes
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_SHARD_EVENTS_H_
