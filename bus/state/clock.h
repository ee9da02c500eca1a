// The time of the present step and the node timeout, as the parts of the engine see them.
#ifndef SKEIN_BUS_STATE_CLOCK_H_
#define SKEIN_BUS_STATE_CLOCK_H_

#include <cstdint>

#include "bus/api/engine.h"
#include "bus/state/node.h"

namespace skein::bus {

class Clock {
 public:
  // Both belong to the engine, which changes them, and must outlive this.
  Clock(const Now* now, const EngineOptions* options) : now_(now), options_(options) {}

  int64_t now() const { return now_->mono_ms; }  // in milliseconds, like all times of the engine
  int64_t unix_ms() const { return now_->unix_ms; }
  int64_t timeout() const { return options_->node_timeout_ms; }
  // How long a lease of `node` lasts, and so every promise to it.
  int64_t LeaseOf(const Node& node) const { return node.record().lease_ms != 0 ? node.record().lease_ms : timeout(); }

 private:
  const Now* now_;
  const EngineOptions* options_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_CLOCK_H_
