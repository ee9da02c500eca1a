// The effects on sets. Removing the last member deletes the key. Arguments must not point into the value. See
// write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_SET_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_SET_EFFECTS_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/base/types.h"

namespace skein::storage {

class WriteContext;

// "SADD key member ...". Returns the number of new members, and logs nothing if that is 0.
uint64_t SetAdd(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> members,
                std::string_view event);
// "SREM key member ...". Returns the number of members removed.
uint64_t SetRemove(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> members,
                   std::string_view event);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SET_EFFECTS_H_
