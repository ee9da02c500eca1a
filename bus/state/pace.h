// How often members are looked at and asked. Of few each is by every tick; of many only those that are due, many by the
// same tick, so that the cost of a tick does not grow with the cluster.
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
  // After so long a silence a member is asked whether it lives. Of many, what others say may take a little longer.
  int64_t Unheard() const { return Many() ? clock_.timeout() * 9 / 16 : clock_.timeout() / 2; }
  // Between two pings of the rounds over all members.
  int64_t PingInterval() const { return std::clamp<int64_t>(clock_.timeout() / 20, 100, 1000); }

  // When a member that needs attention is looked at again: of many none by every tick.
  int64_t Soon() const { return Together(clock_.now() + Relook()); }
  // Of many members those that are due at about the same time are looked at by the same tick.
  int64_t Together(int64_t at_ms) const { return (at_ms / Relook() + 1) * Relook(); }
  // Something happened to `node` that must be looked at.
  void Stir(const Node& node) const { table_->dues().Hasten(node.index, Soon()); }

 private:
  int64_t Relook() const { return !Many() ? 1 : std::max<int64_t>(1, clock_.timeout() / 16); }

  NodeTable* table_;
  size_t small_;
  const Clock clock_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_PACE_H_
