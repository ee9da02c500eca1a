#include "node/shards/shard_lane.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "node/api/memory_account.h"
#include "node/shards/shard_host.h"
#include "storage/keyspace/keyspace.h"

namespace skein::node {

ShardLane::ShardLane(ShardHost* host, storage::Shard* shard, storage::HeldSlots* slots, MessageOutbox* outbox)
    : host_(*host), outbox_(*outbox), lane_(shard, slots) {
  view().notifier().AddObserver(this);
}

void ShardLane::Append(std::span<const uint16_t> changed_slots) {
  logged_and_merged_bytes_ += lane_.staged().bytes();
  end_ = host_.AppendStaged(&lane_.staged(), changed_slots);
}

uint64_t ShardLane::unpublished_bytes() {
  return std::max<uint64_t>(std::abs(growth() - published_growth_), turnover() - published_turnover_);
}

void ShardLane::PublishGrowth() {
  if (const int64_t now = growth(); now != published_growth_)
    host_.memory().used.fetch_add(now - std::exchange(published_growth_, now));
}

void ShardLane::PublishMemory() {
  PublishGrowth();
  published_turnover_ = turnover();
  const storage::LatchLock lock(&view().keyspace().transient_latch());
  host_.memory().used.fetch_add(host_.PublishTransient(MemoryAccount::WithoutData(host_.shared_shard())));
}

void ShardLane::Merge() {
  DCHECK(use_ != Use::kEntered) << "slot lock rule 2: the exclusive lock is taken before a sharer has left";
  if (DCHECK_IS_ON()) use_ = Use::kMerged;
  PublishGrowth();
  published_growth_ = 0;
  logged_and_merged_bytes_ = turnover();
  lane_.Merge();
  host_.state().last_command_ms = std::max(host_.state().last_command_ms, last_command_ms_);
}

void ShardLane::AssertMayChange(const storage::Change& change) const {
  // Eviction chooses its own keys, and their deletion wakes no client that waits for a value.
  DCHECK(!host_.IsObserved(change.slot, change.key) || (!change.exists && !host_.ObservesDeletions()))
      << "slot lock rule 1: an observed key is changed in shared mode";
  DCHECK(!host_.HasEffectListeners()) << "slot lock rule 1: an effect listener misses a change";
  // Tracking can begin on another loop at any moment, so only the client of this command is certain.
  DCHECK_EQ(outbox_.author(), 0u) << "slot lock rule 1: a tracking client writes in shared mode";
  // A read can expire fields of a hash, which no pop is waiting for.
  DCHECK(serves_blocked_ || !change.exists || change.event == "hexpired" ||
         !host_.blocked().MayHavePop(change.slot, change.key))
      << "slot lock rule 5: the blocked clients are not locked for a write";
}

void ShardLane::OnChange(const storage::Change& change) {
  if (DCHECK_IS_ON()) AssertMayChange(change);
  host_.watched().OnChange(change);
  if (serves_blocked_) [[unlikely]]
    host_.blocked().OnChange(change);
  if (host_.shared_state().keyspace_events != 0 && !change.key.empty()) OnKeyEvent(change.db, change.key, change.event);
}

void ShardLane::OnKeyEvent(uint32_t db, std::string_view key, std::string_view event) {
  host_.PublishKeyEvent(&outbox_, db, key, event);
}

}  // namespace skein::node
