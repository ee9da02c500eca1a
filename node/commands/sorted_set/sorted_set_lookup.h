// What the sorted set commands share: the sorted set of a key, and how members are shown.
#ifndef SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_LOOKUP_H_

#include <optional>
#include <span>
#include <string_view>

#include "node/commands/lookup.h"
#include "node/config/config.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/shard/difference.h"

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

// The key holds these members, which are in their order, whatever it held before; without any it goes. They may be
// views of what it held, or of the keys in `sources`. Replies with their number.
inline void StoreSortedSet(Call& call, const storage::Key& to, Args sources,
                           std::span<const storage::ScoredMember> members, std::string_view event) {
  if (members.empty()) {
    call.shard->Delete(call.caller.db, to, "del", /*lazy=*/true);
  } else if (!storage::StoreSortedSetAsDifference(*call.shard, {call.caller.db, to, sources, event}, members)) {
    storage::Entry* const set = storage::SortedSetOps::Of(to.bytes, members, call.config->value_limits().sorted_set);
    call.shard->Restore(call.caller.db, to, set, storage::kNoExpiry, event);
  }
  call.reply->Integer(static_cast<int64_t>(members.size()));
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_LOOKUP_H_
