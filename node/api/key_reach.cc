#include "node/api/key_reach.h"

#include <algorithm>
#include <string_view>

namespace skein::node {

bool UsesOnlyItsKeys(const CommandSpec& spec) {
  if (spec.scope != Scope::kShard || spec.keys.empty() || RunsScript(spec)) return false;
  // While a slot is being imported, RESTORE and RESTORE-ASKING check the memory of the whole node.
  if (std::string_view(spec.name).starts_with("restore")) return false;
  // The patterns of SORT name unknown keys, and the cursor of CLUSTERSCAN is not a key.
  return std::ranges::none_of(spec.keys, [](const KeySpec& keys) {
    return keys.unknown || (keys.flags & (KeySpec::kNotKey | KeySpec::kIncomplete)) != 0;
  });
}

}  // namespace skein::node
