// How often members are checked and pinged. A small cluster checks every member on every tick. A large one checks only
// those that are due, in batches, so that the cost of a tick does not grow with the cluster.
#ifndef SKEIN_BUS_STATE_PACE_H_
#define SKEIN_BUS_STATE_PACE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "bus/state/clock.h"
#include "bus/state/table.h"

namespace skein::bus {

class Pace {
 public:
  // `table` must outlive this. More than `small` members are many (EngineOptions::small_cluster).
  Pace(NodeTable* table, size_t small, Clock clock) : table_(table), small_(small), clock_(clock) {}

  bool Many() const { return table_->size() > small_; }
  // The silence after which a member is pinged. It is longer in a large cluster, where gossip takes longer.
  int64_t Unheard() const { return Many() ? clock_.timeout() * 9 / 16 : clock_.timeout() / 2; }
  // The interval between the pings that cycle through all members.
  int64_t PingInterval() const { return std::clamp<int64_t>(clock_.timeout() / 20, 100, 1000); }

  // When to recheck a member that needs attention. A large cluster does not do so on every tick.
  int64_t Soon() const { return Together(clock_.now() + Relook()); }
  // Rounds a time up, so that a large cluster checks members in batches.
  int64_t Together(int64_t at_ms) const { return (at_ms / Relook() + 1) * Relook(); }
  // Schedules an early check of `node`.
  void Stir(const Node& node) const { table_->dues().Hasten(node.index, Soon()); }

 private:
  int64_t Relook() const { return !Many() ? 1 : std::max<int64_t>(1, clock_.timeout() / 16); }

  NodeTable* table_;
  size_t small_;
  const Clock clock_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_PACE_H_
