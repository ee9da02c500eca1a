// Simulates earlier releases, which relay records unchanged but do not know all their fields. Newer fields are moved to
// unknown field numbers, both in what such a node receives and in its own record.
#ifndef SKEIN_TESTS_SIM_RELEASED_H_
#define SKEIN_TESTS_SIM_RELEASED_H_

#include "bus/api/engine.h"

namespace skein::sim {

enum class Release : uint8_t {
  kPresent,
  kWithoutZones,  // eba7072: forms clusters, but does not look at zones, nor says whether it takes part
  kFirst,         // 4b1a1fa: knows of no cluster id either
};

// Convert the messages that such a node receives and sends. `knows_slots`: it knows of a slot owner.
bus::MessagePtr ReadBy(Release release, const bus::MessagePtr& message);
bus::MessagePtr SaidBy(Release release, const bus::MessagePtr& message, bool knows_slots);
// The state file that it leaves for an upgrade.
bus::StatePtr WrittenBy(Release release, const bus::StatePtr& state);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_RELEASED_H_
