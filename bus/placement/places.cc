// Places of replicas: nodes that come later, or whose disk is new, become replicas where one is missing, and those that
// a primary has too many of go there (cluster-replicas). In which zone they stand decides with (zones.h).
// Nodes that leave neither hold a place nor take one, and the members of a drained group are free (scaling.cc).
//
// Neighbouring releases do this together. One whose nodes do not say whether they may form does not look at zones:
// where such a node may think that it is its turn, the others think so as well.
#include "bus/placement/places.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/placement/idle.h"
#include "bus/placement/zones.h"

namespace skein::bus {
namespace {

// How long it is looked whether others fill a place.
constexpr int64_t kIdleMs = 1000;

// Which of a primary's replicas, by id, leaves when it has too many: one that stands in its zone, else one that stands
// in the zone of another, else the last.
const Node* WhoLeaves(const Node& primary, const std::vector<const Node*>& replicas) {
  const auto in = [&](const std::string& zone) {
    return std::count_if(replicas.begin(), replicas.end(), [&](const Node* r) { return r->record().zone == zone; });
  };
  const Node* leaves = nullptr;
  int most = -1;
  for (const Node* replica : replicas) {
    const Record& record = replica->record();
    if (!record.may_form.has_value()) return replicas.back();
    const int why = record.zone == primary.record().zone ? 2 : in(record.zone) > 1 ? 1 : 0;
    if (!*record.may_form || why < most) continue;
    leaves = replica;
    most = why;
  }
  return leaves;
}

bool Dissolved(const Node& primary) {
  return !primary.owner() && (primary.record().stage == GroupStage::kDraining || primary.record().leaving);
}

}  // namespace

Places::Places(const NodeTable* table, const OwnState* own, const ClusterStatus* status, const Promotion* promotion,
               const Scaling* scaling, Membership* membership, const EngineOptions* options, Clock clock)
    : table_(table),
      own_(own),
      status_(status),
      promotion_(promotion),
      scaling_(scaling),
      membership_(membership),
      options_(options),
      clock_(clock) {}

// All who see the same choose differently, so that each place is taken once. Who has chosen by an old view leaves a
// primary that has too many, one at a time.
Node* Places::PlaceToFill(uint32_t* has) const {
  std::vector<Node*> owners;
  std::vector<ReplicaGroup> groups;
  std::vector<size_t> group_of(table_->places(), kNoGroup);
  for (const auto& node : table_->all()) {
    if (!node->keeps_slots() || node->fail) continue;
    group_of[node->index] = owners.size();
    owners.push_back(node.get());
    groups.push_back({node->record().zone, {}});
  }
  std::vector<std::vector<const Node*>> replicas(owners.size());
  Zones idle;
  size_t me = kNoGroup;  // in `idle`
  for (const auto& node : table_->all()) {
    const Record& record = node->record();
    if (node->fail || record.leaving || group_of[node->index] != kNoGroup) continue;
    const Node* const primary = table_->PrimaryOf(*node);
    if (const size_t group = primary == nullptr ? kNoGroup : group_of[primary->index]; group != kNoGroup) {
      groups[group].replicas.push_back(record.zone);
      replicas[group].push_back(node.get());
    } else if ((primary == nullptr ? IsIdle(*node, *own_, *promotion_) : Dissolved(*primary)) && MayTakePart(*node) &&
               (node->self || record.cluster == own_->cluster)) {
      if (node->self) me = idle.size();
      idle.push_back(record.zone);
    }
  }
  // A primary that leaves needs a successor, also where primaries have no replicas.
  const auto places = [&](size_t group) {
    return std::max<size_t>(options_->form_replicas, owners[group]->record().leaving ? 1 : 0);
  };
  if (me == kNoGroup) {
    size_t crowded = 0;
    // The successor of a primary that leaves is not one too many.
    const auto most = [&] { return options_->form_replicas + (owners[crowded]->record().leaving ? 1 : 0); };
    while (crowded < owners.size() && replicas[crowded].size() <= most()) ++crowded;
    if (crowded == owners.size() || WhoLeaves(*owners[crowded], replicas[crowded]) != table_->self()) return nullptr;
    idle = {table_->self()->record().zone};
    me = 0;
  }
  for (size_t group = 0; group < groups.size(); ++group) {
    if (places(group) == 0) groups[group].replicas.resize(1);  // full
  }
  const size_t group = ChooseGroups(idle, groups, std::max<size_t>(options_->form_replicas, 1))[me];
  if (group == kNoGroup) return nullptr;
  *has = static_cast<uint32_t>(replicas[group].size());
  return owners[group];
}

void Places::Tend() {
  uint32_t has = 0;
  // A newcomer goes on introducing itself first: an owner that does not know it could not count with it.
  const bool settled = status_->ok && !own_->cluster.empty() && !own_->newcomer && !table_->self()->owner() &&
                       membership_->MayChangeGroup();
  // New groups come first: a replica cannot start one.
  const bool free =
      settled && !IsJoining(ToGroupStage(own_->record.group_stage())) && scaling_->NextFounder() == nullptr;
  Node* const owner = free ? PlaceToFill(&has) : nullptr;
  // The empty replica of a dead primary would keep its shard from counting as lost.
  if (owner == nullptr || !owner->reachable()) {
    idle_since_ms_ = 0;
  } else if (idle_since_ms_ == 0) {
    idle_since_ms_ = clock_.now();
  } else if (membership_->MayCopyFrom(*owner) && clock_.now() - idle_since_ms_ >= kIdleMs) {
    idle_since_ms_ = 0;
    membership_->Follow(owner, absl::StrCat("it has ", has, " of ", options_->form_replicas, " replicas"));
  }
}

}  // namespace skein::bus
