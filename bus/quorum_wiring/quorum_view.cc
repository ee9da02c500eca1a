#include "bus/quorum_wiring/quorum_view.h"

#include <algorithm>
#include <iterator>
#include <set>

namespace skein::bus {

bool QuorumView::Suspected(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node == nullptr || node->pfail;
}

quorum::Response QuorumView::ResponseOf(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node == nullptr ? quorum::Response::kNone : liveness_->ResponseOf(*node);
}

bool QuorumView::AnsweredSince(const NodeId& id, int64_t ms) const {
  const Node* const node = table_->Find(id);
  return node != nullptr && (node->self || node->out.answered_ms > ms);
}

bool QuorumView::Loading(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node != nullptr && node->loading;
}

bool QuorumView::LogFails(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node != nullptr && node->has_disk_fault(kLogFails);
}

Handicaps QuorumView::HandicapsOf(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node == nullptr ? 0 : node->handicaps;
}

bool QuorumView::SeeksSuccessor(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node != nullptr && node->seeks_successor;
}

int64_t QuorumView::QuorumTimeoutMs(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node == nullptr ? liveness_->timeout_ms() : liveness_->SilenceLimitMs(*node);
}

int64_t QuorumView::LagLimitMs(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node == nullptr ? timeout_ms() : liveness_->LagLimitMs(*node);
}

bool QuorumView::Reported(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  const auto recent = [&](const auto& report) { return clock_.now() - report.at_ms < clock_.timeout(); };
  return node != nullptr && std::ranges::any_of(node->trouble().reports, recent);
}

uint32_t QuorumView::PromotionOrder(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  const bool last = node == nullptr || node->record().no_failover || node->handicaps != 0 ||
                    node->has_disk_fault(kPreventsWrites | kPreventsPromotion);
  return last ? quorum::kLastInOrder : node->traits->order();
}

bool QuorumView::NeverPromoted(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node != nullptr && node->record().no_failover;
}

bool QuorumView::HasSameRecords(const NodeId& id) const {
  const Node* const node = table_->Find(id);
  return node != nullptr &&
         (node->self || (node->agreement.asked_ms >= 0 && node->agreement.digest == table_->digest()));
}

bool QuorumView::InGroup(const NodeId& id, const NodeId& group) const {
  const Node* const node = table_->Find(id);
  return node != nullptr && node->record().shard_id == group;
}

bool QuorumView::HasNodes(const NodeId& group) const {
  return std::ranges::any_of(table_->all(), [&](const auto& node) { return node->record().shard_id == group; });
}

std::vector<NodeId> QuorumView::NodesOf(const NodeId& group) const {
  std::vector<NodeId> nodes;
  for (const auto& node : table_->all()) {
    if (node->record().shard_id == group) nodes.push_back(node->id());
  }
  return nodes;
}

std::vector<uint64_t> QuorumView::TokensOf(const std::vector<NodeId>& voters) const {
  std::vector<uint64_t> tokens;
  for (const NodeId& id : voters) {
    const Node* const node = table_->Find(id);
    if (node != nullptr && node->record().voter_token != 0) tokens.push_back(node->record().voter_token);
  }
  return tokens;
}

bool QuorumView::Announced(const quorum::Configuration& configuration) const {
  const Node* const node = table_->Find(configuration.primary);
  if (node == nullptr || !node->record().primary()) return false;
  const quorum::ConfigurationPtr& said = node->record().configuration;
  return said != nullptr && said->term == configuration.term;
}

std::vector<quorum::EligibleNode> QuorumView::EligibleVoters() const {
  std::vector<quorum::EligibleNode> nodes;
  for (const auto& node : table_->all()) {
    const Record& record = node->record();
    const Node* const primary = record.primary() ? node.get() : table_->PrimaryOf(*node);
    const bool drained =
        primary != nullptr && primary->record().stage == GroupStage::kDraining && primary->record().claims.empty();
    if (record.leaving || drained || departures_->Has(node->id())) continue;
    const bool connected = node->self || (record.wants_quorum && node->out.state == OutLink::kBound);
    nodes.push_back({.id = node->id(),
                     .location = node->location(),
                     .connected = connected,
                     .suspected = node->pfail,
                     .owner = node->owner(),
                     .witness = record.witness});
  }
  return nodes;
}

// Each of n such groups uses its own remainder modulo n. Primaries count before they are suspected and after they are
// replaced, so that all candidates see the same ones. Counting all groups would soon exhaust max_epoch_jump.
uint64_t QuorumView::DistinctEpoch(const NodeId& group, uint64_t least) const {
  std::set<NodeId> groups;
  for (const auto& node : table_->all()) {
    const bool failing = node->pfail || node->watched || (!node->self && node->link() == 0);
    if (failing && !node->record().claims.empty()) groups.insert(node->record().shard_id);
  }
  if (!groups.contains(group)) return least;
  const auto rank = static_cast<uint64_t>(std::distance(groups.begin(), groups.find(group)));
  return least + (rank + groups.size() - least % groups.size()) % groups.size();
}

uint64_t QuorumView::OwnerEpoch(uint16_t slot) const {
  const Node* const owner = table_->At(slots_->owner[slot]);
  return owner == nullptr ? 0 : owner->record().config_epoch;
}

}  // namespace skein::bus
