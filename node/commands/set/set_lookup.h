// Lookup helper for set commands.
#ifndef SKEIN_NODE_COMMANDS_SET_SET_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_SET_SET_LOOKUP_H_

#include <optional>

#include "node/commands/lookup.h"
#include "storage/keyspace/set.h"

namespace skein::node {

// Returns nullopt if `entry` is null or not a set. In the latter case, sets *refused and replies WRONGTYPE.
inline std::optional<storage::Set> AsSet(Call& call, const storage::Entry* entry, bool* refused) {
  *refused = entry != nullptr && entry->type() != storage::ValueType::kSet;
  if (*refused) call.reply->WrongType();
  if (entry == nullptr || *refused) return std::nullopt;
  return storage::Set(*entry);
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SET_SET_LOOKUP_H_
