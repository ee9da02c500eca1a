#include "bus/elections/elections.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "bus/state/limits.h"

namespace skein::bus {

void Elections::Begin() {
  confirmer_.StartSyncAt(random_.Below(kMaxNodes));  // nodes that start together ask different ones first
  readmission_.Begin();
  if (table_.size() > 1) {
    status_.must_sync = true;
    status_.must_sync_since_ms = now();
    sync_delay_ms_ = 2000;
  }
}

void Elections::OnTick() {
  readmission_.OnTick();
  confirmer_.LeaseRound();
  disk_failover_.OnTick();
  reelection_.OnTick();
}

void Elections::OnDataPlane(const DataPlaneEvent& event) {
  if (event.frozen && !promotion_.TakeFrozen()) failover_.OnFrozen();
  disk_failover_.OnDataPlane(event);
}

void Elections::Reset() {
  transfers_.Drop();
  candidacy_.Cancel();
  reelection_.Cancel();
  voter_.ForgetRequests();
  failover_.Reset();
  promotion_.Cancel();
  electorate_.ClearPast();
  right_.Reset();
}

void Elections::AdvanceFailovers() {
  failover_.Tend();
  candidacy_.Tend();
}

void Elections::ReviewElectorate() {
  if (electorate_.owners() <= kFewOwners || own_.record().own_electorate() || !electorate_.past().empty()) {
    own_electorate_.Tend();
  }
}

void Elections::RequestConfirmations() {
  confirmer_.RenewSoon();
  confirmer_.LeaseRound();
}

Elections::Unsent Elections::BeginWrite() {
  if (right_.ToBeYielded(self()->id())) {
    auto primary = NodeId::FromBytes(own_.record().primary_id());
    if (Node* node = primary ? table_.Find(*primary) : nullptr; node != nullptr && confirmer_.MayYieldTo(*node)) {
      right_.YieldTo(node->id());
    }
  }
  return {voter_.TakeUnsent(), std::max(candidacy_.TakeEpochToSave(), reelection_.TakeEpochToSave())};
}

void Elections::OnSaved(const Unsent& unsent) {
  for (const auto& [candidate, epoch] : unsent.votes) voter_.SendVote(candidate, epoch);
  commit_.SayRecordsKept();
  if (unsent.election_epoch == 0) return;
  candidacy_.AskForVotes(unsent.election_epoch);
  reelection_.AskForVotes(unsent.election_epoch);
}

void Elections::OnSaveFailed(const Unsent& unsent) {
  for (const auto& [candidate, epoch] : unsent.votes) {
    voter_.RefuseVote(candidate, epoch, proto::VOTE_REFUSAL_NOT_DURABLE);
  }
  candidacy_.OnEpochNotSaved(unsent.election_epoch);
}

void Elections::OnLeaseLengthened() {
  candidacy_.ForgetConfirmations();
  confirmer_.RenewSoon();
}

void Elections::AddSizes(EngineSizes* sizes) const {
  sizes->waiting += failover_.handing_over();
  sizes->votes = promises_.votes() + voter_.waiting();
}

void Elections::Publish(Topology* topology) const {
  topology->transfers_committed = transfers_.committed();
  topology->why_not_candidate = candidacy_.why_not_stand();
  topology->readmission_waits_for = readmission_.waiting_for();
}

void Elections::FillView(proto::View* view) const {
  view->set_election_undecided(open_epoch() != 0 || promotion_.pending() || promises_.HasUndecidedVote());
  view->set_awaits_readmission(readmission_.pending());
}

void Elections::OnOwnersChanged() {
  commit_.FindTransferring();
  transfers_.RepeatVerdictsNow();
  own_electorate_.Count();
}

void Elections::OnFollow() {
  transfers_.Drop();
  candidacy_.Cancel();
  reelection_.Cancel();
}

void Elections::Tend(Phase phase) {
  switch (phase) {
    case Phase::kBeforeOwners:
      return;
    case Phase::kAfterOwners:
      return ResolveCollision();
    case Phase::kRole:
      return TendRole();
  }
}

bool Elections::Calm() const {
  return voter_.waiting() == 0 && !candidacy_.active() && !failover_.requested() && !failover_.freezing() &&
         !failover_.handing_over() && electorate_.past().empty() && electorate_.owners() > kFewOwners &&
         right_.established() && own_.transfers().empty() && !commit_.any_transferring() && disk_failover_.Calm() &&
         !readmission_.pending();
}

bool Elections::OnMessage(Node* from, const proto::BusMessage& message) {
  switch (message.body_case()) {
    case proto::BusMessage::kVoteRequest:
      voter_.OnVoteRequest(from, message.vote_request());
      return true;
    case proto::BusMessage::kVoteReply:
      if (!reelection_.OnVoteReply(*from, message.vote_reply())) candidacy_.OnVoteReply(from, message.vote_reply());
      return true;
    case proto::BusMessage::kHandOver:
      failover_.OnMessage(from, message.hand_over());
      return true;
    case proto::BusMessage::kTransferVerdict:
      transfers_.OnVerdict(message.transfer_verdict());
      return true;
    case proto::BusMessage::kRecordKept:
      from->asked_version = 0;  // see AskForCommit
      return true;
    default:
      return false;
  }
}

bool Elections::OnOperator(const OperatorEvent& event) {
  if (const auto* failover = std::get_if<FailoverCommand>(&event.command)) {
    failover_.On(event.request, *failover);
  } else if (const auto* hand_over = std::get_if<HandOverCommand>(&event.command)) {
    failover_.On(event.request, *hand_over);
  } else if (const auto* requested = std::get_if<RequestFailoverCommand>(&event.command)) {
    failover_.On(event.request, *requested);
  } else if (const auto* transfer = std::get_if<TransferCommand>(&event.command)) {
    transfers_.On(event.request, *transfer);
  } else {
    return false;
  }
  return true;
}

bool Elections::AddSlots(uint64_t request, const SlotSet& slots) {
  for (uint32_t s = 0; s < kSlots; ++s) {
    if (!slots[s]) continue;
    own_.StopImporting(static_cast<uint16_t>(s));
    if (slots_.overrides.contains(static_cast<uint16_t>(s))) {
      ownership_.SetOverride(static_cast<uint16_t>(s), self()->id(), kUnassignMs);
    }
  }
  own_.Claim(slots);
  own_.WaitDurable(request);
  return true;
}

std::vector<Waiting> Elections::DeleteSlots(uint64_t request, const SlotSet&) { return {{request, "OK"}}; }

void Elections::OnForgotten(const Node& node) { transfers_.RevokeTo(node); }

std::optional<int64_t> Elections::WritableUntil(bool outdated) {
  return outdated ? std::optional(lease_.until_ms()) : std::nullopt;
}

std::string Elections::WhyNotServing() {
  std::string why = Majority();
  if (!why.empty()) {
    if (electorate_.voters() > 1) {
      status_.must_sync = true;
      status_.must_sync_since_ms = now();
      sync_delay_ms_ = std::clamp<int64_t>(timeout(), 500, 5000);
    }
    regained_ms_ = -1;
  } else {
    if (regained_ms_ < 0) regained_ms_ = now();
    if (status_.must_sync && (Synced() || now() - regained_ms_ >= sync_delay_ms_)) status_.must_sync = false;
    if (status_.must_sync) why = "waiting until a majority of voters agrees on the configuration";
  }
  return why;
}

std::string Elections::Majority() const {
  const Node* primary = electorate_.PrimaryFor(*self());
  uint32_t reachable = electorate_.Decides(*self(), primary) ? 1 : 0;
  for (uint16_t place : electorate_.own_voters()) {
    const Node* node = table_.At(place);
    reachable += !node->pfail && !node->fail;
  }
  if (reachable < electorate_.Quorum(primary)) {
    if (options_.quorum && electorate_.Voters(primary) == 1) return "the primary is unreachable";
    return absl::StrCat("only ", reachable, " of ", electorate_.Voters(primary),
                        options_.quorum ? " primaries and witnesses" : " voters", " are reachable");
  }
  if (self()->owner() && readmission_.Abstains(*self()))
    return "nodes.conf was restored or copied, and too few other voters have been heard since: see CLUSTER DOCTOR";
  if (self()->owner() && lease_.Held()) return "waiting until the write lease of the replaced primary has expired";
  if (self()->owner() && lease_.over() && !failover_.frozen() && !promotion_.holds_writes())
    return "no majority of voters has confirmed this node lately";
  return "";
}

// A voter that was away may have been replaced: it first hears from a majority that they believe the same as it does.
bool Elections::Synced() const {
  if (!self()->owner() || electorate_.Voters(self()) <= 1) return true;
  uint32_t agree = 1;
  for (uint16_t place : electorate_.own_voters()) agree += table_.At(place)->synced_ms >= status_.must_sync_since_ms;
  return agree >= electorate_.Quorum(self());
}

// A replica stays with its group: it follows whoever took its primary's place, and never another replica.
// So does a primary without slots: its successor may have none either, before or after a migration.
void Elections::TendRole() {
  if (own_.started() && self()->record().primary() && own_.record().primary_id().empty() &&
      own_.slots().claimed().none()) {
    if (Node* successor = rules_.SuccessorOf(*self())) {
      right_.Replaced(self()->id());
      roles_.Follow(successor, "it was elected in the place of this node");
    }
    return;
  }
  Node* primary = own_.PrimaryIn(table_);
  if (primary == nullptr || promotion_.pending() || own_.record().primary_id() != primary->id().bytes()) return;
  if (!primary->record().primary()) {
    Node* next = table_.PrimaryOf(*primary);
    if (next != nullptr && !next->self && next->record().primary()) {
      roles_.Follow(next, absl::StrCat("its primary ", Name(*primary), " is a replica of it"));
    }
    return;
  }
  if (primary->owned == 0 && !primary->record().claims.empty()) {
    if (Node* owner = roles_.GroupOwner(); owner != nullptr && owner != primary) {
      return roles_.Follow(owner, absl::StrCat("it has taken over from ", Name(*primary)));
    }
  }
  if (primary->owned == 0) {
    if (Node* next = rules_.SuccessorOf(*primary))
      return roles_.Follow(next, absl::StrCat("it has taken over from ", Name(*primary)));
  }
  if (own_.record().shard_id() != primary->record().shard_id.bytes()) {
    own_.MoveToShard(primary->record().shard_id);
  }
}

// Owners of slots must have epochs of their own. Of those that share one, the greatest id keeps it; the others move up,
// each by its rank, so that all who see the same collision choose different epochs at once.
void Elections::ResolveCollision() {
  uint64_t epoch = self()->record().config_epoch;
  if (!self()->record().primary() || own_.slots().claimed().none() || own_.slots().closing().any() || !own_.started() ||
      own_.record().config_epoch() != epoch) {
    return;
  }
  uint64_t above = 0;
  bool reserved = false;
  for (const auto& node : table_.all()) {
    reserved |= node->record().config_epoch == epoch && node->record().reserved_epoch != 0;
    above += !node->self && node->record().primary() && node->record().config_epoch == epoch &&
             !node->record().claims.empty() && self()->id() < node->id();
  }
  if (above == 0) return;
  if (reserved) return epochs_.Reserve();  // migrations at the same time collide often, so this has to be safe
  epochs_.Raise(above, absl::StrCat("collision on epoch ", epoch));
}

}  // namespace skein::bus
