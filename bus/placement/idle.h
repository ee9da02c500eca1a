// Which nodes formation, replica placement and scaling may use.
#ifndef SKEIN_BUS_PLACEMENT_IDLE_H_
#define SKEIN_BUS_PLACEMENT_IDLE_H_

#include <algorithm>

#include "bus/api/location.h"
#include "bus/ownership/promotion.h"
#include "bus/state/node.h"
#include "bus/state/own_state.h"
#include "bus/state/table.h"

namespace skein::bus {

// False if the node has opted out, for example because it holds keys that it would lose.
inline bool MayTakePart(const Node& node) { return node.record().may_form; }

// Whether `node` is reachable and serves nothing. `own` and `promotion` matter only if it is this node.
inline bool IsIdle(const Node& node, const OwnState& own, const Promotion& promotion) {
  const Record& record = node.record();
  if (!record.primary() || !record.stake().empty() || node.owned != 0) return false;
  if (node.self) {
    return own.slots().claimed().none() && own.record().primary_id().empty() && !promotion.pending() &&
           !own.slots().releasing() && own.importing().empty() && own.transfers().empty();
  }
  return !node.fail && !node.pfail && node.link() != 0;
}

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_IDLE_H_
