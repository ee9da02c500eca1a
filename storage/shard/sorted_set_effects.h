// The effects on sorted sets. Removing the last member deletes the key. Arguments must not point into the value. See
// write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_SORTED_SET_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_SORTED_SET_EFFECTS_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/base/types.h"

namespace skein::storage {

class WriteContext;
struct ScoredMember;

// "ZADD key score member ...". No score may be NaN. Does nothing without members.
void SortedSetAdd(WriteContext& context, uint32_t db, const Key& key, std::span<const ScoredMember> members,
                  std::string_view event);
// "ZREM key member ...". Returns the number of members removed.
uint64_t SortedSetRemove(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> members,
                         std::string_view event);
// "ZREMRANGEBYRANK key first last": removes the ranks [begin, end), as far as they exist.
void SortedSetRemoveRange(WriteContext& context, uint32_t db, const Key& key, uint64_t begin, uint64_t end,
                          std::string_view event);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SORTED_SET_EFFECTS_H_
