#include "storage/shard/sorted_set_effects.h"

#include <algorithm>
#include <cstddef>
#include <deque>

#include "absl/container/inlined_vector.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"
#include "storage/shard/remove_elements.h"

namespace skein::storage {

void SortedSetAdd(WriteContext& context, uint32_t db, const Key& key, std::span<const ScoredMember> members,
                  std::string_view event) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (members.empty() || (at && !HasType(context, *at.entry(), ValueType::kSortedSet))) return;
  std::deque<Decimal> scores;
  absl::InlinedVector<std::string_view, 8> arguments;
  if (context.RecordsEffects()) {
    for (const ScoredMember& member : members) {
      arguments.push_back(scores.emplace_back(Decimal::OfScore(member.score)).text());
      arguments.push_back(member.member);
    }
  }
  if (!context.Append(db, key.slot, Verb::kSortedSetAdd, event, {key.bytes}, arguments)) return;
  const auto add = [&](Entry* entry) {
    for (const ScoredMember& member : members) {
      bool added;
      entry = SortedSetOps::Set(entry, member, context.limits().sorted_set, &added);
    }
    return entry;
  };
  if (at) {
    database.Edit(key, at, add);
  } else {
    size_t bytes = 0;
    for (const ScoredMember& member : members) bytes += SortedBlock::SizeOf(member.member);
    const size_t room = SortedBlock::RoomFor(members.size(), bytes);
    database.Insert(key, add(SortedSetOps::New(key.bytes, kNoExpiry, context.access().Next(nullptr), room)));
  }
  context.Announce(db, key, event, true);
}

uint64_t SortedSetRemove(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> members,
                         std::string_view event) {
  return RemoveElements<SortedSet, SortedSetOps>(context, db, key, ValueType::kSortedSet, Verb::kSortedSetRemove,
                                                 members, event);
}

void SortedSetRemoveRange(WriteContext& context, uint32_t db, const Key& key, uint64_t begin, uint64_t end,
                          std::string_view event) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kSortedSet)) return;
  const uint64_t size = SortedSet(*at.entry()).size();
  const RankRange range{begin, std::min(end, size)};
  if (range.begin >= range.end) return;
  if (!context.Append(db, key.slot, Verb::kSortedSetRemoveRange, event,
                      {key.bytes, Decimal(static_cast<int64_t>(range.begin)).text(),
                       Decimal(static_cast<int64_t>(range.end - 1)).text()})) {
    return;
  }
  const bool all = range.size() == size;
  // Deleting the key is faster than removing every member.
  if (!all) database.Edit(key, at, [&](Entry* entry) { return SortedSetOps::EraseRange(entry, range); });
  AnnounceShrunk(context, db, key, event, all);
}

}  // namespace skein::storage
