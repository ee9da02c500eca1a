// The effects that replace a key with a complete value. See write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_RESTORE_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_RESTORE_EFFECTS_H_

#include <cstdint>
#include <string_view>

#include "storage/base/types.h"

namespace skein::storage {

class WriteContext;
class Entry;
struct Formula;

// "RESTORE key ms payload", where 0 ms means no expiration. Takes ownership of `value`, which is not a string.
// `payload` is its DUMP; if empty, it is computed here.
void RestoreValue(WriteContext& context, uint32_t db, const Key& key, Entry* value, UnixMillis expire_at,
                  std::string_view event, std::string_view payload = {});
// The same for a string. `decoded`: `value` does not point into the payload, and the log may read it with CopyOnce.
// Such a string is logged as a payload, and others as by SetString.
void RestoreString(WriteContext& context, uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at,
                   bool decoded, std::string_view payload);
// Like RestoreValue without an expiration time, for a computed result. `formula` may be null.
void StoreResult(WriteContext& context, uint32_t db, const Key& key, Entry* value, std::string_view event,
                 const Formula* formula);
// Replays a logged RESTORE. An unreadable payload leaves the key unchanged; the node that logged it could read it.
void RestorePayload(WriteContext& context, uint32_t db, const Key& key, UnixMillis expire_at, std::string_view payload,
                    std::string_view event);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_RESTORE_EFFECTS_H_
