#include "bus/state/begins.h"

#include <algorithm>

#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

Begins BeginsAs(const proto::NodeState& state) {
  proto::NodeRecord own, other;
  if (!own.ParseFromString(state.own_record())) return Begins::kPrimary;
  const bool governed = own.has_configuration() && !own.configuration().ended();
  if (!own.primary_id().empty() || state.promoting_epoch() != 0 || governed) return Begins::kReplica;
  const bool followed =
      !own.id().empty() && std::any_of(state.nodes().begin(), state.nodes().end(), [&](const proto::KnownNode& known) {
        return other.ParseFromString(known.record()) && other.primary_id() == own.id();
      });
  return followed ? Begins::kPrimaryWithReplicas : Begins::kPrimary;
}

}  // namespace skein::bus
