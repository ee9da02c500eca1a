#include "bus/placement/predecessor_cleanup.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::bus {
namespace {
constexpr int64_t kCleanupLookMs = 250;
// The nodes of a lost shard stay until the record of its new owner has spread. A primary may be waiting for their
// votes.
constexpr int64_t kGivenUpMs = 1000;
}  // namespace

void PredecessorCleanup::Tend() {
  const int64_t now = clock_.now();
  if (now < next_look_ms_) return;
  next_look_ms_ = now + kCleanupLookMs;
  const std::map<NodeId, int64_t> before = std::exchange(dispensable_since_ms_, {});
  Node* due = nullptr;
  for (Node* gone : successors_->Replaced()) {
    if (!Dispensable(*gone)) continue;
    const auto known = before.find(gone->id());
    const int64_t since = dispensable_since_ms_[gone->id()] = known == before.end() ? now : known->second;
    // After a node timeout, leases that it confirmed have expired, and a primary that died with it is suspected.
    const int64_t wait =
        GivenUp(gone->record().shard_id) ? kGivenUpMs : std::max(clock_.timeout(), clock_.LeaseOf(*gone));
    if (now - since >= wait) due = gone;
  }
  if (due != nullptr) membership_->Forget(due, absl::StrCat("replaced by ", Name(*successors_->Of(*due))));
}

bool PredecessorCleanup::GivenUp(const NodeId& shard) const {
  return std::ranges::any_of(table_->all(), [&](const auto& node) { return node->record().replaced_shard == shard; });
}

bool PredecessorCleanup::MayHoldOnlyCopy(const Node& gone) const {
  bool served = false, imports = false;
  for (const auto& node : table_->all()) {
    if (node->record().shard_id != gone.record().shard_id) continue;
    if (node->owner() && !node->reachable()) return true;
    served |= node->owner();
    imports |= node->record().imports();
  }
  return !served && (slots_->unassigned != 0 || (imports && !GivenUp(gone.record().shard_id)));
}

bool PredecessorCleanup::IsWitness(const Node& gone) const {
  return std::ranges::any_of(table_->all(), [&](const auto& node) {
    return (node->owner() || node->reachable()) && std::ranges::count(node->record().witnesses, gone.id()) != 0;
  });
}

bool PredecessorCleanup::InConfiguration(const Node& gone) const {
  return std::ranges::any_of(table_->all(), [&](const auto& node) {
    const quorum::ConfigurationPtr c = groups_->Newest(node->record().shard_id);
    if (c == nullptr || c->ended || (c->slots.empty() && c->transfers.empty())) return false;
    const bool named = c->HasVoter(gone.id()) || std::ranges::count(c->members, gone.id(), &quorum::Member::node) != 0;
    return named && !GivenUp(c->group);
  });
}

bool PredecessorCleanup::Dispensable(const Node& gone) const {
  const auto follows = [&](const auto& node) { return node->reachable() && node->record().primary_id == gone.id(); };
  if (std::ranges::any_of(table_->all(), follows) || MayHoldOnlyCopy(gone) || InConfiguration(gone)) return false;
  return GivenUp(gone.record().shard_id) || (gone.fail && status_->ok && !IsWitness(gone));
}

}  // namespace skein::bus
