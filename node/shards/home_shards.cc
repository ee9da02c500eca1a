#include "node/shards/home_shards.h"

#include <algorithm>

#include "node/runtime/loops.h"
#include "storage/keyspace/reclaimer.h"
#include "storage/log/position.h"
#include "storage/log/record.h"
#include "storage/shard/eviction.h"

namespace skein::node {
namespace {

// How surely this node learns of every write to a slot. A change to a lower rank can leave clients' caches stale.
int AuthorityOver(SlotState state) {
  if (state == SlotState::kOwned) return 3;
  // The target of the migration may create a key whose absence a client has cached.
  if (state == SlotState::kMigrating) return 2;
  return state == SlotState::kReplica || state == SlotState::kImporting ? 1 : 0;
}

// Whether another node may now take writes for slots of this storage shard that clients have read here.
bool LosesSlots(const Routing& before, const Routing& now, uint32_t shard, uint32_t shards) {
  if (before.topology() == nullptr) return false;
  // The majority may have promoted a replica.
  if (before.topology()->ok && !now.topology()->ok) return true;
  if (now.HasSameStates(before)) return false;
  for (uint32_t i = shard; i < storage::kSlots; i += shards) {
    const auto slot = static_cast<uint16_t>(i);
    if (AuthorityOver(now.state(slot)) < AuthorityOver(before.state(slot))) return true;
  }
  return false;
}

// A slot is sealed from the start of its cutover until the outcome is known, which can be after a restart or failover.
void UpdateSealedSlots(ShardHost& host) {
  storage::SlotSet sealed = host.state().gate.routing->given();
  if (const storage::SlotSet* frozen = host.state().holds.frozen()) sealed |= *frozen;
  // Eviction may have found only sealed keys. The writes that have waited must not get OOM for that.
  if (host.shard()->migration().pinned_slots().any_sealed())
    host.memory().may_evict.store(true, std::memory_order_release);
  host.shard()->migration().pinned_slots().set_sealed(sealed.any() ? std::make_shared<const storage::SlotSet>(sealed)
                                                                   : nullptr);
}

}  // namespace

HomeShards::HomeShards(EventLoop* loop, ShardLocks* locks, Observer* observer, const RoleGuard& guard,
                       std::function<bool()> has_lease)
    : loop_(loop), locks_(locks), observer_(observer), has_lease_(std::move(has_lease)) {
  gate_.guard = guard;
  Reset();
}

bool HomeShards::LeadsShard() const {
  return routing().is_primary() && !gate_.starting && has_lease_() && !HasSuccessorInShard(topology());
}

void HomeShards::Reset() {
  hosts_.clear();
  slot_journal_.Clear();
  for (ShardHost* host : locks_->shards().hosts()) {
    if (host->home == loop_->index()) hosts_.push_back(host);
  }
  CHECK(WithLocks([this] {
    Distribute();
    for (ShardHost* host : hosts_) host->InvalidateAll();
  }));
}

bool HomeShards::WithLocks(const std::function<void()>& fn, bool waits) {
  DCHECK(!locks_->holds_any());
  const bool locked = waits ? std::ranges::all_of(hosts_, [this](ShardHost* host) { return locks_->Lock(*host); })
                            : locks_->TryLockAll(hosts_) == nullptr;
  if (locked) fn();
  locks_->UnlockAll();
  loop_->FlushWakes();
  return locked;
}

void HomeShards::Distribute() {
  for (ShardHost* host : hosts_) {
    ShardHost::State& state = host->state();
    state.gate = gate_;
    // Each loop judges these by its own gate, which follows CONFIG SET sooner.
    state.gate.guard.stale = state.gate.guard.few_replicas = false;
    state.frozen = frozen();
    // Who takes no writes decides no expiry.
    host->shard()->expiration().set_enabled(gate_.expires_keys() && !frozen());
    host->shard()->expiration().set_deletes_omitted(routing().governs());
    host->shard()->migration().pinned_slots().set_hidden(routing().hidden());
    UpdateSealedSlots(*host);
    if (topology() != nullptr) state.holds.FollowMoves(topology()->migrating, host->index, locks_->shards().count());
  }
  slot_journal_.Note(gate_, hosts_, locks_->shards().count(), frozen() || loop_->draining());
}

void HomeShards::ApplyTopology(bus::TopologyPtr topology, bool refresh) {
  const std::shared_ptr<const Routing> before = gate_.routing;
  const bool owned = before->topology() != nullptr && before->topology()->me().slot_count != 0;
  if (const bool owns = topology->me().slot_count != 0; owns != owned) observer_->OnLeadership(owns);
  if (before->topology() != nullptr &&
      (before->is_primary() != topology->me().primary || before->topology()->quorum.term != topology->quorum.term)) {
    locks_->shards().RenewDecisionToken();
  }
  auto next = std::make_shared<Routing>();
  next->Apply(std::move(topology));
  gate_.routing = std::move(next);
  if (!refresh) {
    ++gate_.changes;
    ++gate_.topologies;
  }
  Distribute();
  const bus::Topology& now = *this->topology();
  for (ShardHost* host : hosts_) {
    ShardHost::State& state = host->state();
    if (LosesSlots(*before, routing(), host->index, locks_->shards().count())) host->InvalidateAll();
    host->watched().KeepKeys([this](uint16_t slot, bool existed) {
      // The target of a migration may create a key that is missing here.
      return routing().state(slot) != SlotState::kForeign &&
             (existed || routing().state(slot) != SlotState::kMigrating);
    });
    host->PublishUnservedKeys(routing());
    if (state.slot_stats == nullptr || !now.me().primary) continue;
    for (uint32_t slot = host->index; slot < storage::kSlots; slot += locks_->shards().count()) {
      if (!now.Owns(static_cast<uint16_t>(slot))) state.slot_stats->Reset(static_cast<uint16_t>(slot));
    }
  }
  observer_->OnGateChanged(before->topology());
  loop_->NotifyProgressLater(refresh ? LoopBit(loop_->index()) : ~LoopSet{0});
}

void HomeShards::ApplyGuard(const RoleGuard& guard) {
  if (guard.replica != gate_.guard.replica) {
    observer_->OnLeadership(!guard.replica);
    locks_->shards().RenewDecisionToken();
  }
  gate_.guard = guard;
  ++gate_.changes;
  Distribute();
  observer_->OnGateChanged(topology());
  loop_->NotifyProgressLater(~LoopSet{0});
}

void HomeShards::ApplyStandby(const StandbyGate& standby) {
  gate_.standby = standby;
  Distribute();
  if (!gate_.starting) observer_->OnGateChanged(topology());
}

void HomeShards::ApplyPolicy(const RoleGuard& guard) {
  gate_.guard.stale = guard.stale;
  gate_.guard.few_replicas = guard.few_replicas;
}

void HomeShards::BeginServing() {
  gate_.starting = false;
  ApplyGuard(gate_.guard);
}

void HomeShards::Freeze(int64_t until_mono_ms) {
  frozen_until_ms_ = until_mono_ms;
  Distribute();
  if (!frozen()) loop_->NotifyProgressLater(~LoopSet{0});
}

void HomeShards::FreezeSlots(const std::shared_ptr<const storage::SlotSet>& slots) {
  frozen_slots_ = slots;
  for (ShardHost* host : hosts_) {
    host->state().holds.Freeze(slots);
    UpdateSealedSlots(*host);
  }
}

void HomeShards::Tick() {
  if (frozen() && loop_->now_mono_ms() >= frozen_until_ms_) WithLocks([this] { Freeze(0); });
  for (ShardHost* host : hosts_) {
    if (!host->has_tracked_keys()) continue;
    if (const ShardGuard guard(locks_, host); guard) host->MaintainTracking();
  }
}

void HomeShards::FollowLogs(bool yes) {
  for (ShardHost* host : hosts_) {
    if (host->log() != nullptr) host->log()->set_follows(yes);
  }
}

void HomeShards::KeepBacklogs(bool yes) {
  for (ShardHost* host : hosts_) {
    if (host->log() != nullptr) host->log()->KeepBacklog(yes ? BacklogOfShard(loop_->config()) : 0);
  }
}

std::vector<std::pair<uint32_t, storage::Lsn>> HomeShards::BeginReigns(uint64_t epoch, uint64_t first_epoch,
                                                                       bool restored, std::string* error) {
  loop_->RefreshClock();
  std::vector<std::pair<uint32_t, storage::Lsn>> begun;
  for (ShardHost* host : hosts_) {
    if (host->loading() || !locks_->shards().units().all_complete()) {
      *error =
          "shard " + std::to_string(host->index) +
          " is only partly synchronized; let it finish synchronizing, or restart the node to load its previous data";
      continue;
    }
    storage::Log* const log = host->log();
    if (log == nullptr) continue;
    log->set_follows(false);
    const std::vector<storage::Reign>& history = log->history();
    const uint64_t next = history.empty() ? first_epoch : epoch != 0 ? epoch : history.back().epoch + 1;
    const int64_t now = loop_->now_unix_ms();
    begun.emplace_back(host->index, restored ? storage::BeginRestoredReign(log, std::max(next, first_epoch), now)
                                             : log->BeginReign(next, now));
    host->state().whole = log->end();
    log->Kick();
  }
  return begun;
}

void HomeShards::OnShardReplaced(ShardHost& host) {
  host.InvalidateAll();
  storage::Log* const log = host.log();
  std::ranges::fill(host.state().slots, 0);
  host.state().whole = log == nullptr ? 0 : log->end();
  if (log == nullptr) return host.ClearEnd();
  log->set_follows(true);
  log->KeepBacklog(BacklogOfShard(loop_->config()));
  host.Publish();
}

void HomeShards::CountAndHold(uint16_t slot, const Loop::SlotCounted& counted) {
  ShardSet& shards = locks_->shards();
  ShardHost& host = shards.OfSlot(slot);
  // A prepared transaction may be about to create a key.
  const uint64_t keys = host.shard()->KeyCountInSlot(slot) + host.shard()->transactions().LocksKeyIn(slot);
  if (keys != 0 || !topology()->Owns(slot)) return counted(keys, nullptr);
  host.state().holds.HoldSlot(slot);
  const auto release = [this, slot] {
    ShardHost& now = locks_->shards().OfSlot(slot);
    if (locks_->Holds(now)) now.state().holds.ReleaseSlot(slot);
    loop_->NotifyProgressLater(~LoopSet{0});
  };
  counted(0, {loop_, [release](EventLoop* loop) { loop->Post(release, MessageKind::kControl); }});
}

std::vector<ShardFigures> HomeShards::Figures() {
  std::vector<ShardFigures> figures;
  for (ShardHost* host : hosts_) {
    const ShardGuard guard(locks_, host, ShardGuard::Mode::kWait);
    figures.push_back(guard ? host->Figures() : host->published_figures());
  }
  return figures;
}

void HomeShards::Inspect(const std::function<void(const ShardHost&)>& fn) {
  for (ShardHost* host : hosts_) {
    const ShardGuard guard(locks_, host, ShardGuard::Mode::kWait);
    if (guard) fn(*host);
  }
}

void HomeShards::ResetStats() {
  const auto reset = [](ShardHost& host) {
    host.shard()->expiration().ResetStats();
    host.shard()->eviction().ResetStats();
    host.shard()->keyspace().reclaimer()->ResetStats();
    if (host.state().slot_stats != nullptr) host.state().slot_stats->Reset();
  };
  for (ShardHost* host : hosts_) {
    const ShardGuard guard(locks_, host);
    guard ? reset(*host) : locks_->WithShard(*host, reset);
  }
}

}  // namespace skein::node
