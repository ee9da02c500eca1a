// Turns whole keys into the effects that create them, and writes effects for SlotExport. Any thread.
#ifndef SKEIN_STORAGE_SHARD_SLOT_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_SLOT_EFFECTS_H_

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "storage/log/effect.h"
#include "storage/rdb/item.h"
#include "storage/shard/effect_rows.h"

namespace skein::storage {

// Receives an effect whose arguments are `words`, which begin with the key, and then `rest`. Both are valid only during
// the call.
using EmitEffect = absl::FunctionRef<void(Verb verb, LoggedEffect::Words words, LoggedEffect::Words rest)>;

// Produces the effects that create a key that does not exist, without any DUMP payload. A string is one SET, and a
// collection is added in batches.
void ForEachPlainEffect(const RdbItem& item, EmitEffect sink);

// Returns an error if the system would refuse the memory for so many copies of a large effect.
absl::Status CheckEffectMemory(LoggedEffect::Words words, LoggedEffect::Words rest, size_t copies);

// All three append to *out in the form of a record's body.
void WriteEffect(Verb verb, LoggedEffect::Words words, LoggedEffect::Words rest, std::string* out);
void WriteSelect(uint32_t db, std::string* out);
// Writes the effects that create the key. The selected database must be item.db. For `send`, see EncodePiece.
absl::Status WriteKey(const RdbItem& item, std::string* out, absl::FunctionRef<void()> send);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SLOT_EFFECTS_H_
