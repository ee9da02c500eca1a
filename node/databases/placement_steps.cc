#include "node/databases/placement_steps.h"

#include <algorithm>

#include "fmt/format.h"
#include "storage/base/database_id.h"

namespace skein::node {
namespace {

using PlacementStage = bus::DatabasePlacement::Stage;

bool HasVotedOn(const bus::TopologyNode& node, const bus::DatabasePlacement& change) {
  return node.placements.Of(change.database) >= change.At(PlacementStage::kAgreed);
}

// Until its primary has agreed, a replica may still receive keys.
bool AwaitsVoteOfPrimary(const bus::Topology& topology, const bus::DatabasePlacement& change) {
  const bus::NodeIndex primary = topology.me().primary_index;
  return !topology.me().primary && primary != bus::kNobody && !HasVotedOn(topology.nodes[primary], change);
}

// A cluster that was built anew from data files learns from the keys which databases were whole.
void ProposeStoredPlacements(const bus::Topology& topology, const HeldDatabases& held,
                             bus::PlaceDatabasesCommand* steps) {
  if (topology.cluster_id.empty()) return;
  for (const uint32_t id : held.with_keys) {
    const bus::DatabasePlacement known = topology.databases.Of(storage::DatabaseNumber(id));
    if (storage::IsWhole(id) && known.change == 0 && topology.Owns(storage::WholeSlot(id)) &&
        JudgePlacementChange(topology, known, held) == PlacementStage::kAgreed) {
      steps->entries.push_back(known.NextChange());
    }
  }
}

}  // namespace

PlacementStage JudgePlacementChange(const bus::Topology& topology, const bus::DatabasePlacement& change,
                                    const HeldDatabases& held) {
  const uint32_t number = change.database;
  if (held.with_keys.contains(change.whole ? storage::WholeId(number) : number)) return PlacementStage::kHasKeys;
  if (!change.whole && number >= held.databases && !topology.me().witness) return PlacementStage::kOutOfRange;
  const auto is_open = [number](const bus::SlotMove& move) { return move.slot == storage::WholeSlot(number); };
  if (std::ranges::any_of(topology.migrating, is_open) || std::ranges::any_of(topology.importing, is_open))
    return PlacementStage::kSlotOpen;
  const auto has_failed = [](const bus::TopologyNode& node) { return node.fail || node.pfail; };
  return std::ranges::any_of(topology.nodes, has_failed) ? PlacementStage::kNodeFailed : PlacementStage::kAgreed;
}

std::string ExplainPlacementRefusal(const bus::DatabasePlacement& placement) {
  const uint32_t number = placement.database;
  switch (placement.stage) {
    case PlacementStage::kHasKeys:
      return fmt::format("Database {} has keys: choose an empty database, or empty this one first", number);
    case PlacementStage::kOutOfRange:
      return fmt::format("A node has no database {0}: set the directive databases to more than {0} on all nodes",
                         number);
    case PlacementStage::kSlotOpen:
      return fmt::format("Slot {} is being migrated key by key: finish or cancel that first",
                         storage::WholeSlot(number));
    case PlacementStage::kNodeFailed:
      return "A node is down, and it may have keys in the database: start it, or remove it with CLUSTER FORGET";
    default:
      return placement.refused() ? "A node of a later release has refused the change" : "";
  }
}

std::vector<const bus::TopologyNode*> AwaitedMembers(const bus::Topology& topology,
                                                     const bus::DatabasePlacement& placement) {
  std::vector<const bus::TopologyNode*> awaited;
  for (const bus::TopologyNode& node : topology.nodes) {
    const bool done =
        placement.changing() ? HasVotedOn(node, placement) : node.placements.Of(placement.database) >= placement;
    if (!done && !node.handshake) awaited.push_back(&node);
  }
  return awaited;
}

bus::PlaceDatabasesCommand NextPlacementSteps(const bus::Topology& topology, const HeldDatabases* held) {
  bus::PlaceDatabasesCommand steps;
  for (const bus::DatabasePlacement& placement : topology.databases.all()) {
    if (!placement.changing()) {
      if (topology.me().placements.Of(placement.database) < placement) steps.entries.push_back(placement);
    } else if (AwaitedMembers(topology, placement).empty()) {
      steps.entries.push_back(placement.At(PlacementStage::kDone));
    } else if (held != nullptr && !HasVotedOn(topology.me(), placement)) {
      const PlacementStage vote = JudgePlacementChange(topology, placement, *held);
      if (vote != PlacementStage::kAgreed || !AwaitsVoteOfPrimary(topology, placement))
        steps.votes.push_back(placement.At(vote));
    }
  }
  if (held != nullptr) ProposeStoredPlacements(topology, *held, &steps);
  return steps;
}

}  // namespace skein::node
