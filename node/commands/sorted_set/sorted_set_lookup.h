// Lookup and reply helpers for sorted set commands.
#ifndef SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_LOOKUP_H_

#include <optional>

#include "node/commands/lookup.h"
#include "node/config/config.h"
#include "storage/keyspace/sorted_set.h"

namespace skein::node {

// Returns nullopt if `entry` is null or not a sorted set. In the latter case, sets *refused and replies WRONGTYPE.
inline std::optional<storage::SortedSet> AsSortedSet(Call& call, const storage::Entry* entry, bool* refused) {
  *refused = entry != nullptr && entry->type() != storage::ValueType::kSortedSet;
  if (*refused) call.reply->WrongType();
  if (entry == nullptr || *refused) return std::nullopt;
  return storage::SortedSet(*entry);
}

// The same, after looking up the command's first key for reading.
inline std::optional<storage::SortedSet> ReadSortedSet(Call& call, bool* refused) {
  return AsSortedSet(call, FindToRead(call, call.key(1)), refused);
}

// These write the array header for `count` members, and one member. With scores, RESP3 has pairs and RESP2 a flat
// array.
inline void MembersHead(Call& call, size_t count, bool with_scores) {
  call.reply->Array(with_scores && call.reply->resp() == 2 ? 2 * count : count);
}
inline void ReplyMember(Call& call, const storage::ScoredMember& member, bool with_scores) {
  if (with_scores && call.reply->resp() > 2) call.reply->Array(2);
  call.reply->Bulk(member.member);
  if (with_scores) call.reply->Double(member.score);
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_LOOKUP_H_
