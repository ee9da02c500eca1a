// The state of a standby cluster's link (docs/standby.md), as the doctor, the metrics and the console show it.
#ifndef SKEIN_BUS_DIAGNOSIS_STANDBY_LINK_H_
#define SKEIN_BUS_DIAGNOSIS_STANDBY_LINK_H_

#include <span>

#include "proto/bus.pb.h"

namespace skein::bus {

// Returns the newest report among the members' statuses, which may be null. Null if the cluster accepts writes.
const proto::NodeStatus::Standby* StandbyLinkOf(std::span<const proto::NodeStatus* const> statuses);

}  // namespace skein::bus

#endif  // SKEIN_BUS_DIAGNOSIS_STANDBY_LINK_H_
