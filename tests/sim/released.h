// Plays nodes of earlier releases, which relay records whole but do not know all that stands in them: from the engine
// of such a node the fields of others are hidden under numbers that it does not know, and from others those that it
// fills itself.
#ifndef SKEIN_TESTS_SIM_RELEASED_H_
#define SKEIN_TESTS_SIM_RELEASED_H_

#include "bus/api/engine.h"

namespace skein::sim {

enum class Release : uint8_t {
  kPresent,
  kWithoutZones,  // eba7072: forms clusters, but does not look at zones, nor says whether it takes part
  kFirst,         // 4b1a1fa: knows of no cluster id either
};

// What such a node reads, and what it says; `knows_slots`: that anybody owns.
bus::MessagePtr ReadBy(Release release, const bus::MessagePtr& message);
bus::MessagePtr SaidBy(Release release, const bus::MessagePtr& message, bool knows_slots);
// What it leaves on its disk to the version after it.
bus::StatePtr WrittenBy(Release release, const bus::StatePtr& state);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_RELEASED_H_
