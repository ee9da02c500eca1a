// Sets the marks in this node's record by which a cluster grows and shrinks: its group's stage, and `leaving`.
#ifndef SKEIN_BUS_PLACEMENT_SCALING_H_
#define SKEIN_BUS_PLACEMENT_SCALING_H_

#include <cstdint>
#include <optional>

#include "bus/api/engine.h"
#include "bus/ownership/promotion.h"
#include "bus/state/clock.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class Scaling {
 public:
  // The pointers must outlive this object.
  Scaling(const NodeTable* table, OwnState* own, const ClusterStatus* status, const Promotion* promotion,
          EngineOptions* options, Clock clock, Outbox* out);

  // The wanted size of the cluster. Also changes form_primaries and form_replicas in the options.
  void On(uint64_t request, const ScaleCommand& c);
  // A changed mark is durable before the reply.
  void On(uint64_t request, MarkCommand c);
  // Call on every tick.
  void Tend();
  // The node that shall start a new group now, or null.
  const Node* NextFounder() const;
  // As configured, also on a node that takes no part because it has started with keys.
  ScaleCommand wanted() const {
    return scale_.value_or(ScaleCommand{options_->form_primaries, options_->form_replicas});
  }

 private:
  void SetStage(GroupStage stage, const char* why);
  void TendNewGroup();
  void TakePartAgain();

  const NodeTable* table_;
  OwnState* own_;
  const ClusterStatus* status_;
  const Promotion* promotion_;
  EngineOptions* options_;
  const Clock clock_;
  Outbox* out_;
  std::optional<ScaleCommand> scale_;
  int64_t next_scaling_look_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_SCALING_H_
