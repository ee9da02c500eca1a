// The rows and verbs of the effects of module types. Each type also has a RESTORE of its own record level.
#ifndef SKEIN_STORAGE_SHARD_MODULE_ROWS_H_
#define SKEIN_STORAGE_SHARD_MODULE_ROWS_H_

#include <cstddef>
#include <string_view>

#include "storage/modules/registry.h"
#include "storage/shard/effect_rows.h"

namespace skein::storage {

// `effect` is an index into ModuleType::effects, which ModuleEffectIndex gives back.
Verb ModuleVerb(ModuleId id, size_t effect);
size_t ModuleEffectIndex(const EffectRow& row);
Verb ModuleRestoreVerb(ModuleId id);

// Use RowOf and FindEffect, which call these.
const EffectRow& ModuleRowOf(Verb verb);
const EffectRow* FindModuleEffect(std::string_view name);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_MODULE_ROWS_H_
