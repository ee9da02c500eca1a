// The effects on strings. See write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_STRING_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_STRING_EFFECTS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"

namespace skein::storage {

class WriteContext;
struct Formula;

// "SET key value [PXAT ms]": replaces a value of any type. Integers get the int encoding, as in Redis. With the event
// "set" and an expiration time, observers also see "expire".
void SetString(WriteContext& context, uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at,
               std::string_view event);
// Like SetString without an expiration time, for `size` bytes that `compute` writes, if possible directly into the
// key's new memory. It may read the key's old value.
void SetComputedString(WriteContext& context, uint32_t db, const Key& key, size_t size,
                       absl::FunctionRef<void(char*)> compute, const Formula& formula);
// "SET key value KEEPTTL", for a number.
void SetInteger(WriteContext& context, uint32_t db, const Key& key, int64_t value, std::string_view event);
// "SET key value KEEPTTL".
void SetStringKeepExpiry(WriteContext& context, uint32_t db, const Key& key, std::string_view value,
                         std::string_view event, const Formula* formula = nullptr);
// "APPEND key suffix": creates the key if needed, and returns the new length. The caller checks type and size limit.
size_t AppendString(WriteContext& context, uint32_t db, const Key& key, std::string_view suffix);
// "SETRANGE key offset bytes": pads with zero bytes, and returns the new length.
size_t SetRange(WriteContext& context, uint32_t db, const Key& key, size_t offset, std::string_view bytes,
                std::string_view event = "setrange");

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_STRING_EFFECTS_H_
