// The effects on keys of any type. See write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_KEY_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_KEY_EFFECTS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "storage/base/types.h"

namespace skein::storage {

class WriteContext;
class Expiration;

// "PEXPIREAT key ms". For a time in the past, the caller deletes the key instead.
void SetKeyExpiry(WriteContext& context, uint32_t db, const Key& key, UnixMillis at);
// "PERSIST key". Returns false if the key has no expiration time.
bool ClearKeyExpiry(WriteContext& context, uint32_t db, const Key& key);
// "RENAME from to": moves the value and its expiration time, replacing `to`. Both keys belong to this shard.
void RenameKey(WriteContext& context, uint32_t db, const Key& from, const Key& to);
// "MOVE key db". Does nothing if the key exists in `to_db`.
void MoveKey(WriteContext& context, uint32_t db, const Key& key, uint32_t to_db);
// "COPY from to DB n REPLACE": also copies the expiration time.
void CopyKey(WriteContext& context, uint32_t db, const Key& from, uint32_t to_db, const Key& to);
// "SWAPDB a b".
void SwapDb(WriteContext& context, uint32_t a, uint32_t b);
// "DEL key" for up to `count` keys of the slot, without notifying observers. Returns whether to call it again.
bool DeleteInSlot(WriteContext& context, uint32_t db, uint16_t slot, size_t count);
// "DEL key". Returns false if the key does not exist. An expired key counts as missing, and is left to `expiration`.
bool DeleteKey(WriteContext& context, Expiration& expiration, uint32_t db, const Key& key, std::string_view event);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_KEY_EFFECTS_H_
