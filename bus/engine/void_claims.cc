#include "bus/engine/void_claims.h"

#include "absl/container/inlined_vector.h"

namespace skein::bus {
namespace {

// The newer of the configurations that the two records carry, or null.
const quorum::Configuration* NewerConfiguration(const Record& a, const Record& b) {
  if (a.configuration == nullptr || b.configuration == nullptr) return (a.configuration ? a : b).configuration.get();
  return (a.configuration->version > b.configuration->version ? a : b).configuration.get();
}

}  // namespace

bool Succeeds(const Record& later, const Record& earlier) {
  if (later.shard_id != earlier.shard_id) return false;
  // A takeover outranks whatever the former generation has decided, also in a later epoch.
  const quorum::Configuration* const newer = NewerConfiguration(later, earlier);
  if (newer != nullptr && !newer->ended && (newer->primary == later.id || newer->primary == earlier.id)) {
    return newer->primary != earlier.id;
  }
  return later.elected_epoch > earlier.elected_epoch && later.lease_ms != 0 && earlier.lease_ms != 0;
}

VoidClaims::VoidClaims(const NodeTable& table, const Record& own) {
  const auto record = [&](const Node& node) -> const Record& { return node.self ? own : node.record(); };
  absl::flat_hash_map<NodeId, absl::InlinedVector<const Node*, 1>> successors;  // by group
  for (const auto& node : table.all()) {
    const Record& r = record(*node);
    if (r.elected_epoch != 0 && !r.claims.empty()) successors[r.shard_id].push_back(node.get());
  }
  for (const auto& node : table.all()) {
    const Record& earlier = record(*node);
    const auto group = earlier.claims.empty() ? successors.end() : successors.find(earlier.shard_id);
    if (group == successors.end()) continue;
    for (const Node* successor : group->second) {
      const Record& later = record(*successor);
      if (Succeeds(later, earlier) && earlier.config_epoch >= later.config_epoch) {
        slots_[node->index] |= ToSet(later.claims);
      }
    }
  }
}

const SlotSet* VoidClaims::Of(const Node& node) const {
  const auto found = slots_.find(node.index);
  return found == slots_.end() ? nullptr : &found->second;
}

}  // namespace skein::bus
