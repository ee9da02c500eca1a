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

// Tells the gains of a slot apart: the shard's config epoch, or the least that outranks the previous owners. It is
// higher each time that the slot returns.
uint64_t EpochOfGain(const Topology& before, const Topology& after, std::span<const SlotRange> gained);

// Holds at most one entry for each slot.
class SlotGains {
 public:
  void OnSeen(std::span<const SlotRange> gained, uint64_t epoch) { Match(gained, Source::kTopology, epoch); }
  // Returns the slots whose arrival this node has not seen.
  std::vector<SlotRange> OnReported(std::span<const SlotRange> gained, uint64_t epoch) {
    return Match(gained, Source::kReport, epoch);
  }

 private:
  enum class Source : uint8_t { kTopology, kReport };
  struct Gain {
    Source source;
    uint64_t epoch;
  };

  std::vector<SlotRange> Match(std::span<const SlotRange> gained, Source source, uint64_t epoch);

  absl::flat_hash_map<uint16_t, Gain> unmatched_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_SLOT_GAINS_H_
