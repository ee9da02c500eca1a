// Failovers in the default mode, after single replication connections have stalled. The next primary must serve in
// time, and have every write that a replica had received, unless that replica has failed too.
#ifndef SKEIN_TESTS_SIM_FAILOVERS_H_
#define SKEIN_TESTS_SIM_FAILOVERS_H_

#include <cstdint>

#include "tests/sim/scenario.h"

namespace skein::sim {

// Seeds from here on are such runs.
inline constexpr uint64_t kFailovers = 5000000000;

// `recovers`: false plants the error that an elected replica does not ask the others.
Outcome RunFailovers(uint64_t seed, bool recovers = true);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_FAILOVERS_H_
