// What the sorted set commands share: the sorted set of a key, and how members are shown.
#ifndef SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_LOOKUP_H_

#include <optional>

#include "node/commands/lookup.h"
#include "node/config/config.h"
#include "storage/keyspace/sorted_set.h"

namespace skein::node {

// The sorted set of an entry that a command has found. Nothing if there is none (`entry` null), or if it holds
// something else: then *refused is set, and the reply is WRONGTYPE.
inline std::optional<storage::SortedSet> AsSortedSet(Call& call, const storage::Entry* entry, bool* refused) {
  *refused = entry != nullptr && entry->type() != storage::ValueType::kSortedSet;
  if (*refused) call.reply->WrongType();
  if (entry == nullptr || *refused) return std::nullopt;
  return storage::SortedSet(*entry);
}

// The same of the command's first key, which it only reads.
inline std::optional<storage::SortedSet> ReadSortedSet(Call& call, bool* refused) {
  return AsSortedSet(call, FindToRead(call, call.key(1)), refused);
}

// The head of a reply of so many members, and one of them. With their scores they are pairs in RESP3, and else follow
// each other.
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
