// Runs in which slots move by atomic migration. A seed chooses one of four kinds:
// * seed % 8 == 0: no faults, while the cluster grows and shrinks. Clients must see nothing but short pauses.
// * seed % 8 == 1: one side of a migration dies for good. All slots must be served again without an operator.
// * seed % 8 == 2: the network splits in two while several owners come or go at once.
// * else: several migrations at once, with faults aimed at the instants between their steps.
#ifndef SKEIN_TESTS_SIM_MIGRATIONS_H_
#define SKEIN_TESTS_SIM_MIGRATIONS_H_

#include <cstdint>

#include "tests/sim/migration_jobs.h"
#include "tests/sim/scenario.h"

namespace skein::sim {

// Seeds from here on are such runs.
inline constexpr uint64_t kMigrations = 3000000000;

Outcome RunMigrations(uint64_t seed, JobPlant plant = JobPlant::kNone);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_MIGRATIONS_H_
