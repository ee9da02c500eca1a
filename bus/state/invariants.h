// Invariants that a node asserts for the values that it creates. It rejects messages and state files that violate them.
#ifndef SKEIN_BUS_STATE_INVARIANTS_H_
#define SKEIN_BUS_STATE_INVARIANTS_H_

#include <algorithm>
#include <cstdint>

#include "bus/state/configuration.h"
#include "bus/state/node.h"

namespace skein::bus {

// The limit for epochs and ballots in a state file. It is far above any value that a command or message can set, and
// far from overflowing.
inline constexpr uint64_t kMaxSavedCounter = uint64_t{3} << 62;

inline uint64_t HighestEpochOf(const Record& record) {
  return std::max(
      {record.config_epoch, record.reserved_epoch, record.configuration != nullptr ? record.configuration->epoch : 0});
}

namespace quorum {

// A configuration with this number has no successor.
inline constexpr uint64_t kMaxNumber = uint64_t{1} << 62;

// Why `next` must not be chosen after `base`; null if it may be.
inline const char* WhyNotSuccessor(const Configuration& base, const Configuration& next) {
  const auto has_primary = [&](const Configuration& c) {
    return std::ranges::count(c.members, next.primary, &Member::node) != 0;
  };
  if (!next.IsSuccessorOf(base)) return "the configuration number does not follow";
  if (next.epoch < base.epoch) return "the epoch decreases";
  const bool restarts = next.takeovers > base.takeovers;  // see quorum_wiring/shard_restart.h
  if ((!restarts && !has_primary(base)) || (!next.ended && !has_primary(next))) return "the primary is not a member";
  if (next.primary != base.primary && next.term == base.term) return "a term has two primaries";
  return nullptr;
}

}  // namespace quorum
}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_INVARIANTS_H_
