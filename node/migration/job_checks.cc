#include "node/migration/job_checks.h"

#include "bus/state/slots.h"
#include "node/migration/job_board.h"
#include "node/migration/step.h"

namespace skein::node {
namespace {

absl::Status JobRefusal(const std::string& why) { return absl::InvalidArgumentError("ERR " + why); }

absl::StatusOr<bus::NodeIndex> CommonOwner(const bus::Topology& topology, const std::vector<bus::SlotRange>& slots,
                                           const char* if_several) {
  if (!topology.me().primary) return JobRefusal("Slot migration can only be used on primary nodes.");
  if (slots.empty()) return JobRefusal("No slot ranges specified");
  const bus::NodeIndex owner = topology.owner[slots.front().first];
  for (const bus::SlotRange range : slots) {
    for (uint32_t slot = range.first; slot <= range.last; ++slot) {
      if (topology.owner[slot] == bus::kNobody) return JobRefusal("slot " + std::to_string(slot) + " has no owner");
      if (topology.owner[slot] != owner) return JobRefusal(if_several);
    }
  }
  const bus::SlotSet set = bus::ToSet(slots);
  for (const bus::SlotMove& move : owner == 0 ? topology.migrating : topology.importing) {
    if (set[move.slot])
      return JobRefusal("slot " + std::to_string(move.slot) + " is being moved key by key: finish that first");
  }
  return owner;
}

}  // namespace

absl::Status CheckExport(const bus::Topology& topology, const ExportOrder& order) {
  constexpr size_t kIdDigits = 40, kShown = 128;
  const absl::StatusOr<bus::NodeIndex> owner =
      CommonOwner(topology, order.slots, "Requested slots span multiple shards");
  SKEIN_STEP(owner.status());
  if (*owner != 0) return JobRefusal("Slots are not served by this node.");
  if (order.target_id.size() != kIdDigits) return JobRefusal("Invalid node name: " + order.target_id.substr(0, kShown));
  const bus::TopologyNode* const target = FindMember(topology, order.target_id);
  if (target == nullptr) return JobRefusal("Unknown node name: " + order.target_id);
  if (target->myself) return JobRefusal("Target node can not be this node.");
  if (target->witness) return JobRefusal("Target node is a witness (cluster-witness yes) and cannot hold slots");
  return target->primary ? absl::OkStatus() : JobRefusal("Target node is not a primary");
}

absl::StatusOr<std::string> CheckImport(const bus::Topology& topology, const std::vector<bus::SlotRange>& slots) {
  const absl::StatusOr<bus::NodeIndex> owner = CommonOwner(topology, slots, "slots belong to different source nodes");
  SKEIN_STEP(owner.status());
  if (*owner == 0) return JobRefusal("this node is already the owner of the slot range");
  return topology.nodes[*owner].id();
}

}  // namespace skein::node
