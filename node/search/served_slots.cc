#include "node/search/served_slots.h"

#include <algorithm>
#include <span>
#include <utility>

#include "node/shards/shard_set.h"
#include "storage/log/log.h"
#include "storage/log/record.h"
#include "storage/search/query/part_codec.h"

namespace skein::node {
namespace {

uint64_t SumOfGateChanges(const ShardSet& shards) {
  uint64_t sum = 0;
  for (ShardHost* host : shards.hosts()) sum += host->state().gate.changes;
  return sum;
}

// A node that loses a slot and gets it back has a higher epoch afterwards.
uint64_t SumOfOwnEpochs(const ShardSet& shards) {
  uint64_t sum = 0;
  for (ShardHost* host : shards.hosts()) sum += host->state().gate.routing->topology()->me().config_epoch;
  return sum;
}

std::string CurrentReignOf(const ShardHost& host) {
  return host.log() == nullptr || host.log()->history().empty() ? "" : host.log()->history().back().IdHex();
}

}  // namespace

ServedSlots::ServedSlots(const ShardSet& shards, const ShardRequest& request, bool writes)
    : gate_changes_(SumOfGateChanges(shards)), epoch_(SumOfOwnEpochs(shards)) {
  const std::span<ShardHost* const> hosts = shards.hosts();
  const WriteGate& gate = hosts.front()->state().gate;
  const Routing& routing = *gate.routing;
  const bool uniform = std::ranges::all_of(hosts, [&gate](ShardHost* host) {
    return host->state().gate.topologies == gate.topologies && host->state().holds.frozen() == nullptr;
  });
  for (const auto& [first, end] : request.slots) {
    bool plain = uniform;
    for (size_t slot = first; slot < end; ++slot) plain &= routing.state(slot) == SlotState::kOwned;
    // For a replica, the entry asks the primary about the slots, before and after.
    if (plain || !request.position.empty()) {
      served_ |= ~storage::search::SlotMask() >> (storage::kSlots - (end - first)) << first;
      continue;
    }
    for (uint16_t slot = first; slot < end; ++slot) Classify(shards.OfSlot(slot), slot, request, writes);
  }
}

void ServedSlots::Classify(ShardHost& host, uint16_t slot, const ShardRequest& request, bool writes) {
  const Routing& routing = *host.state().gate.routing;
  const bus::Topology& topology = *routing.topology();
  const SlotState state = routing.state(slot);
  const std::string_view owner =
      topology.owner[slot] == bus::kNobody ? std::string_view() : topology.nodes[topology.owner[slot]].id();
  const storage::SlotSet* const frozen = host.state().holds.frozen();
  if (frozen != nullptr && (*frozen)[slot]) return Redirect(slot, /*migrating=*/false, owner);
  if (state == SlotState::kMigrating && !writes) {
    migrating_[slot] = served_[slot] = true;
    return Redirect(slot, /*migrating=*/true,
                    std::ranges::find(topology.migrating, slot, &bus::SlotMove::slot)->peer_id);
  }
  const bool is_target = !request.source.empty() && routing.is_primary();
  served_[slot] = state == SlotState::kOwned || (is_target && state == SlotState::kImporting);
  // If an operator has opened the slot only at its source, no key has come here.
  const bool unopened =
      is_target && owner == request.source && routing.IsStray(slot) && host.shard()->KeyCountInSlot(0, slot) == 0;
  if (!served_[slot] && !unopened) Redirect(slot, /*migrating=*/false, owner);
}

void ServedSlots::Redirect(uint16_t slot, bool migrating, std::string_view node) {
  auto same = std::ranges::find_if(
      redirections_, [&](const SlotRedirection& each) { return each.migrating == migrating && each.node == node; });
  if (same == redirections_.end()) same = redirections_.insert(same, {migrating, std::string(node)});
  AppendSlotRun(slot, slot + 1, &same->slots);
}

bool ServedSlots::AwaitsCopy(const ShardSet& shards) const {
  if (!shards.at(0).state().gate.standby.read_only()) return false;
  for (uint16_t slot = 0; slot < storage::kSlots; ++slot) {
    if (!served_[slot]) continue;
    if (ShardHost& host = shards.OfSlot(slot); host.state().gate.AwaitsCopy(*host.shard(), slot)) return true;
  }
  return false;
}

bool ServedSlots::StillHolds(const ShardSet& shards, const ShardRequest& request) const {
  if (AwaitsCopy(shards)) return false;
  if (SumOfGateChanges(shards) == gate_changes_) return true;
  const ServedSlots now(shards, request, /*writes=*/false);
  return now.epoch_ == epoch_ && now.served_ == served_ && now.migrating_ == migrating_;
}

std::string LogPositionOf(const ShardSet& shards) {
  storage::search::PartEncoder out;
  for (const ShardHost* host : shards.hosts()) {
    if (host->log() == nullptr) return "";
    out.String(CurrentReignOf(*host));
    out.Integer(host->log()->end());
  }
  return std::move(out).Finish();
}

bool HasReachedPosition(const ShardSet& shards, std::string_view position) {
  storage::search::PartDecoder in(position);
  for (const ShardHost* host : shards.hosts()) {
    if (host->log() == nullptr || in.String() != CurrentReignOf(*host) || in.Integer() > host->log()->end())
      return false;
  }
  return in.complete();
}

std::string ServingTermOf(const ShardSet& shards) {
  return CurrentReignOf(shards.at(0)) + std::to_string(SumOfOwnEpochs(shards));
}

}  // namespace skein::node
