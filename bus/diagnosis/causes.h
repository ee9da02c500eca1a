// Groups findings under the unreachable zones, hosts and nodes that cause them.
#ifndef SKEIN_BUS_DIAGNOSIS_CAUSES_H_
#define SKEIN_BUS_DIAGNOSIS_CAUSES_H_

#include <cstddef>
#include <span>
#include <vector>

#include "bus/diagnosis/diagnosis.h"

namespace skein::bus {

// A cause with its consequences, or a finding that stands alone and has neither nodes nor consequences.
struct FindingGroup {
  Finding summary;                        // at least as severe as each consequence
  std::vector<NodeIndex> nodes = {};      // that are unreachable
  std::vector<size_t> consequences = {};  // indexes of findings, ascending
};

// `findings` is the result of Diagnose for the same arguments. Each is in exactly one group, so causes that share a
// consequence are merged. The most severe group is first.
std::vector<FindingGroup> GroupByCause(const Topology& topology, std::span<const proto::NodeStatus* const> accounts,
                                       std::span<const Finding> findings);

}  // namespace skein::bus

#endif  // SKEIN_BUS_DIAGNOSIS_CAUSES_H_
