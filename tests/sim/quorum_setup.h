// The cluster and the kinds of fault that the seed of a quorum run selects (quorum_runs.h).
#ifndef SKEIN_TESTS_SIM_QUORUM_SETUP_H_
#define SKEIN_TESTS_SIM_QUORUM_SETUP_H_

#include <cstdint>
#include <utility>

#include "bus/api/engine.h"
#include "bus/state/ids.h"

namespace skein::sim {

struct QuorumSetup {
  enum Birth : uint8_t { kWhole, kByCommands, kByItself };

  explicit QuorumSetup(uint64_t seed) : calm(seed % 8 == 0), switches(calm || seed % 8 == 5 || seed % 8 == 6) {
    bus::Random random(~seed);
    destroys = seed % 8 == 3 || seed % 8 == 4 || seed % 8 == 6;
    damages = seed % 8 == 2;
    takes_over = seed % 32 == 7;
    leases = seed / 8 % 4 == 1;
    owners = 1 + static_cast<int>(random.Below(3));
    empty = static_cast<int>(random.Below(2));
    replicas = random.Below(6) == 0 ? 0 : 1 + static_cast<int>(random.Below(2));
    birth = static_cast<Birth>(random.Below(3));
    if (birth != kWhole) owners += std::exchange(empty, 0);
    options.node_timeout_ms = calm ? 2000 : 500;
    options.require_full_coverage = random.Below(3) == 0;
    options.small_cluster = random.Below(5) == 0 ? 1 : 64;
    options.allow_replica_migration = !destroys && !damages;
    options.quorum = !switches || random.Below(2) == 0;
    options.min_replicas = replicas > 0 && random.Below(3) == 0;
    options.quorum_timeout_ms = random.Below(4) == 0 ? 0 : options.node_timeout_ms * 2 / 5;
    options.unattended = seed / 32 % 3 == 2;
    if (birth != kByItself) return;
    options.seeds = {{"skein", 17000}};
    options.form_primaries = owners;
    options.form_replicas = replicas;
  }
  int nodes() const { return (owners + empty) * (1 + replicas); }

  bool calm, switches, destroys, damages, takes_over, leases;
  int owners, empty, replicas;
  Birth birth;
  bus::EngineOptions options;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_QUORUM_SETUP_H_
