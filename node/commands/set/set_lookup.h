// What the set commands share: the set of a key.
#ifndef SKEIN_NODE_COMMANDS_SET_SET_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_SET_SET_LOOKUP_H_

#include <optional>

#include "node/commands/lookup.h"
#include "storage/keyspace/set.h"

namespace skein::node {

// The set of an entry that a command has found. Nothing if there is none (`entry` null), or if it holds something else:
// then *refused is set, and the reply is WRONGTYPE.
inline std::optional<storage::Set> AsSet(Call& call, const storage::Entry* entry, bool* refused) {
  *refused = entry != nullptr && entry->type() != storage::ValueType::kSet;
  if (*refused) call.reply->WrongType();
  if (entry == nullptr || *refused) return std::nullopt;
  return storage::Set(*entry);
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SET_SET_LOOKUP_H_
