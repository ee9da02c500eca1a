#include "node/migration/slot_sweeper.h"

#include <algorithm>
#include <string>
#include <vector>

#include "bus/state/slots.h"
#include "glog/logging.h"
#include "node/replication/recovery/discard_policy.h"
#include "storage/base/backoff.h"
#include "storage/base/runbook.h"

namespace skein::node {
namespace {

constexpr size_t kKeysPerSlice = 256;
constexpr storage::Backoff<int64_t> kLostKeysRetryMs{1000, 300'000};

}  // namespace

void SlotSweeper::Reset() {
  lost_.clear();
  begun_.reset();
  home_->WithLocks([this] { OnGateChanged(nullptr); });
}

bool SlotSweeper::HasKeys(uint16_t slot) const {
  const ShardHost& host = HostOf(slot);
  return host.home == loop_->index() && host.shard()->KeyCountInSlot(slot) != 0;
}

void SlotSweeper::FindLostSlots() {
  const bus::Topology& topology = *home_->topology();
  for (const ShardHost* const host : home_->hosts()) {
    if (host->loading()) continue;
    const storage::Keyspace& keyspace = host->shard()->keyspace();
    for (const uint32_t number : keyspace.used_databases()) {
      const storage::Database& db = keyspace.db(number);
      for (uint16_t slot = db.NextSlotWithKeys(0); slot < bus::kSlots;) {
        if (IsStray(slot)) lost_.try_emplace(slot);
        const uint32_t next = topology.Owns(slot) ? bus::RunEnd(topology.owner.data(), slot) : slot + 1u;
        slot = db.NextSlotWithKeys(static_cast<uint16_t>(next));
      }
    }
  }
}

void SlotSweeper::Protect(ShardHost& host) const {
  storage::SlotSet unsaved;
  for (const auto& [slot, lost] : lost_) unsaved[slot] = lost.stage != LostSlot::kSaved && &HostOf(slot) == &host;
  storage::PinnedSlots& pinned = host.shard()->migration().pinned_slots();
  // Eviction may have found only protected keys.
  if (pinned.any_unsaved()) host.memory().may_evict.store(true, std::memory_order_release);
  pinned.set_unsaved(unsaved.any() ? std::make_shared<const storage::SlotSet>(unsaved) : nullptr);
}

void SlotSweeper::OnGateChanged(const bus::Topology* before) {
  if (home_->topology() == nullptr) return;
  if (home_->topology()->me().primary) {
    Update(before);
  } else {
    lost_.clear();
    begun_.reset();
  }
  for (ShardHost* const host : home_->hosts()) Protect(*host);
}

void SlotSweeper::Update(const bus::Topology* before) {
  if (begun_.has_value() && !IsStray(*begun_)) {
    const uint16_t slot = *begun_;
    begun_.reset();
    // The rest must not mix with the keys that are about to arrive.
    bool more = home_->routing().state(slot) == SlotState::kImporting && home_->writes_logs();
    while (more) more = DeleteSome(slot);
  }
  std::erase_if(lost_, [&](const auto& lost) { return !IsStray(lost.first); });
  FindLostSlots();
  for (auto& [slot, lost] : lost_) lost.to_delete |= before != nullptr && before->Owns(slot);
  may_have_unsaved_ = true;
  Schedule(bus::SlotSet().set(), loop_->now_mono_ms() + loop_->config().cluster_node_timeout);
}

absl::Status SlotSweeper::Vacate(const bus::SlotSet& slots) {
  if (!home_->gate().is_primary()) return absl::OkStatus();  // the bus refuses the import
  bool keys_remain = false;
  for (const bus::SlotRange range : bus::ToRanges(slots)) {
    for (uint16_t slot = range.first; slot <= range.last; ++slot) {
      // The bus refuses the import of a slot in another state.
      const SlotState state = home_->routing().state(slot);
      if (state != SlotState::kForeign && state != SlotState::kNobody) continue;
      if (home_->routing().IsHidden(slot) || !HasKeys(slot)) continue;
      keys_remain = true;
      if (IsStray(slot)) lost_[slot].to_delete = true;
    }
  }
  if (!keys_remain) return absl::OkStatus();
  Schedule(slots, loop_->now_mono_ms());
  return absl::UnavailableError("the target has old keys in these slots, and has not yet moved them to a file" +
                                storage::SeeRunbook("lost-keys"));
}

bool SlotSweeper::StaysInShard(uint16_t slot) const {
  const bus::Topology& now = *home_->topology();
  return now.nodes[now.owner[slot]].shard_id() == now.me().shard_id();
}

void SlotSweeper::Schedule(const bus::SlotSet& slots, int64_t due_ms) {
  const bus::Topology& now = *home_->topology();
  bus::SlotSet migrating;
  for (const bus::SlotMove& move : now.migrating) migrating.set(move.slot);
  for (auto& [slot, lost] : lost_) {
    if (!slots[slot] || !lost.to_delete) continue;
    const bus::TopologyNode& owner = now.nodes[now.owner[slot]];
    const SlotFacts facts{.owner_in_same_shard = StaysInShard(slot),
                          .owner_down = owner.pfail || owner.fail,
                          .migrating = migrating[slot]};
    lost.due_ms = JudgeSlotRelease(facts).allowed() ? std::min(lost.due_ms, due_ms) : LostSlot::kNever;
  }
  next_ms_ = 0;
}

void SlotSweeper::BeginNext() {
  const int64_t now_ms = loop_->now_mono_ms();
  if (now_ms < next_ms_) return;
  next_ms_ = LostSlot::kNever;
  bus::SlotSet unsaved;
  for (const auto& [slot, lost] : lost_) {
    const bool saved = lost.stage == LostSlot::kSaved;
    const int64_t at_ms = saved ? lost.due_ms : std::max(lost.due_ms, next_save_ms_);
    next_ms_ = std::min(next_ms_, at_ms);
    if (at_ms > now_ms) continue;
    if (saved) {
      begun_ = slot;
      return;
    }
    unsaved.set(slot);
  }
  if (unsaved.any()) BeginSave(unsaved);
}

void SlotSweeper::SaveForEviction() {
  if (!may_have_unsaved_ || loop_->now_mono_ms() < next_save_ms_ || !locks_->shards().short_of_memory()) return;
  const Config& config = loop_->config();
  if (config.maxmemory == 0 || config.eviction_rule().first == storage::EvictionRule::First::kNone) return;
  may_have_unsaved_ = false;
  bus::SlotSet unsaved;
  // A replaced primary is about to replicate its successor, which has the keys.
  for (const auto& [slot, lost] : lost_) unsaved[slot] = lost.stage == LostSlot::kUnsaved && !StaysInShard(slot);
  if (unsaved.any()) BeginSave(unsaved);
}

void SlotSweeper::BeginSave(const bus::SlotSet& slots) {
  for (auto& [slot, lost] : lost_) {
    if (slots[slot]) lost.stage = LostSlot::kSaving;
  }
  next_save_ms_ = LostSlot::kNever;
  save_(slots, [this](const absl::Status& status) {
    loop_->Post([this, status] { OnSaved(status); }, MessageKind::kImmediate);
  });
}

// A slot that was open to writes during the save has lost its entry, or has a new one that is not kSaving.
void SlotSweeper::OnSaved(const absl::Status& status) {
  for (auto& [slot, lost] : lost_) {
    if (lost.stage == LostSlot::kSaving) lost.stage = status.ok() ? LostSlot::kSaved : LostSlot::kUnsaved;
  }
  next_ms_ = next_save_ms_ = 0;
  may_have_unsaved_ = true;
  newly_saved_ |= status.ok();
  if (status.ok() || lost_.empty()) {
    failed_saves_ = 0;
    return;
  }
  const int64_t delay_ms = kLostKeysRetryMs.Delay(failed_saves_++);
  next_save_ms_ = loop_->now_mono_ms() + delay_ms;
  LOG(WARNING) << "the keys of lost slots stay in memory, because they cannot be saved: " << status.message()
               << "; trying again in " << delay_ms / 1000 << " s";
}

void SlotSweeper::ReleaseSaved() {
  newly_saved_ = false;
  for (ShardHost* const host : home_->hosts()) {
    const ShardGuard guard(locks_, host);
    if (guard) Protect(*host);
    newly_saved_ |= !guard;
  }
}

void SlotSweeper::Slice() {
  if (newly_saved_) ReleaseSaved();
  SaveForEviction();
  if (!begun_.has_value()) BeginNext();
  if (!begun_.has_value()) return;
  const uint16_t slot = *begun_;
  const ShardGuard guard(locks_, &HostOf(slot));
  if (!guard) return;
  const storage::Shard& shard = *HostOf(slot).shard();
  // The loop's tick tries again.
  if (!home_->writes_logs() || shard.loading() || !shard.MayWrite().ok() || loop_->paused()) return;
  if (!DeleteSome(slot)) {
    lost_.erase(slot);
    begun_.reset();
  }
  loop_->WakeLater(LoopBit(loop_->index()));
}

bool SlotSweeper::DeleteSome(uint16_t slot) {
  ShardHost& host = HostOf(slot);
  std::vector<std::string> keys;
  uint32_t db = 0;
  while (storage::NextDatabase(db) != host.shard()->databases() && host.shard()->KeyCountInSlot(db, slot) == 0)
    db = storage::NextDatabase(db);
  host.shard()->KeysInSlot(db, slot, kKeysPerSlice, [&keys](std::string_view key) { keys.emplace_back(key); });
  host.shard()->Begin(loop_->now_unix_ms());
  for (const std::string& key : keys) host.shard()->Delete(db, storage::Key(key, slot), "del", /*lazy=*/true);
  host.shard()->End();
  return !keys.empty();
}

}  // namespace skein::node
