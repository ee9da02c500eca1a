// Lookup and reply helpers for list commands.
#ifndef SKEIN_NODE_COMMANDS_LIST_LIST_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_LIST_LIST_LOOKUP_H_

#include <optional>

#include "node/commands/lookup.h"
#include "storage/keyspace/list.h"

namespace skein::node {

// Returns nullopt if `entry` is null or not a list. In the latter case, sets *refused and replies WRONGTYPE.
inline std::optional<storage::List> AsList(Call& call, const storage::Entry* entry, bool* refused) {
  *refused = entry != nullptr && entry->type() != storage::ValueType::kList;
  if (*refused) call.reply->WrongType();
  if (entry == nullptr || *refused) return std::nullopt;
  return storage::List(*entry);
}

inline void ReplyElement(Call& call, const storage::ListElement& element) {
  if (element.is_number()) return call.reply->BulkInteger(element.number());
  call.reply->Bulk(element.text());
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_LIST_LIST_LOOKUP_H_
