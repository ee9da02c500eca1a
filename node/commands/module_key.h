// What the commands of module types use to read and change a key (storage/modules/README.md).
#ifndef SKEIN_NODE_COMMANDS_MODULE_KEY_H_
#define SKEIN_NODE_COMMANDS_MODULE_KEY_H_

#include <cstddef>
#include <optional>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/api/call.h"
#include "node/api/module_acl.h"
#include "node/commands/lookup.h"
#include "storage/keyspace/module_entry.h"
#include "storage/modules/module_type.h"
#include "storage/modules/registry.h"
#include "storage/shard/module_effects.h"

namespace skein::node {

// The value of an entry from FindToRead or FindToWrite: empty for null, and nullopt for another type.
inline std::optional<std::string_view> ModuleBytes(const storage::Entry* entry, storage::ModuleId id) {
  if (entry == nullptr) return std::string_view();
  if (!storage::ModuleEntry::Holds(*entry, id)) return std::nullopt;
  return storage::ModuleEntry::BytesOf(*entry);
}

// Whether the command comes from the AOF or the replication stream of Redis or Valkey. It has succeeded there, so
// configurable limits must not refuse it.
inline bool IsImported(const Call& call) { return call.caller.imported; }

// Calls storage::ChangeModuleValue in the caller's database.
inline void ChangeModuleValue(Call& call, const storage::Key& key, storage::ModuleId id, size_t effect,
                              storage::ModuleWords words, std::string_view event,
                              absl::FunctionRef<void(storage::ModuleValue&)> change) {
  storage::ChangeModuleValue(call.shard->context(), call.caller.db, key, id, effect, words, event, change);
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_MODULE_KEY_H_
