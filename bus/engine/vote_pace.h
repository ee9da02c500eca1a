// Limits how often a node saves its state for votes. Each write contains all members, and a voter serves all shards, so
// a write for every vote would make an event that affects all shards cost each voter a quadratic number of bytes.
//
// A vote is still sent only after it is saved. To other nodes, the delay looks like a slow disk.
#ifndef SKEIN_BUS_ENGINE_VOTE_PACE_H_
#define SKEIN_BUS_ENGINE_VOTE_PACE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace skein::bus {

class VotePace {
 public:
  // The file of a cluster up to this size is too small to be worth any delay.
  static constexpr size_t kFewMembers = 32;
  // A burst covers one migration and one failover. After it, there is one write per interval.
  static constexpr int64_t kBurst = 16, kIntervalMs = 100;

  // Returns whether a write may begin now, and if so, counts it.
  bool Admit(size_t members, int64_t now_ms) {
    if (members <= kFewMembers) return true;
    const int64_t refilled_ms = std::max(refilled_ms_, now_ms) + kIntervalMs;
    if (refilled_ms - now_ms > kBurst * kIntervalMs) return false;
    refilled_ms_ = refilled_ms;
    return true;
  }

 private:
  int64_t refilled_ms_ = INT64_MIN;  // when a whole burst is available again
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_VOTE_PACE_H_
