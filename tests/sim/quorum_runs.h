// Runs under write-commit quorum. The seed modulo 8 selects the kind:
// * 0: no faults. Switching, migrations and planned failovers must give clients no error.
// * 1 to 4: faults, migrations and failovers while the mode is on. Kinds 3 and 4 also lose disks and folders.
// * 5 and 6: the same while the mode is switched on and off.
// * 7: as 1, with TAKEOVER in every fourth run.
// A quarter of the runs of each kind read under a lease.
#ifndef SKEIN_TESTS_SIM_QUORUM_RUNS_H_
#define SKEIN_TESTS_SIM_QUORUM_RUNS_H_

#include <cstdint>
#include <string>

#include "tests/sim/quorum_plants.h"
#include "tests/sim/scenario.h"

namespace skein::sim {

// Seeds from here on are such runs.
inline constexpr uint64_t kQuorumRuns = 4000000000;

Outcome RunQuorum(uint64_t seed, QuorumPlant plant = QuorumPlant::kNone);
// The first violation of safety that `plant` causes in `count` seeds from `first` on, or "".
std::string FindPlant(QuorumPlant plant, uint64_t first, uint64_t count);

// The node timeouts from the silent loss of a primary or a replica until writes are acknowledged again.
double QuorumOutage(uint64_t seed, bool primary);
// The bus bytes per second that a node of an idle cluster sends; -1 if the cluster does not settle.
double QuorumIdleBytes(uint64_t seed, int nodes, bool quorum);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_QUORUM_RUNS_H_
