// Whether a node would expose data that another one protects.
#ifndef SKEIN_BUS_DIAGNOSIS_ACCESS_RULES_H_
#define SKEIN_BUS_DIAGNOSIS_ACCESS_RULES_H_

#include <string>

#include "proto/bus.pb.h"

namespace skein::bus {

// Why `target` must not get the data of `source` automatically, as a clause about the target. Empty if every login that
// reaches data on the target has the same or unrestricted permissions on the source. Rules that cannot be compared
// count as weaker.
std::string WhyWeaker(const proto::NodeStatus& target, const proto::NodeStatus& source);

}  // namespace skein::bus

#endif  // SKEIN_BUS_DIAGNOSIS_ACCESS_RULES_H_
