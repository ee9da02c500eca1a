// What the list commands share: the list of a key, and its elements in replies.
#ifndef SKEIN_NODE_COMMANDS_LIST_LIST_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_LIST_LIST_LOOKUP_H_

#include <optional>

#include "node/commands/lookup.h"
#include "storage/keyspace/list.h"

namespace skein::node {

// The list of an entry that a command has found. Nothing if there is none (`entry` null), or if it holds something
// else: then *refused is set, and the reply is WRONGTYPE.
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
