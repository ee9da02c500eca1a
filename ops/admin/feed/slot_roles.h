// What a shard's log says about the ownership of slots, for live feeds and archives alike. Pure.
#ifndef SKEIN_OPS_ADMIN_FEED_SLOT_ROLES_H_
#define SKEIN_OPS_ADMIN_FEED_SLOT_ROLES_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/feed/change_feed.h"
#include "storage/log/record.h"

namespace skein::admin {

// A shard's relation to a slot. The last two occur only in key-by-key migrations.
enum class SlotRole : char { kNone = 'n', kOwner = 'o', kMigrating = 'm', kImporting = 'i' };

struct RoleChange {
  uint32_t shard = 0;  // the storage shard. The change applies to those slots of `ranges` that belong to it
  storage::Lsn lsn = 0;
  storage::UnixMillis time = 0;
  SlotRole role = SlotRole::kNone;
  bool exact = false;  // false: the time of the change is unknown, as after a promotion
  std::vector<SlotRange> ranges;
  // For kOwner and kNone, the ID of the handover. For kMigrating, the ID of the target's shard. Empty if unknown.
  std::string label = "";

  // These return the ID of the handover in which the slots leave or arrive with all their keys, or "". The old and the
  // new owner log the same ID, which shows where the history of the slots continues.
  std::string_view gives() const { return role == SlotRole::kNone ? std::string_view(label) : ""; }
  std::string_view takes() const { return role == SlotRole::kOwner ? std::string_view(label) : ""; }
};

template <typename F>
void ForEachSlotOfLog(uint32_t log, uint32_t storage_shards, const std::vector<SlotRange>& ranges, F&& fn) {
  const int step = static_cast<int>(storage_shards);
  for (const SlotRange range : ranges) {
    const int first = range.first + (static_cast<int>(log) + step - range.first % step) % step;
    for (int slot = first; slot <= range.last; slot += step) fn(slot);
  }
}
Slots SlotsOfRanges(const std::vector<SlotRange>& ranges);
// The slots of `ranges` that belong to one storage shard.
Slots SlotsOfLog(uint32_t log, uint32_t storage_shards, const std::vector<SlotRange>& ranges = {{0, kSlots - 1}});

// The kSlotChange message that an ownership record stands for, or nothing for another record. DataLoss if it is
// malformed.
absl::StatusOr<std::optional<FeedMessage>> SlotChangeIn(uint32_t log, const storage::RecordHeader& header,
                                                        std::string_view body);
// Returns the differences between a kSlotChange message and `before`, which holds the previous role for each slot.
std::vector<RoleChange> RoleChangesOf(const FeedMessage& message, uint32_t storage_shards,
                                      const std::vector<SlotRole>& before);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_FEED_SLOT_ROLES_H_
