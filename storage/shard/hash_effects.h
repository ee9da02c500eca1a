// The effects on hashes. Removing the last field deletes the key. Arguments must not point into the value. See
// write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_HASH_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_HASH_EFFECTS_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/base/types.h"

namespace skein::storage {

class WriteContext;

// "HSET key field value ...": also clears the fields' expiration times. Returns the number of new fields.
uint64_t HashSet(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> arguments,
                 std::string_view event);
// "HSETKEEP key field value ...": the same, but keeps the expiration times.
void HashSetKeepExpiry(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> arguments,
                       std::string_view event);
// "HDEL key field ...". Returns the number of fields removed.
uint64_t HashDelete(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> fields,
                    std::string_view event);
// "HPEXPIREAT key ms field ...". Missing fields are ignored.
void HashExpire(WriteContext& context, uint32_t db, const Key& key, UnixMillis at,
                std::span<const std::string_view> fields, std::string_view event);
// "HPERSIST key field ...".
void HashPersist(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> fields,
                 std::string_view event);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_HASH_EFFECTS_H_
