// The logged changes of documents (storage/FORMAT.md). See ModuleType for the contracts.
#ifndef SKEIN_STORAGE_MODULES_JSON_EFFECTS_H_
#define SKEIN_STORAGE_MODULES_JSON_EFFECTS_H_

#include <cstddef>
#include <span>
#include <string_view>

#include "storage/modules/json/value.h"
#include "storage/modules/module_type.h"

namespace skein::storage::json {

std::span<const ModuleEffect> Effects();
void RebuildByEffects(const Value& root, ModuleType::EffectSink emit);
bool EffectToCommands(size_t effect, ModuleWords words, std::string_view before, bool valkey,
                      ModuleType::CommandSink emit);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_EFFECTS_H_
