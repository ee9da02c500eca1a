// Keeps slots and data away from nodes with cluster-witness.
#ifndef SKEIN_BUS_PLACEMENT_WITNESS_H_
#define SKEIN_BUS_PLACEMENT_WITNESS_H_

#include <string>

#include "bus/api/command.h"
#include "bus/state/table.h"

namespace skein::bus {

// The error for a command that would give a witness slots, a primary or a replica, or "".
std::string WhyNotForWitness(const NodeTable& table, const OperatorCommand& command);

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_WITNESS_H_
