#include "bus/placement/successors.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/placement/idle.h"
#include "bus/state/limits.h"

namespace skein::bus {
namespace {

// How long a node looks for predecessors after it has joined. One may still be shutting down.
constexpr int64_t kNewNodeMs = 60'000;
// The time that a member gets to answer the first connection.
constexpr int64_t kFirstAnswerMs = 500;

bool SameNodeName(const Record& a, const Record& b) { return !a.name.empty() && a.name == b.name; }

bool SameHostAndPorts(const Record& a, const Record& b) {
  return !a.hostname.empty() &&
         std::tie(a.hostname, a.port, a.tls_port, a.bus_port) == std::tie(b.hostname, b.port, b.tls_port, b.bus_port);
}

}  // namespace

void Successors::Tend() {
  if (own_->newcomer()) new_until_ms_ = clock_.now() + kNewNodeMs;
  if (!own_->started()) return;
  const bool named = !own_->record().name().empty() || !own_->record().hostname().empty();
  if (named && clock_.now() < new_until_ms_ && IsIdle(*table_->self(), *own_, *promotion_)) {
    ListNamesakes(SameNodeName);
    ListNamesakes(SameHostAndPorts);
  }
  StrikeRunning();
  if (std::exchange(digest_, table_->digest()) != table_->digest()) {
    listed_.clear();
    for (const auto& node : table_->all()) {
      for (const NodeId& id : node->record().predecessors) {
        if (table_->Find(id) != nullptr) listed_[id].push_back(node->id());
      }
    }
  }
  for (Node* node : Replaced()) {
    if (node->pfail || !node->record().stake().empty() || clock_.now() - node->direct_ms < kFirstAnswerMs) continue;
    failures_->Suspect(node, absl::StrCat("it has been replaced by ", Name(*Of(*node))));
  }
}

void Successors::ListNamesakes(bool (*same_name)(const Record&, const Record&)) {
  std::vector<const Node*> namesakes;
  for (const auto& node : table_->all()) {
    if (node->self || !same_name(table_->self()->record(), node->record())) continue;
    if (node->reachable() || clock_.now() - node->direct_ms < kFirstAnswerMs) return;
    namesakes.push_back(node.get());
  }
  for (const Node* node : namesakes) {
    const auto& listed = own_->record().predecessors();
    if (std::cmp_greater_equal(listed.size(), kMaxPredecessors)) return;
    if (std::find(listed.begin(), listed.end(), node->id().bytes()) != listed.end()) continue;
    own_->AddPredecessor(node->id());
    out_->Note(EventKind::kJoin, absl::StrCat("this node replaces ", Name(*node), ", which had its name"));
  }
}

void Successors::StrikeRunning() {
  for (int i = own_->record().predecessors_size(); i-- > 0;) {
    const Node* const node = table_->Find(NodeId::FromBytes(own_->record().predecessors(i)).value_or(NodeId()));
    if (node == nullptr || !node->reachable()) continue;
    own_->RemovePredecessor(i);
    out_->Note(EventKind::kConfig, absl::StrCat("node ", Name(*node), " is running, and has the name of this node"));
  }
}

Node* Successors::Of(const Node& node) const {
  const auto found = listed_.find(node.id());
  if (found == listed_.end() || node.reachable()) return nullptr;
  Node* successor = nullptr;
  for (const NodeId& id : found->second) {
    Node* const other = table_->Find(id);
    if (other != nullptr && (successor == nullptr || other->reachable())) successor = other;
  }
  return successor;
}

std::vector<Node*> Successors::Replaced() const {
  std::vector<Node*> replaced;
  for (const auto& [id, successors] : listed_) {
    if (Node* node = table_->Find(id); node != nullptr && Of(*node) != nullptr) replaced.push_back(node);
  }
  return replaced;
}

}  // namespace skein::bus
