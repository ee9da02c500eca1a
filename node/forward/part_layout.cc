#include "node/forward/part_layout.h"

#include <algorithm>
#include <utility>

namespace skein::node {

NodePart& PartLayout::PartOf(const bus::Topology& topology, bus::NodeIndex node) {
  const auto found = std::ranges::find(parts_, node, &NodePart::node);
  if (found != parts_.end()) return *found;
  return parts_.emplace_back(NodePart{node, topology.nodes[node].id(), topology.nodes[node].shard_id()});
}

const char* PartLayout::Assign(Operation& operation, const bus::Topology& topology,
                               std::span<const std::string> watching) {
  constexpr const char* kUnserved = "CLUSTERDOWN Hash slot not served";
  constexpr size_t kUsualCount = 8;
  parts_.clear();
  parts_.reserve(kUsualCount);
  std::vector<uint32_t> keyless;
  for (uint32_t i = 0; i < operation.pieces().size(); ++i) {
    const Operation::Piece& piece = operation.pieces()[i];
    if (piece.slot == storage::kNoSlot) {
      (piece.node == bus::kNobody ? keyless : PartOf(topology, piece.node).pieces).push_back(i);
      continue;
    }
    const auto redirection = redirections_.find(piece.slot);
    const bool redirected = redirection != redirections_.end();
    const bus::NodeIndex node =
        redirected ? topology.IndexOf(topology.Find(redirection->second.node_id)) : topology.owner[piece.slot];
    if (node == bus::kNobody) return kUnserved;
    NodePart& part = PartOf(topology, node);
    part.pieces.reserve(kUsualCount);
    part.pieces.push_back(i);
    part.asking = part.asking || (redirected && redirection->second.asking);
    part.decides = part.decides || piece.command->stays;
  }
  for (const std::string& id : watching) {
    const bus::NodeIndex node = topology.IndexOf(topology.Find(id));
    if (node == bus::kNobody) return kUnserved;
    PartOf(topology, node).watches = true;
  }
  if (parts_.empty()) return kUnserved;

  const auto must_decide = [](const NodePart& part) { return part.decides || part.asking; };
  std::ranges::sort(parts_, {}, [&](const NodePart& part) {
    return std::pair<bool, std::string_view>(must_decide(part), part.shard_id);
  });
  // A node and its successor can both appear while this node's topology lags behind a redirection.
  for (const NodePart& part : parts_) {
    if (std::ranges::count(parts_, part.shard_id, &NodePart::shard_id) != 1)
      return "TRYAGAIN A shard is changing its primary";
  }
  if (!operation.only_reads() && std::ranges::count_if(parts_, must_decide) > 1)
    return "TRYAGAIN The slot is being moved to another shard";
  in_order_ = std::ranges::is_sorted(parts_, {}, &NodePart::shard_id);
  std::vector<uint32_t>& last = parts_.back().pieces;
  last.insert(last.end(), keyless.begin(), keyless.end());
  if (!keyless.empty()) std::ranges::sort(last);
  return nullptr;
}

}  // namespace skein::node
