#include "bus/engine/void_claims.h"

#include "absl/container/inlined_vector.h"

namespace skein::bus {
namespace {

bool Leads(const Record& record) {
  return record.configuration != nullptr && !record.configuration->ended && record.configuration->primary == record.id;
}

}  // namespace

bool Succeeds(const Record& later, const Record& earlier) {
  // A takeover outranks whatever the former generation has decided.
  if (later.shard_id == earlier.shard_id && Leads(later) && Leads(earlier)) {
    return later.configuration->version > earlier.configuration->version;
  }
  return later.shard_id == earlier.shard_id && later.elected_epoch > earlier.elected_epoch && later.lease_ms != 0 &&
         earlier.lease_ms != 0;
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
