// Which chain has the keys of one slot at each time. Pure.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_SLOT_HISTORY_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_SLOT_HISTORY_H_

#include <span>
#include <vector>

#include "ops/admin/archive/eras.h"

namespace skein::admin {

class SlotHistory {
 public:
  struct Change {
    size_t chain;  // an index into the result of ErasOf
    const RoleChange* change;
  };
  // A part of an era in which its shard has one role for the slot.
  struct Tenure {
    const Era* era;
    const RoleChange* began;
    const RoleChange* ended;  // null if it lasts to the end of the chain
    Period period;            // may be empty
  };

  // `changes` holds all role changes of the slot, grouped by chain. Both arguments must outlive this object.
  SlotHistory(const std::vector<std::vector<Era>>& eras, std::span<const Change> changes);
  SlotHistory(const SlotHistory&) = delete;
  SlotHistory& operator=(const SlotHistory&) = delete;

  // The periods in which the slot can be restored. They may overlap.
  std::vector<Period> Covered() const;
  // The owner at that time, and the shards that import the slot key by key. None if the time is not covered.
  std::vector<const Tenure*> SourcesAt(UnixMillis time) const;

 private:
  // A period in which the slot can be restored from `owner`.
  struct Cover {
    Period period;
    const Tenure* owner;
    bool in_transit;  // the owner has released the slot, and the next owner has not taken it yet
  };

  void AddCover(Period period, const Tenure& owner, bool in_transit);
  void CoverTransit(const Tenure& owner);
  void CoverMigration(const Tenure& owner);
  // Whether the slot passed from `earlier` to `later` through a key-by-key migration or a series of handovers.
  bool Precedes(const Tenure& earlier, const Tenure& later) const;

  const std::vector<std::vector<Era>>& eras_;
  const std::span<const Change> changes_;
  std::vector<Tenure> tenures_;
  std::vector<Cover> covers_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_SLOT_HISTORY_H_
