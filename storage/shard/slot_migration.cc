#include "storage/shard/slot_migration.h"

#include "storage/keyspace/keyspace.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/slot_export.h"

namespace skein::storage {

uint64_t SlotMigration::VisibleKeyCount(uint32_t db) const {
  uint64_t keys = keyspace_.db(db).size();
  for (uint32_t at = keyspace_.shard_index(); pinned_.any_hidden() && at < kSlots; at += keyspace_.shard_count()) {
    const auto slot = static_cast<uint16_t>(at);
    if (pinned_.IsHidden(slot)) keys -= keyspace_.db(db).size_in_slot(slot);
  }
  return keys;
}

void SlotMigration::ExportEffect(UnixMillis now, uint32_t db, uint16_t slot, Verb verb, LoggedEffect::Words arguments,
                                 LoggedEffect::Words rest) {
  export_->OnEffect(keyspace_, now, db, slot, verb, arguments, rest);
}

void SlotMigration::ExportHint(uint16_t slot, const UseHint& hint) {
  if (export_ != nullptr && export_->Covers(slot)) export_->hints().Add(hint);
}

}  // namespace skein::storage
