// The part of ZADD that GEOADD shares.
#ifndef SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_ADD_H_
#define SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_ADD_H_

#include <span>

#include "node/api/call.h"
#include "storage/values/sorted_block.h"

namespace skein::node {

struct AddOptions {
  bool only_new = false, only_present = false;    // NX, XX
  bool only_greater = false, only_less = false;   // GT, LT
  bool count_changed = false, increment = false;  // CH, INCR
};

// Adds the members to the command's first key, and replies as ZADD does. The options must be compatible.
void AddToSortedSet(Call& call, const AddOptions& options, std::span<const storage::ScoredMember> members);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_ADD_H_
