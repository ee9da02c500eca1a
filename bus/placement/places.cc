// Places of replicas: nodes that come later, or whose disk is new, become replicas where one is missing, and those that
// a primary has too many of go there (cluster-replicas). bus/domains/replicas.h decides which.
// Nodes that leave neither hold a place nor take one, and the members of a drained group are free (scaling.cc).
//
// If two nodes take the same place, one of them leaves again.
#include "bus/placement/places.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/api/location.h"
#include "bus/domains/replicas.h"
#include "bus/placement/idle.h"

namespace skein::bus {
namespace {

// How long it is looked whether others fill a place.
constexpr int64_t kIdleMs = 1000;

// Which of a primary's replicas, by ID, leaves when it has too many: one in its zone, else one in the zone of another
// replica. Then the same for hosts, and then the last.
const Node* WhoLeaves(const Node& primary, const std::vector<const Node*>& replicas) {
  const auto crowding = [&](const Node& replica, const DomainLevel& level) {
    const auto is_near = [&](const Node* other) {
      return other->location().*level.domain == replica.location().*level.domain;
    };
    return is_near(&primary) ? 2 : std::ranges::count_if(replicas, is_near) > 1 ? 1 : 0;
  };
  const Node* leaves = nullptr;
  std::pair most(0, 0);
  for (const Node* replica : replicas) {
    const std::pair why(crowding(*replica, kZoneLevel), crowding(*replica, kHostLevel));
    if (!MayTakePart(*replica) || why < most) continue;
    leaves = replica;
    most = why;
  }
  return leaves;
}

bool Dissolved(const Node& primary) {
  return !primary.owner() && (primary.record().stage == GroupStage::kDraining || primary.record().leaving);
}

}  // namespace

Places::Places(const NodeTable* table, const OwnState* own, const ClusterStatus* status, const DataState* data,
               const Promotion* promotion, const Scaling* scaling, AccessCheck* access, Membership* membership,
               const EngineOptions* options, Clock clock, Outbox* out)
    : table_(table),
      own_(own),
      status_(status),
      data_(data),
      promotion_(promotion),
      scaling_(scaling),
      access_(access),
      membership_(membership),
      options_(options),
      clock_(clock),
      out_(out) {}

// Nodes with the same view make the same plan, so that each place is taken once. A node that has chosen by an old view
// leaves a primary that has too many replicas, one at a time.
Node* Places::PlaceToFill(uint32_t* has) const {
  std::vector<Node*> owners;
  std::vector<ReplicaGroup> groups;
  std::vector<size_t> group_of(table_->places(), kNoGroup);
  for (const auto& node : table_->all()) {
    if (!node->keeps_slots() || node->fail) continue;
    group_of[node->index] = owners.size();
    owners.push_back(node.get());
    // A primary that leaves needs a successor, also where primaries have no replicas.
    groups.push_back({{node->location()}, std::max<size_t>(options_->form_replicas, node->record().leaving ? 1 : 0)});
  }
  const bool growing = std::ranges::any_of(owners, [](const Node* owner) { return IsJoining(owner->record().stage); });
  std::vector<std::vector<const Node*>> replicas(owners.size());
  std::vector<Applicant> applicants;
  size_t me = kNoGroup;  // in `applicants`
  for (const auto& node : table_->all()) {
    const Record& record = node->record();
    if (node->fail || record.leaving || group_of[node->index] != kNoGroup) continue;
    const Node* const primary = table_->PrimaryOf(*node);
    if (const size_t group = primary == nullptr ? kNoGroup : group_of[primary->index]; group != kNoGroup) {
      replicas[group].push_back(node.get());
      // A replica that may have joined by the present plan stays a part of it.
      if (!growing || IsJoining(primary->record().stage)) {
        applicants.push_back({node->location(), group});
      } else {
        groups[group].copies.push_back(node->location());
      }
    } else if ((primary == nullptr ? IsIdle(*node, *own_, *promotion_) : Dissolved(*primary)) && MayTakePart(*node) &&
               (node->self || record.cluster == own_->cluster())) {
      if (node->self) me = applicants.size();
      applicants.push_back({node->location()});
    }
  }
  if (me == kNoGroup) {
    if (!IsSurplus(owners, replicas)) return nullptr;
    std::erase_if(applicants, [](const Applicant& applicant) { return applicant.group == kNoGroup; });
    me = applicants.size();
    applicants.push_back({table_->self()->location()});
  }
  const size_t group = ChooseGroups(applicants, groups)[me];
  if (group == kNoGroup) return nullptr;
  *has = static_cast<uint32_t>(replicas[group].size());
  return owners[group];
}

bool Places::IsSurplus(const std::vector<Node*>& owners, const std::vector<std::vector<const Node*>>& replicas) const {
  for (size_t i = 0; i < owners.size(); ++i) {
    // The successor of a primary that leaves is not one too many.
    if (replicas[i].size() <= options_->form_replicas + (owners[i]->record().leaving ? 1 : 0)) continue;
    return WhoLeaves(*owners[i], replicas[i]) == table_->self();
  }
  return false;
}

bool Places::KeepsKeys() {
  if (data_->unserved_keys && !reported_keys_) {
    out_->Note(EventKind::kRole,
               "does not become a replica while it has keys of lost slots; see ops/runbooks/lost-keys.md");
  }
  reported_keys_ = data_->unserved_keys;
  return data_->unserved_keys;
}

void Places::Tend(bool may_move) {
  uint32_t has = 0;
  // A newcomer goes on introducing itself first: an owner that does not know it could not count with it.
  const bool settled =
      status_->ok && !own_->cluster().empty() && !own_->newcomer() && !table_->self()->owner() && may_move;
  // New groups come first: a replica cannot start one.
  const bool free =
      settled && !IsJoining(ToGroupStage(own_->record().group_stage())) && scaling_->NextFounder() == nullptr;
  Node* const owner = free ? PlaceToFill(&has) : nullptr;
  // The empty replica of a dead primary would keep its shard from counting as lost.
  if (owner == nullptr || !owner->reachable()) {
    idle_since_ms_ = 0;
  } else if (idle_since_ms_ == 0) {
    idle_since_ms_ = clock_.now();
  } else if (access_->MayCopyFrom(*owner) && clock_.now() - idle_since_ms_ >= kIdleMs && !KeepsKeys()) {
    idle_since_ms_ = 0;
    membership_->Follow(owner, absl::StrCat("it has ", has, " of ", options_->form_replicas, " replicas"));
  }
}

}  // namespace skein::bus
