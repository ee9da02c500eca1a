#include "node/migration/slot_sweeper.h"

#include <algorithm>
#include <string>
#include <vector>

#include "glog/logging.h"
#include "node/server/loop_impl.h"

namespace skein::node {
namespace {

constexpr size_t kKeysPerSlice = 256;
constexpr int64_t kNever = INT64_MAX;

ShardHost* HostOf(LoopImpl& loop, uint32_t slot) { return loop.host(slot % loop.node_shard_count()); }

}  // namespace

void SlotSweeper::Reset() {
  lost_.clear();
  begun_.reset();
}

void SlotSweeper::OnTopology(const bus::Topology* before) {
  const bus::Topology& now = *routing_->topology();
  if (before == nullptr || !now.me().primary) return Reset();
  // An atomic migration looks after its own.
  const auto stray = [this](uint16_t slot) {
    return routing_->state(slot) == SlotState::kForeign &&
           (routing_->hidden() == nullptr || !(*routing_->hidden())[slot]);
  };
  if (begun_.has_value() && !stray(*begun_)) {
    const uint16_t slot = *begun_;
    begun_.reset();
    // The rest must not mix with the keys that are about to arrive.
    bool more = routing_->state(slot) == SlotState::kImporting && HostOf(*loop_, slot)->shard->decides_expiry();
    while (more) more = DeleteSome(slot);
  }
  std::erase_if(lost_, [&](const auto& lost) { return !stray(lost.first); });
  for (uint16_t slot = 0; slot < storage::kSlots; ++slot) {
    if (!before->Owns(slot) || !stray(slot)) continue;
    // After a failover this node is about to follow the new owner, and needs its data for that.
    if (now.nodes[now.owner[slot]].shard_id() == now.me().shard_id()) continue;
    const ShardHost* const host = HostOf(*loop_, slot);
    if (host != nullptr && host->shard->KeyCountInSlot(0, slot) != 0) lost_[slot] = kNever;
  }
  const int64_t due_ms = loop_->now_mono_ms() + loop_->config().cluster_node_timeout;
  for (auto& [slot, at_ms] : lost_) at_ms = std::min(at_ms, due_ms);
  for (const bus::SlotMove& move : now.migrating) {
    if (lost_.contains(move.slot)) lost_[move.slot] = kNever;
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
    begun_ = slot;
    LOG(WARNING) << "deleting the " << HostOf(*loop_, slot)->shard->KeyCountInSlot(0, slot) << " keys of slot " << slot
                 << ", which now belongs to another primary";
    return;
  }
}

void SlotSweeper::Slice() {
  if (!begun_.has_value()) BeginNext();
  if (!begun_.has_value()) return;
  const uint16_t slot = *begun_;
  const storage::Shard& shard = *HostOf(*loop_, slot)->shard;
  // It deletes whenever expiry could. The loop's tick tries again.
  if (!shard.decides_expiry() || !shard.MayWrite().ok() || loop_->pause().until_ms > loop_->now_mono_ms()) return;
  if (!DeleteSome(slot)) {
    lost_.erase(slot);
    begun_.reset();
  }
  loop_->mailbox().Wake();
}

bool SlotSweeper::DeleteSome(uint16_t slot) {
  ShardHost& host = *HostOf(*loop_, slot);
  std::vector<std::string> keys;
  host.shard->KeysInSlot(0, slot, kKeysPerSlice, [&keys](std::string_view key) { keys.emplace_back(key); });
  host.shard->Begin(loop_->now_unix_ms());
  for (const std::string& key : keys) host.shard->Delete(0, storage::Key(key, slot), "del", /*lazy=*/true);
  if (host.shard->End() != 0) host.dirty = true;
  return !keys.empty();
}

}  // namespace skein::node
