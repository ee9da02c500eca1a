// A storage shard's part in atomic slot migrations: the slots that are pinned, and the running export. Thread: the
// shard's.
#ifndef SKEIN_STORAGE_SHARD_SLOT_MIGRATION_H_
#define SKEIN_STORAGE_SHARD_SLOT_MIGRATION_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "storage/base/types.h"
#include "storage/log/effect.h"
#include "storage/shard/pinned_slots.h"

namespace skein::storage {

class Keyspace;
class SlotExport;
struct UseHint;
enum class Verb : uint8_t;

class SlotMigration {
 public:
  // `keyspace` outlives this.
  explicit SlotMigration(const Keyspace* keyspace) : keyspace_(*keyspace) {}

  PinnedSlots& pinned_slots() { return pinned_; }
  const PinnedSlots& pinned_slots() const { return pinned_; }
  // Excludes the keys of hidden slots.
  uint64_t VisibleKeyCount(uint32_t db) const;

  // Null ends the export.
  void set_export(std::shared_ptr<SlotExport> slots) { export_ = std::move(slots); }
  SlotExport* running_export() const { return export_.get(); }
  // Passes an effect to the export, which must be running, before the change.
  void ExportEffect(UnixMillis now, uint32_t db, uint16_t slot, Verb verb, LoggedEffect::Words arguments,
                    LoggedEffect::Words rest);
  // Does nothing unless the slot is being exported.
  void ExportHint(uint16_t slot, const UseHint& hint);

 private:
  const Keyspace& keyspace_;
  PinnedSlots pinned_;
  std::shared_ptr<SlotExport> export_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SLOT_MIGRATION_H_
