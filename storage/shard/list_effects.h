// The effects on lists, whose indexes start at 0. Removing the last element deletes the key. Arguments must not point
// into the value. See write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_LIST_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_LIST_EFFECTS_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/base/types.h"

namespace skein::storage {

class WriteContext;
enum class ListEnd : uint8_t;

// "LPUSH key element ..." or "RPUSH key element ...". Returns the new length.
uint64_t ListPush(WriteContext& context, uint32_t db, const Key& key, ListEnd end,
                  std::span<const std::string_view> elements);
// "LPOP key count" or "RPOP key count": removes up to `count` elements.
void ListPop(WriteContext& context, uint32_t db, const Key& key, ListEnd end, uint64_t count);
// "LSET key index element". Does nothing if the index is out of range.
void ListSet(WriteContext& context, uint32_t db, const Key& key, uint64_t index, std::string_view element);
// "LINSERT key index element": the new element gets this index. Does nothing if it exceeds the length.
void ListInsert(WriteContext& context, uint32_t db, const Key& key, uint64_t index, std::string_view element);
// "LREM key count element", as in Redis. Returns the number of elements removed.
uint64_t ListRemove(WriteContext& context, uint32_t db, const Key& key, int64_t count, std::string_view element);
// "LTRIM key first last": keeps this inclusive range.
void ListTrim(WriteContext& context, uint32_t db, const Key& key, uint64_t first, uint64_t last);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_LIST_EFFECTS_H_
