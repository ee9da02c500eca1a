// Notices when the slots of one shard stop being served, and when they are served again. The cluster's state shows that
// only after the node timeout, if at all.
#ifndef SKEIN_BUS_TIMELINE_SLOT_OUTAGES_H_
#define SKEIN_BUS_TIMELINE_SLOT_OUTAGES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "bus/timeline/entry.h"

namespace skein::bus::timeline {

// Whether this node reaches fewer than half of the members. It may then be the one that is cut off.
bool IsInMinority(const Topology& topology);

class SlotOutages {
 public:
  // An outage that a failover or a new link ends sooner is not recorded.
  static constexpr int64_t kShortestMs = 2000;

  // Appends each beginning and end that this topology shows, as an entry with a condition. A beginning is dated to the
  // loss of the primary. `unix_ms` is this node's own clock.
  void OnTopology(const Topology& topology, int64_t now_ms, int64_t unix_ms, std::vector<Draft>* out);
  // Whether an outage goes on although its primary is back.
  bool awaits_copy() const { return awaits_copy_; }

 private:
  struct Shard {
    std::vector<SlotRange> lost;            // empty while the slots are served
    std::optional<int64_t> since_ms;        // when its primary was lost
    std::optional<uint64_t> configuration;  // its number when the outage began
  };

  // By their first slot, which outlasts a failover. A shard is missing until its in-sync copies have all been
  // reachable. The key kSlots stands for all shards, while this node is in a minority.
  std::map<uint16_t, Shard> shards_;
  bool awaits_copy_ = false;
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_SLOT_OUTAGES_H_
