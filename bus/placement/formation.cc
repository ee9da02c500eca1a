// A cluster that forms itself (cluster-primaries, cluster-replicas), and heals.
//
// Fresh nodes find each other by their seeds. When as many as there shall be see each other, the one with the least id
// proposes who shall own which slots. Each of them agrees with one proposer at a time, who has one plan at a time, and
// only if it sees all whom the plan names; with the agreement of all, and only then, it is decided. So no slot
// of a cluster is given twice. Whoever knows of the decision tells those who do not, also after a restart; who has
// agreed to the plan also knows it by the records of others, which name its cluster.
//
// A proposer that is cut off or dies before it has told anybody finds the others in another cluster, if there are
// enough without it. It gives its slots up then and joins them (Abandon).
//
// The primaries of a plan are spread over the zones and hosts (bus/domains). Who becomes whose replica is not in the
// plan: see places.cc.
//
// Nodes say whether they take part, and only those count.
#include "bus/placement/formation.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/api/location.h"
#include "bus/domains/primaries.h"
#include "bus/placement/idle.h"
#include "bus/state/limits.h"

namespace skein::bus {
namespace {

constexpr int64_t kFormationLookMs = 250;
// A plan must be decided within the first of these since it was proposed; who agrees with a proposer does so with
// nobody else for the second, which is longer by what clocks may differ in.
constexpr int64_t kDecideMs = 3000, kAgreeMs = 4000;
// How long it is looked at least whether those away come back.
constexpr int64_t kAwayMs = 1000;
// How often at most a node logs what keeps a cluster from forming.
constexpr int64_t kExplainMs = 5000;
// A plan lists all members, and every node that knows it passes it on. Each therefore covers only this many primaries
// at a time.
constexpr size_t kToldAtOnce = 16;

proto::Formation ToProto(const FormationPlan& plan, proto::FormationStep step) {
  proto::Formation formation;
  formation.set_step(step);
  formation.set_cluster_id(plan.cluster.Bytes());
  for (const NodeId& id : plan.members) formation.add_members(id.Bytes());
  formation.set_primaries(static_cast<uint32_t>(plan.primaries));
  formation.set_epoch(plan.epoch);
  return formation;
}

// An empty one if it is malformed.
FormationPlan ReadPlan(const proto::Formation& formation) {
  FormationPlan plan;
  const auto cluster = NodeId::FromBytes(formation.cluster_id());
  const auto count = static_cast<size_t>(formation.members_size());
  if (!cluster || count == 0 || count > kMaxFormed || formation.primaries() == 0 || formation.primaries() > count) {
    return {};
  }
  absl::flat_hash_set<NodeId> seen;
  for (const std::string& bytes : formation.members()) {
    const auto id = NodeId::FromBytes(bytes);
    if (!id || !seen.insert(*id).second) return {};
    plan.members.push_back(*id);
  }
  plan.cluster = *cluster;
  plan.primaries = formation.primaries();
  plan.epoch = formation.epoch();
  return plan;
}

MessagePtr Message(const FormationPlan& plan, proto::FormationStep step) {
  auto m = std::make_shared<proto::BusMessage>();
  *m->mutable_formation() = ToProto(plan, step);
  return m;
}

}  // namespace

Formation::Formation(const NodeTable* table, OwnState* own, const SlotMap* slots, Dirty* dirty, Epochs* epochs,
                     const Promotion* promotion, const Scaling* scaling, Places* places, Membership* membership,
                     const EngineOptions* options, EngineStats* stats, Random* random, Clock clock, Outbox* out)
    : table_(table),
      own_(own),
      slots_(slots),
      dirty_(dirty),
      epochs_(epochs),
      promotion_(promotion),
      scaling_(scaling),
      places_(places),
      membership_(membership),
      options_(options),
      stats_(stats),
      random_(random),
      clock_(clock),
      out_(out) {}

void Formation::Load(const proto::NodeState& state) {
  if (proto::Formation formation; !state.formation().empty() && formation.ParseFromString(state.formation())) {
    decided_.Edit() = ReadPlan(formation);
  }
  state_.completed = NodeId::FromBytes(state.formed_cluster()).value_or(NodeId());
}

void Formation::Save(proto::NodeState* state) const {
  // This needs no write of its own: a plan only applies to a node that has since given up its slots, which is saved.
  if (!state_.completed.empty()) state->set_formed_cluster(state_.completed.Bytes());
  if (decided_->empty()) return;
  state->set_formation(ToProto(*decided_, proto::FORMATION_DECIDED).SerializeAsString());
}

void Formation::Reset() {
  state_ = State();
  if (spreading()) decided_.Edit() = {};
  places_->Reset();
}

// ---- Who takes part ------------------------------------------------------------------------------------------------

bool Formation::MayForm() const { return options_->form_primaries != 0 && own_->started(); }

// Nodes agree only if they want the same size, so they use the same times.
int64_t Formation::Paced(int64_t ms) const {
  return options_->form_primaries * (1 + options_->form_replicas) > 1024 ? 4 * ms : ms;
}

// Only an unsharded cluster has any. A node whose folder was emptied returns with a new ID at its old address.
std::vector<const Node*> Formation::NodesWithData() const {
  std::vector<const Node*> nodes;
  for (const auto& node : table_->all()) {
    if (node->record().brings_data && !node->no_address) nodes.push_back(node.get());
  }
  return nodes;
}

// Fresh ones, by id. A node that brings data comes first, so it proposes, and nothing forms without it.
std::vector<NodeId> Formation::Formable() const {
  std::vector<NodeId> ids;
  for (const Node* node : NodesWithData()) {
    if (!ids.empty() || !IsIdle(*node, *own_, *promotion_) || !node->record().cluster.empty()) return {};
    ids.push_back(node->id());
  }
  for (const auto& node : table_->all()) {
    if (IsIdle(*node, *own_, *promotion_) && MayTakePart(*node) && node->record().cluster.empty())
      ids.push_back(node->id());
  }
  return ids;
}

FormationWait Formation::Waiting() const {
  if (slots_->unassigned == 0 || !own_->started()) return {};
  for (size_t at = 0; MayForm() && at < decided_->primaries; ++at) {
    if (slots_->owner[decided_->SlotsOf(at).first] == kNobody) return WaitForPrimary(*table_, decided_->members[at]);
  }
  if (slots_->unassigned != kSlots || !own_->cluster().empty()) return {};
  if (const std::vector<const Node*> with_data = NodesWithData(); !with_data.empty()) return WaitForData(with_data);
  if (options_->form_primaries == 0) return WaitAsBystander(*table_, scaling_->wanted().primaries != 0);
  const std::vector<NodeId> here = Formable();
  if (here.size() < size_t{options_->form_primaries} * (1 + options_->form_replicas)) {
    return WaitForNodes(*table_, *options_, here.size());
  }
  for (const NodeId& id : state_.proposed.members) {
    if (!state_.agreed.contains(id)) return WaitForAgreement(*table_, *options_, id);
  }
  return WaitForAgreement(*table_, *options_, here.front());
}

void Formation::Publish(PlacementStatus* status) const {
  const ScaleCommand wanted = scaling_->wanted();
  status->primaries = wanted.primaries;
  status->replicas = wanted.replicas;
  status->auto_balance = wanted.auto_balance;
  FormationWait wait = Waiting();
  status->formation_waits_for = std::move(wait.reason);
  status->formation_needs = std::move(wait.remedy);
}

void Formation::ExplainWaiting() {
  if (slots_->unassigned == 0 || clock_.now() < state_.explain_at_ms) return;
  if (std::exchange(state_.explain_at_ms, clock_.now() + kExplainMs) == 0) return;
  const FormationWait wait = Waiting();
  if (std::exchange(state_.explained, wait.reason) == wait.reason || wait.reason.empty()) return;
  out_->Note(EventKind::kConfig, absl::StrCat("no cluster has formed: ", wait.reason, ". ", wait.remedy));
}

void Formation::NoteCompletion() {
  if (slots_->unassigned == 0) state_.completed = own_->cluster().id;
}

void Formation::Tend(bool may_move) {
  ExplainWaiting();
  if (!MayForm() || clock_.now() < state_.next_look_ms) return;
  state_.next_look_ms = clock_.now() + Paced(kFormationLookMs);
  if (WasDecided(state_.agreed_to)) Decide(state_.agreed_to);
  if (!decided_->empty()) {
    SpreadDecision();
  } else if (membership_->Fresh() && own_->cluster().empty()) {
    Propose();
  }
  if (slots_->unassigned == 0) places_->Tend(may_move);
}

// ---- The plan ------------------------------------------------------------------------------------------------------

// The members of a plan, of which the proposer is one: first the primaries.
std::vector<NodeId> Formation::ChooseAmong(const std::vector<NodeId>& here, size_t wanted) const {
  if (options_->brings_data) return {here.begin(), here.begin() + static_cast<ptrdiff_t>(wanted)};
  std::vector<Location> locations;
  locations.reserve(here.size());
  for (const NodeId& id : here) locations.push_back(table_->Find(id)->location());
  std::vector<size_t> primaries = ChooseSpread(locations, options_->form_primaries);
  std::ranges::sort(primaries);
  std::vector<NodeId> members;
  members.reserve(wanted);
  for (const size_t at : primaries) members.push_back(here[at]);
  for (size_t at = 0; members.size() < wanted; ++at) {
    if (!std::ranges::binary_search(primaries, at)) members.push_back(here[at]);
  }
  return members;
}

void Formation::Propose() {
  const size_t wanted = size_t{options_->form_primaries} * (1 + options_->form_replicas);
  const std::vector<NodeId> here = Formable();
  State& f = state_;
  if (here.size() < wanted || here.front() != table_->self()->id() || clock_.now() < f.agreed_until_ms) {
    f.proposed = {};
    return;
  }
  std::vector<NodeId> members = ChooseAmong(here, wanted);
  if (f.proposed.members != members || clock_.now() - f.proposed_ms >= Paced(kDecideMs)) {
    f.proposed = {NodeId::Make(random_), std::move(members), options_->form_primaries};
    f.proposed_ms = clock_.now();
    f.agreed = {table_->self()->id()};
  }
  const MessagePtr message = Message(f.proposed, proto::FORMATION_PROPOSED);
  for (const NodeId& id : f.proposed.members) {
    if (!f.agreed.contains(id)) out_->SendTo(*table_->Find(id), message);
  }
  if (f.agreed.size() == f.proposed.members.size()) Decide(f.proposed);  // alone
}

void Formation::OnMessage(Node* from, const proto::Formation& message) {
  const FormationPlan plan = ReadPlan(message);
  if (plan.empty() || !epochs_->Plausible(plan.epoch)) {
    ++stats_->messages_refused;
    return;
  }
  if (!MayForm()) return;
  State& f = state_;
  switch (message.step()) {
    case proto::FORMATION_PROPOSED:
      if (MayAgree(*from, plan)) {
        f.proposed = {};  // it will not be decided any more
        f.agreed_to = plan;
        f.agreed_with = from->id();
        f.agreed_until_ms = clock_.now() + Paced(kAgreeMs);
        // The proposer needs only the ID of the plan, and must not have to read the list of members from each of them.
        out_->SendTo(*from, Message({plan.cluster, {from->id()}, 1, plan.epoch}, proto::FORMATION_AGREED));
      }
      return;
    case proto::FORMATION_AGREED:
      if (f.proposed.cluster != plan.cluster || clock_.now() - f.proposed_ms >= Paced(kDecideMs)) return;
      f.agreed.insert(from->id());
      if (std::all_of(f.proposed.members.begin(), f.proposed.members.end(),
                      [&f](const NodeId& id) { return f.agreed.contains(id); })) {
        Decide(f.proposed);
      }
      return;
    case proto::FORMATION_DECIDED:
      // One who serves another cluster, or a part of this one, is not to be had.
      if (own_->slots().claimed().none() && own_->record().primary_id().empty() &&
          (own_->cluster().empty() || own_->cluster().id == plan.cluster)) {
        Decide(plan);
      }
      return;
    default:
      ++stats_->messages_refused;
  }
}

bool Formation::MayAgree(const Node& from, const FormationPlan& plan) {
  const size_t wanted = size_t{options_->form_primaries} * (1 + options_->form_replicas);
  if (plan.members.size() != wanted || plan.primaries != options_->form_primaries) {
    if (clock_.now() >= state_.agreed_until_ms) {
      out_->Note(EventKind::kConfig,
                 absl::StrCat("no cluster is formed with ", Name(from), ": it is configured with cluster-primaries ",
                              plan.primaries, " for ", plan.members.size(), " nodes, here ", options_->form_primaries,
                              " for ", wanted));
      state_.agreed_until_ms = clock_.now() + kAgreeMs;
      state_.agreed_with = {};
    }
    return false;
  }
  if (!membership_->Fresh() || !own_->cluster().empty()) return false;
  if (clock_.now() < state_.agreed_until_ms && state_.agreed_with != from.id()) return false;
  const std::vector<NodeId> here = Formable();
  // The first of those seen here proposes, and all whom it names are seen.
  const auto seen = [&here](const NodeId& id) {
    return id == here.front() || std::binary_search(here.begin() + 1, here.end(), id);
  };
  return !here.empty() && here.front() == from.id() && std::ranges::all_of(plan.members, seen) &&
         seen(table_->self()->id());
}

// Whether a plan that this node has agreed to was decided, though nobody has told it so: somebody belongs to its
// cluster. Its part may have been given to another meanwhile.
bool Formation::WasDecided(const FormationPlan& plan) const {
  if (plan.empty() || own_->cluster().id != plan.cluster || !decided_->empty() || slots_->unassigned == 0) return false;
  if (own_->slots().claimed().any() || !own_->record().primary_id().empty()) return false;
  const auto place = static_cast<size_t>(std::find(plan.members.begin(), plan.members.end(), table_->self()->id()) -
                                         plan.members.begin());
  return place >= plan.primaries || slots_->owner[plan.SlotsOf(place).first] == kNobody;
}

// Its part of the plan is this node's from now on.
void Formation::Decide(const FormationPlan& plan) {
  // Slots that have lost their owner since then may have keys elsewhere.
  if (slots_->unassigned == 0 || plan.cluster == state_.completed) return;
  const FormationPlan decided = plan;  // it may be the one that is forgotten here
  const auto first = decided.members.begin(), last = first + static_cast<ptrdiff_t>(decided.primaries);
  const auto place = std::find(first, last, table_->self()->id());
  Reset();
  decided_.Edit() = decided;
  if (decided.primaries > kToldAtOnce) state_.next_told = random_->Below(decided.primaries);
  if (own_->cluster().empty()) membership_->JoinCluster({decided.primaries, decided.cluster});
  if (place == last) return;
  const auto at = static_cast<size_t>(place - first);
  const SlotRange mine = decided.SlotsOf(at);
  own_->Claim(ToSet({mine}));
  out_->Note(EventKind::kSlots, absl::StrCat("a cluster of ", decided.members.size(), " nodes has formed: slots ",
                                             mine.first, " to ", mine.last, " are this node's"));
  // Never below what it had: that may be the epoch of an election that it once won.
  epochs_->Set(std::max(decided.epoch + at + 1, own_->record().config_epoch()), "a cluster has formed");
}

void Formation::SpreadDecision() {
  State& f = state_;
  if (slots_->unassigned == 0 || decided_->cluster == f.completed) {
    decided_.Edit() = {};
    f.missing_since_ms = 0;
    return;
  }
  const MessagePtr message = Message(*decided_, proto::FORMATION_DECIDED);
  const NodeId* missing = nullptr;
  for (size_t at = 0; at < decided_->primaries; ++at) {
    if (slots_->owner[decided_->SlotsOf(at).first] != kNobody) continue;
    const NodeId& id = decided_->members[at];
    Node* const node = table_->Find(id);
    const bool has_turn = (at + decided_->primaries - f.next_told) % decided_->primaries < kToldAtOnce;
    if (has_turn && node != nullptr && !node->self) out_->SendTo(*node, message);
    if (missing == nullptr && (node == nullptr || node->fail || node->pfail)) missing = &id;
  }
  f.next_told = (f.next_told + kToldAtOnce) % decided_->primaries;
  if (missing == nullptr) {
    f.missing_since_ms = 0;
  } else if (f.missing_since_ms == 0) {
    f.missing_since_ms = clock_.now();
  } else if (clock_.now() - f.missing_since_ms >= std::max<int64_t>(clock_.timeout(), kAwayMs)) {
    Substitute(*missing);
  }
}

// One of the primaries went before it had its slots: nobody has written to them. Of those who have theirs the one with
// the least id chooses another for it.
void Formation::Substitute(NodeId missing) {
  const FormationPlan& plan = *decided_;
  const auto primaries_end = plan.members.begin() + static_cast<ptrdiff_t>(plan.primaries);
  std::vector<Location> others;
  for (auto id = plan.members.begin(); id != primaries_end; ++id) {
    if (const Node* node = table_->Find(*id); node != nullptr && *id != missing) others.push_back(node->location());
  }
  const auto cost = [&](const Node& node) { return Neighbors::Of(node.location(), others).VoterCost(plan.primaries); };
  const Node* least = nullptr;
  Node* spare = nullptr;
  for (const auto& node : table_->all()) {  // by id
    if (least == nullptr && node->owner() && !node->fail && !node->pfail) least = node.get();
    const bool chosen = std::find(plan.members.begin(), primaries_end, node->id()) != primaries_end;
    const bool ours = node->record().cluster.empty() || node->record().cluster == own_->cluster();
    if (chosen || !ours || node->self || !IsIdle(*node, *own_, *promotion_) || !MayTakePart(*node)) continue;
    if (spare == nullptr || cost(*node) < cost(*spare)) spare = node.get();
  }
  const bool may_be_chosen = least != nullptr && least != table_->self() && IsIdle(*table_->self(), *own_, *promotion_);
  if (spare == nullptr && !may_be_chosen) return Abandon();
  if (spare == nullptr || least != table_->self()) return;
  out_->Note(EventKind::kConfig,
             absl::StrCat(Name(*spare), " takes the slots of ", missing.Hex(), ", which is unreachable"));
  std::vector<NodeId>& members = decided_.Edit().members;
  const auto place = std::ranges::find(members, missing);
  std::ranges::replace(members, spare->id(), missing);
  *place = spare->id();
  state_.next_told = static_cast<size_t>(place - members.begin());
  // If the one that is away has taken the slots unheard, what the other one holds by then counts.
  decided_.Edit().epoch = epochs_->Max();
  state_.missing_since_ms = 0;
}

// Nobody is left for the rest of the slots. If that is so because members of the plan are in another cluster, this node
// belongs there, too. Nobody has written to its slots: without the others they were never served, and if they were (see
// cluster-require-full-coverage), it stays as it is. One that has started with keys does not take part at all.
void Formation::Abandon() {
  const std::vector<NodeId>& members = decided_->members;
  const bool elsewhere = std::any_of(members.begin(), members.end(),
                                     [this](const NodeId& id) { return membership_->InAnotherCluster(id); });
  if (!elsewhere || state_.served || own_->slots().closing().any()) return;
  if (own_->slots().claimed().any()) {  // first the data plane lets go of them
    out_->Note(EventKind::kSlots,
               "the others have formed a cluster without this node: it gives up its slots, to join them");
    return membership_->GiveUp(own_->slots().claimed(), {});
  }
  membership_->LeaveCluster("another cluster");
}

}  // namespace skein::bus
