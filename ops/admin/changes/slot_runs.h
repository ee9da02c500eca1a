// A short form of a set of slots. A storage shard has every n-th slot, which plain ranges would list one by one. Pure.
#ifndef SKEIN_OPS_ADMIN_CHANGES_SLOT_RUNS_H_
#define SKEIN_OPS_ADMIN_CHANGES_SLOT_RUNS_H_

#include <optional>
#include <string>
#include <string_view>

#include "ops/admin/base/cluster_map.h"

namespace skein::admin {

// Returns a JSON array of [first,last,step], such as "[[0,99,1],[101,199,2]]".
std::string SlotRunsText(const Slots& slots);
std::optional<Slots> ParseSlotRuns(std::string_view text);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_CHANGES_SLOT_RUNS_H_
