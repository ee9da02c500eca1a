// A replica learns in two ways, in either order, that its shard has gained a slot: from the topology, and from its
// primary's report. A report without the change shows that the replica has missed the slot's absence. The bus thread.
#ifndef SKEIN_BUS_PUBSUB_SLOT_GAINS_H_
#define SKEIN_BUS_PUBSUB_SLOT_GAINS_H_

#include <cstdint>
#include <span>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "bus/api/topology.h"

namespace skein::bus {

// The slots that this node's shard has in `after` but not in `before`. None if the node has changed its shard.
std::vector<SlotRange> GainedSlots(const Topology& before, const Topology& after);

class SlotGains {
 public:
  // A report that is later than this counts as one of another move.
  static constexpr int64_t kMatchWithinMs = 5000;

  void OnSeen(std::span<const SlotRange> gained, int64_t now_ms) { Match(gained, Source::kTopology, now_ms); }
  // Returns the slots whose arrival this node has not seen.
  std::vector<SlotRange> OnReported(std::span<const SlotRange> gained, int64_t now_ms) {
    return Match(gained, Source::kReport, now_ms);
  }

 private:
  enum class Source : uint8_t { kTopology, kReport };
  struct Gain {
    Source source;
    int64_t at_ms;
  };

  std::vector<SlotRange> Match(std::span<const SlotRange> gained, Source source, int64_t now_ms);

  absl::flat_hash_map<uint16_t, Gain> unmatched_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_SLOT_GAINS_H_
