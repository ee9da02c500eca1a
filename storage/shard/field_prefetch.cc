#include "storage/shard/field_prefetch.h"

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/sorted_set.h"

namespace skein::storage {

FieldHint PrefetchPiece(const Keyspace& keyspace, uint32_t db, const Key& key, std::string_view field) {
  const Entry* const entry = keyspace.db(db).Find(key);
  if (entry == nullptr) return {};
  const uint64_t hash = HashKey(field);
  if (entry->type() == ValueType::kSortedSet) return {.members = SortedSet(*entry).Prefetch(hash), .hash = hash};
  if (!Hash::IsIn(*entry)) return {};
  const PackedPairs piece = Hash(*entry).PieceOf(hash);
  piece.PrefetchTags();
  return {.piece = piece.data(), .hash = hash};
}

void PrefetchField(const FieldHint& hint) {
  if (hint.piece != nullptr) PackedPairs(hint.piece).PrefetchPair(PackedPairs::TagOf(hint.hash));
  if (hint.members != nullptr) hint.members->PrefetchLeaf(hint.hash);
}

}  // namespace skein::storage
