#include "storage/shard/module_effects.h"

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/module_entry.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"
#include "storage/shard/module_rows.h"

namespace skein::storage {

void ChangeModuleValue(WriteContext& context, uint32_t db, const Key& key, ModuleId id, size_t effect,
                       ModuleWords arguments, std::string_view event, absl::FunctionRef<void(ModuleValue&)> change) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (at && !ModuleEntry::Holds(*at.entry(), id)) return;
  if (!context.Append(db, key.slot, ModuleVerb(id, effect), event, {key.bytes}, arguments)) return;
  const auto edit = [&](Entry* entry) {
    ModuleEntry value(id, key.bytes, entry, &context.keyspace());
    change(value);
    return value.Release();
  };
  if (at) {
    database.Edit(key, at, edit);
  } else {
    Entry* const created = edit(nullptr);
    if (created == nullptr) return;
    created->set_access(context.access().Next(nullptr));
    database.Insert(key, created);
  }
  context.Announce(db, key, event, true);
}

}  // namespace skein::storage
