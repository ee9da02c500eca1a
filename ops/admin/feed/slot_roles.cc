#include "ops/admin/feed/slot_roles.h"

#include <map>
#include <tuple>

namespace skein::admin {

Slots SlotsOfLog(uint32_t log, uint32_t storage_shards, const std::vector<SlotRange>& ranges) {
  Slots slots;
  ForEachSlotOfLog(log, storage_shards, ranges, [&slots](int slot) { slots.set(slot); });
  return slots;
}

Slots SlotsOfRanges(const std::vector<SlotRange>& ranges) { return SlotsOfLog(0, 1, ranges); }

absl::StatusOr<std::optional<FeedMessage>> SlotChangeIn(uint32_t log, const storage::RecordHeader& header,
                                                        std::string_view body) {
  const std::optional<storage::SlotMark> mark = storage::ReadSlotMark(body);
  if (!mark) return std::optional<FeedMessage>();
  FeedMessage message;
  message.kind = FeedMessage::Kind::kSlotChange;
  message.shard = log;
  message.lsn = header.end();
  message.time = header.time;
  if (message.ParseSlots(*mark)) return std::optional(std::move(message));
  return absl::DataLossError("the ownership record at LSN " + std::to_string(header.lsn) + " is malformed");
}

std::vector<RoleChange> RoleChangesOf(const FeedMessage& message, uint32_t storage_shards,
                                      const std::vector<SlotRole>& before) {
  const Slots owned = SlotsOfRanges(message.owned), open = SlotsOfRanges(message.open);
  std::vector<const std::string*> labels(kSlots);
  for (const auto& listed : message.changes) {
    ForEachSlotOfLog(message.shard, storage_shards, listed.second, [&](int slot) { labels[slot] = &listed.first; });
  }
  const int step = static_cast<int>(storage_shards);
  std::map<std::tuple<SlotRole, bool, std::string_view>, std::vector<SlotRange>> groups;
  for (int slot = static_cast<int>(message.shard); slot < kSlots; slot += step) {
    const SlotRole role = owned[slot] ? (open[slot] ? SlotRole::kMigrating : SlotRole::kOwner)
                                      : (open[slot] ? SlotRole::kImporting : SlotRole::kNone);
    const bool listed = labels[slot] != nullptr;
    // A slot that is still migrating can have another target.
    if (role == before[slot] && !(listed && role == SlotRole::kMigrating)) continue;
    std::vector<SlotRange>& ranges =
        groups[{role, message.exact || listed, listed ? *labels[slot] : std::string_view()}];
    if (ranges.empty() || ranges.back().last + step != slot) ranges.push_back({slot, slot});
    ranges.back().last = slot;
  }
  std::vector<RoleChange> changes;
  for (auto& [group, ranges] : groups) {
    const auto& [role, exact, label] = group;
    changes.push_back({message.shard, message.lsn, message.time, role, exact, std::move(ranges), std::string(label)});
  }
  return changes;
}

}  // namespace skein::admin
