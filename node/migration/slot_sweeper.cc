#include "node/migration/slot_sweeper.h"

#include <algorithm>
#include <string>
#include <vector>

#include "bus/state/slots.h"
#include "glog/logging.h"
#include "node/replication/recovery/discard_policy.h"

namespace skein::node {
namespace {

constexpr size_t kKeysPerSlice = 256;
constexpr int64_t kNever = INT64_MAX;

}  // namespace

void SlotSweeper::Reset() {
  lost_.clear();
  begun_.reset();
}

void SlotSweeper::OnTopology(const bus::Topology* before) {
  const bus::Topology& now = *home_->routing().topology();
  if (before == nullptr || !now.me().primary) return Reset();
  // An atomic migration looks after its own.
  const auto stray = [this](uint16_t slot) {
    return home_->routing().state(slot) == SlotState::kForeign &&
           (home_->routing().hidden() == nullptr || !(*home_->routing().hidden())[slot]);
  };
  if (begun_.has_value() && !stray(*begun_)) {
    const uint16_t slot = *begun_;
    begun_.reset();
    // The rest must not mix with the keys that are about to arrive.
    bool more = home_->routing().state(slot) == SlotState::kImporting && HostOf(slot).shard()->expiration().enabled();
    while (more) more = DeleteSome(slot);
  }
  std::erase_if(lost_, [&](const auto& lost) { return !stray(lost.first); });
  for (const bus::SlotRange owned : before->me().slots) {
    for (uint16_t slot = owned.first; slot <= owned.last; ++slot) {
      if (!stray(slot)) continue;
      const ShardHost& host = HostOf(slot);
      if (host.home == loop_->index() && host.shard()->KeyCountInSlot(slot) != 0) lost_[slot] = kNever;
    }
  }
  const int64_t due_ms = loop_->now_mono_ms() + loop_->config().cluster_node_timeout;
  bus::SlotSet migrating;
  for (const bus::SlotMove& move : now.migrating) migrating.set(move.slot);
  for (auto& [slot, at_ms] : lost_) {
    const bus::TopologyNode& owner = now.nodes[now.owner[slot]];
    const SlotFacts facts{.owner_in_same_shard = owner.shard_id() == now.me().shard_id(),
                          .owner_down = owner.pfail || owner.fail,
                          .migrating = migrating[slot]};
    at_ms = JudgeSlotRelease(facts).allowed() ? std::min(at_ms, due_ms) : kNever;
  }
  next_ms_ = 0;
}

void SlotSweeper::BeginNext() {
  const int64_t now_ms = loop_->now_mono_ms();
  if (now_ms < next_ms_) return;
  next_ms_ = kNever;
  for (const auto& [slot, at_ms] : lost_) {
    next_ms_ = std::min(next_ms_, at_ms);
    if (at_ms > now_ms) continue;
    const ShardGuard guard(locks_, &HostOf(slot));
    if (!guard) return;
    begun_ = slot;
    LOG(WARNING) << "deleting the " << HostOf(slot).shard()->KeyCountInSlot(slot) << " keys of slot " << slot
                 << ", which now belongs to another primary";
    return;
  }
}

void SlotSweeper::Slice() {
  if (!begun_.has_value()) BeginNext();
  if (!begun_.has_value()) return;
  const uint16_t slot = *begun_;
  const ShardGuard guard(locks_, &HostOf(slot));
  if (!guard) return;
  const storage::Shard& shard = *HostOf(slot).shard();
  // It deletes whenever expiry could. The loop's tick tries again.
  if (!shard.expiration().enabled() || !shard.MayWrite().ok() || loop_->paused()) return;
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
  while (db + 1 < host.shard()->databases() && host.shard()->KeyCountInSlot(db, slot) == 0) ++db;
  host.shard()->KeysInSlot(db, slot, kKeysPerSlice, [&keys](std::string_view key) { keys.emplace_back(key); });
  host.shard()->Begin(loop_->now_unix_ms());
  for (const std::string& key : keys) host.shard()->Delete(db, storage::Key(key, slot), "del", /*lazy=*/true);
  host.shard()->End();
  return !keys.empty();
}

}  // namespace skein::node
