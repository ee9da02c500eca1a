#include "bus/state/void_claims.h"

#include <algorithm>
#include <tuple>

#include "absl/container/inlined_vector.h"

namespace skein::bus {
namespace {

// The newer of the configurations that the two records carry, or null.
const quorum::Configuration* NewerConfiguration(const Record& a, const Record& b) {
  if (a.configuration == nullptr || b.configuration == nullptr) return (a.configuration ? a : b).configuration.get();
  return (a.configuration->version > b.configuration->version ? a : b).configuration.get();
}

SlotSet GivenSlots(const quorum::Configuration& configuration) {
  SlotSet given;
  for (const quorum::Transfer& transfer : configuration.transfers) {
    if (transfer.stage == quorum::Transfer::Stage::kGiven) given |= ToSet(transfer.slots);
  }
  return given;
}

bool AssignedEarlier(const quorum::Configuration& a, const quorum::Configuration& b) {
  return std::tie(a.assigned_unix_ms, a.group) < std::tie(b.assigned_unix_ms, b.group);
}

}  // namespace

bool Succeeds(const Record& later, const Record& earlier) {
  if (later.shard_id != earlier.shard_id) return false;
  // A takeover outranks whatever the former generation has decided, also in a later epoch.
  const quorum::Configuration* const newer = NewerConfiguration(later, earlier);
  if (newer != nullptr && !newer->ended && (newer->primary == later.id || newer->primary == earlier.id)) {
    return newer->primary != earlier.id;
  }
  return later.elected_epoch > earlier.elected_epoch;
}

VoidClaims::VoidClaims(const NodeTable& table, const Record& own) {
  const auto record = [&](const Node& node) -> const Record& { return node.self ? own : node.record(); };
  const auto compare = [&](const Node& successor, const Node& node) {
    const Record &later = record(successor), &earlier = record(node);
    if (later.elected_epoch != 0 && earlier.config_epoch >= later.config_epoch && Succeeds(later, earlier)) {
      slots_[node.index] |= ToSet(later.claims);
    }
  };
  absl::flat_hash_map<NodeId, absl::InlinedVector<const Node*, 2>> claimants(table.size());  // by group
  for (const auto& node : table.all()) {
    if (record(*node).claims.empty()) continue;
    auto& group = claimants[record(*node).shard_id];
    for (const Node* other : group) {
      compare(*other, *node);
      compare(*node, *other);
    }
    group.push_back(node.get());
  }
  if (own.configuration != nullptr && !own.configuration->ended && own.configuration->primary == own.id) {
    VoidIntruders(table, own);
  }
}

void VoidClaims::VoidIntruders(const NodeTable& table, const Record& own) {
  const SlotSet held = ToSet(own.configuration->slots) & ToSet(own.claims) & ~GivenSlots(*own.configuration);
  for (const auto& node : table.all()) {
    const Record& other = node->record();
    if (node->self || other.shard_id == own.shard_id || other.config_epoch < own.config_epoch ||
        !Overlap(other.claims, own.claims)) {
      continue;
    }
    SlotSet contested = held & ToSet(other.claims);
    if (other.configuration != nullptr) {
      contested &= ~GivenSlots(*other.configuration);
      if (AssignedEarlier(*other.configuration, *own.configuration)) contested &= ~ToSet(other.configuration->slots);
    }
    if (contested.none()) continue;
    slots_[node->index] |= contested;
    intrusion_.slots |= contested;
    intrusion_.winning_epoch = std::max(intrusion_.winning_epoch, other.config_epoch + 1);
  }
}

const SlotSet* VoidClaims::Of(const Node& node) const {
  const auto found = slots_.find(node.index);
  return found == slots_.end() ? nullptr : &found->second;
}

}  // namespace skein::bus
