// The effects on module types (storage/modules/module_type.h). See write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_MODULE_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_MODULE_EFFECTS_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"

namespace skein::storage {

class WriteContext;
class ModuleValue;
enum class ModuleId : uint8_t;

// Logs the type's effect with `arguments`, and calls `change`, which must do the same as the effect's `apply`.
void ChangeModuleValue(WriteContext& context, uint32_t db, const Key& key, ModuleId id, size_t effect,
                       std::span<const std::string_view> arguments, std::string_view event,
                       absl::FunctionRef<void(ModuleValue&)> change);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_MODULE_EFFECTS_H_
