// What the cluster's role in a standby link (docs/standby.md) means for commands.
#ifndef SKEIN_NODE_API_STANDBY_GATE_H_
#define SKEIN_NODE_API_STANDBY_GATE_H_

#include <cstdint>

namespace skein::node {

inline constexpr char kIsStandby[] = "READONLY You can't write against a standby cluster.";
inline constexpr char kStandbyLacksSlot[] = "LOADING This standby cluster is still copying these keys from its source";

struct StandbyGate {
  uint64_t generation = 0;  // 0: the cluster accepts writes
  bool yielding = false;    // The cluster still has its own data, so slots without a position can be read.

  bool read_only() const { return generation != 0; }
  bool operator==(const StandbyGate&) const = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_STANDBY_GATE_H_
