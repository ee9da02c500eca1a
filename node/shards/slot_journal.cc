#include "node/shards/slot_journal.h"

#include <algorithm>
#include <utility>

#include "storage/base/wall_clock.h"
#include "storage/log/record_log.h"

namespace skein::node {
namespace {

bool HasSlotOfHost(const bus::SlotSet& slots, const ShardHost& host, uint32_t storage_shards) {
  for (uint32_t slot = host.index; slot < bus::kSlots; slot += storage_shards) {
    if (slots[slot]) return true;
  }
  return false;
}

// A log that has failed must not grow. Readers notice a missing record, because each one lists all slots.
bool AcceptsSlotMark(ShardHost& host) {
  const storage::RecordLog* const log = host.loading() ? nullptr : storage::RecordLog::Of(host.log());
  return log != nullptr && !log->follows() && !log->history().empty() && !absl::IsFailedPrecondition(log->MayWrite());
}

}  // namespace

bool HasSuccessorInShard(const bus::Topology* topology) {
  if (topology == nullptr || topology->me().slot_count != 0) return false;
  return std::ranges::any_of(topology->nodes, [topology](const bus::TopologyNode& node) {
    return node.slot_count != 0 && node.shard_id() == topology->me().shard_id();
  });
}

void SlotJournal::Clear() {
  entries_.clear();
  claims_.reset();
}

void SlotJournal::Note(const WriteGate& gate, const std::vector<ShardHost*>& hosts, uint32_t storage_shards,
                       bool frozen) {
  constexpr size_t kMaxEntries = 1024, kMaxTextBytes = size_t{1} << 20;
  if (gate.starting || !gate.is_primary() || gate.guard.catching_up || hosts.empty()) return Clear();
  SlotClaims claims(gate.routing->topology());
  if (claims_ == claims) return;
  const bool may_log = !frozen && !HasSuccessorInShard(gate.routing->topology());
  if (claims_ && !may_log) return;
  SlotClaims::Change change = claims.Since(claims_ ? &*claims_ : nullptr);
  claims_ = std::move(claims);
  if (!entries_.empty() && change.slots.none()) return;

  Entry entry{++last_number_, storage::WallClock(), std::move(change.mark), {}};
  for (ShardHost* const host : hosts) {
    if (may_log && HasSlotOfHost(change.logged, *host, storage_shards) && AcceptsSlotMark(*host)) {
      storage::AppendSlotMark(entry.mark, entry.time, host->log());
      host->shard()->effect_log().NoteLevel(storage::kSlotMarkLevel);
    }
    entry.ends[host->index] = host->log() != nullptr ? host->log()->end() : host->end();
  }
  const size_t bytes = entry.mark.owned.size() + entry.mark.open.size() + entry.mark.changes.size();
  while (entries_.size() >= kMaxEntries || entries_.size() * bytes > kMaxTextBytes) entries_.pop_front();
  entries_.push_back(std::move(entry));
}

}  // namespace skein::node
