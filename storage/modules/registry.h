// The registry of module types: those that Redis and Valkey get from modules, and that Skein has built in.
#ifndef SKEIN_STORAGE_MODULES_REGISTRY_H_
#define SKEIN_STORAGE_MODULES_REGISTRY_H_

#include <cstddef>
#include <cstdint>

// One line per type: X(Name, ACL category, name in MODULE LIST, record level). The type defines storage::NameType() and
// node::NameCommands(). The order is not stored in any file.
// clang-format off
#define SKEIN_MODULES(X) \
  X(Bloom, "bloom", "bf", 4) \
  X(Json, "json", "ReJSON", 4)
// clang-format on

namespace skein::storage {

class ModuleType;  // storage/modules/module_type.h

#define SKEIN_MODULE_ID(Name, ...) k##Name,
enum class ModuleId : uint8_t { SKEIN_MODULES(SKEIN_MODULE_ID) };
#undef SKEIN_MODULE_ID

#define SKEIN_MODULE_TYPE(Name, ...) const ModuleType& Name##Type();
SKEIN_MODULES(SKEIN_MODULE_TYPE)
#undef SKEIN_MODULE_TYPE

struct Module {
  ModuleId id;
  const char* name;
  uint8_t level;  // of its values and effects (storage/log/effect.h)
  const ModuleType& (*type)();
};

#define SKEIN_MODULE_ROW(Name, category, name, level) {ModuleId::k##Name, name, level, Name##Type},
inline constexpr Module kModuleRegistry[] = {SKEIN_MODULES(SKEIN_MODULE_ROW)};
#undef SKEIN_MODULE_ROW

constexpr const Module& ModuleOf(ModuleId id) { return kModuleRegistry[static_cast<size_t>(id)]; }

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_MODULES_REGISTRY_H_
