// Runs in which operators move slots key by key between governed shards, and cancel such migrations, while nodes fail
// and shards fail over. Half of the seeds use the rules of write-commit in-sync, with leases and unsynced copies.
#ifndef SKEIN_TESTS_SIM_KEY_MOVE_RUNS_H_
#define SKEIN_TESTS_SIM_KEY_MOVE_RUNS_H_

#include <cstdint>

#include "tests/sim/scenario.h"

namespace skein::sim {

// Seeds from here on are such runs.
inline constexpr uint64_t kKeyMoveRuns = 6000000000;

Outcome RunKeyMoves(uint64_t seed);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_KEY_MOVE_RUNS_H_
