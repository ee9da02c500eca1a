#include "bus/quorum_wiring/quorum_mode.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>
#include <variant>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "bus/api/quorum_reasons.h"
#include "bus/quorum_wiring/restored_voters.h"
#include "glog/logging.h"

namespace skein::bus {
namespace {

constexpr int64_t kCensusEveryMs = 250, kFoundingEveryMs = 50;
constexpr int64_t kBusyVoterTimeouts = 4;
// See proto::NodeState.
constexpr uint32_t kQuorumStateFormat = 2;
constexpr uint64_t kRestoredVersionSpread = 1 << 20;

}  // namespace

QuorumMode::QuorumMode(const Parts& parts)
    : parts_(parts),
      liveness_(parts.table, parts.links, parts.options, parts.clock, parts.out),
      departures_(parts.table, parts.own, parts.clock, parts.out),
      view_(parts.table, parts.slots, parts.epochs, &liveness_, &departures_, parts.clock),
      consensus_(&view_, parts.random),
      group_({parts.table, parts.own, parts.slots, parts.dirty, parts.epochs, parts.promotion, parts.right,
              parts.membership, parts.options, &view_, &liveness_, &consensus_, parts.random, parts.out}),
      failover_(parts.table, parts.own, parts.slots, parts.epochs, parts.options, &group_, &restart_, &liveness_,
                parts.random, parts.clock, parts.out),
      commands_(parts.table, parts.own, parts.slots, &consensus_.groups(), &census_, &group_, parts.options, &view_,
                &departures_, parts.clock, parts.out),
      read_probes_(parts.table, &group_, parts.clock, parts.out),
      reachability_(parts.table, &liveness_, parts.clock, parts.out),
      fitness_({parts.table, &group_, &consensus_, &reachability_, &liveness_, parts.clock, parts.out}),
      stalled_flows_(parts.table, &group_, &liveness_, parts.clock, parts.out) {}

// ---- Persistence

void QuorumMode::Load(const proto::NodeState& state) {
  CHECK(consensus_.Load(state)) << "CheckState has accepted malformed votes";
  group_.Load(state);
  group_.NoteGroup();
  for (const auto& node : parts_.table->all()) OnRecord(node->record());
  if (state.restored()) OnRestored();
  if (!in_use() || !AnnounceToken()) return;
  // Peers ignore a record whose version they know, and the next versions may have been used since the backup.
  parts_.own->SkipVersions(parts_.random->Below(kRestoredVersionSpread));
  parts_.own->SuspendRecord();
}

void QuorumMode::OnRestored() {
  if (!*restored_) consensus_.OnRestored();
  restored_ = true;
}

bool QuorumMode::AnnounceToken() {
  if (parts_.own->record().voter_token() == groups().token()) return false;
  parts_.own->SetVoterToken(groups().token());
  return true;
}

void QuorumMode::Save(proto::NodeState* state) const {
  group_.Save(state);
  groups().Save(state);
  if (!in_use()) return;
  bool needed = group_.governed() || parts_.own->record().founding();
  groups().ForEach([&](const quorum::Configuration& c) {
    needed = needed || (!c.ended && c.HasVoter(parts_.table->self()->id()) && view_.HasNodes(c.group));
  });
  if (needed) state->set_format(kQuorumStateFormat);
}

// ---- Events

void QuorumMode::OnRecord(const Record& record) {
  if (record.configuration != nullptr) consensus_.Learn(record.configuration);
}

bool QuorumMode::OnMessage(Node* from, const proto::BusMessage& message) {
  switch (message.body_case()) {
    case proto::BusMessage::kPaxos:
      OnMessage(*from, message.paxos());
      return true;
    case proto::BusMessage::kResignation:
      OnMessage(*from, message.resignation());
      return true;
    case proto::BusMessage::kCopyQuery:
      OnMessage(*from, message.copy_query());
      return true;
    case proto::BusMessage::kCopyState:
      OnMessage(*from, message.copy_state());
      return true;
    default:
      return false;
  }
}

void QuorumMode::OnMessage(const Node& from, const proto::Paxos& in) {
  std::optional<quorum::Message> message = quorum::Decode(in);
  if (!message.has_value() || !parts_.epochs->Plausible(std::max(in.configuration().epoch(), in.value().epoch()))) {
    ++parts_.stats->messages_refused;
    return;
  }
  consensus_.SetSelf(parts_.table->self()->id());
  // A node never suspects itself, but its vote may be needed to replace it.
  if (message->configuration->primary == group_.self().node && group_.leader() == nullptr &&
      std::cmp_greater_equal(StalledMs(), parts_.clock.timeout())) {
    message->suspects_primary = false;
  }
  consensus_.OnMessage(from.id(), *message);
  if (message->step == proto::Paxos::PREPARE || message->step == proto::Paxos::ACCEPT) liveness_.CheckLink(from.id());
  const NodeId& about = message->configuration->group;
  const auto awaits = [&](const quorum::Transfer& transfer) { return transfer.by_key && transfer.peer_group == about; };
  only_voted_ = about != group_.id() && !(group_.governed() && std::ranges::any_of(group_.newest()->transfers, awaits));
}

void QuorumMode::OnMessage(const Node& from, const proto::Resignation& in) {
  if (in.term() != 0) return failover_.OnMessage(from, in);
  departures_.OnAnnounced(from.id());
  if (quorum::Leader* const leader = group_.leader()) leader->ReviewVoters();
}

void QuorumMode::OnMessage(const Node& from, const proto::CopyQuery& in) {
  if (in.probe() != 0) return read_probes_.OnQuery(from, in, *shown_);
  if (in.port_round() != 0) return reachability_.OnQuery(from, in.port_round());
  if (!in.awaited_shards().empty()) return stalled_flows_.OnQuery(from, in, *shown_);
  group_.OnQuery(from);
}

void QuorumMode::OnMessage(const Node& from, const proto::CopyState& in) {
  if (in.has_loss()) return restart_.OnMessage(from, in.loss());
  if (in.probe() != 0) return read_probes_.OnAnswer(in);
  if (in.port_round() != 0) return reachability_.OnAnswer(from.id(), in.port_round(), in.port_open());
  if (in.starved_ms() != 0) return stalled_flows_.OnAnswer(from, in);
  if (std::optional<quorum::CopyState> state = quorum::Decode(in)) {
    group_.assertions().OnCopyState(in);
    group_.OnAnswer(from.id(), *std::move(state));
  } else {
    ++parts_.stats->messages_refused;
  }
}

void QuorumMode::OnDataPlane(const DataPlaneEvent& event) {
  failover_.OnDataPlane(event);
  group_.OnReport(event);
  read_probes_.OnReport(event.copies);
  fitness_.OnReport(event);
  stalled_flows_.OnReport(event);
  group_.AnswerQueries(event.copies);
  restart_.OnReport(event.copies);
}

void QuorumMode::OnTopologyApplied(uint64_t topology) {
  group_.assertions().OnTopologyApplied(group_.leader());
  quorum::Leader* const leader = group_.leader();
  if (leader != nullptr && leader->saved().term == published_.term && topology >= published_.topology) {
    leader->in_sync().OnApplied(published_.in_sync);
  }
}

void QuorumMode::OnForgotten(const Node& node) {
  const NodeId& group = node.record().shard_id;
  const auto remains = [&](const auto& other) { return other.get() != &node && other->record().shard_id == group; };
  if (quorum::Leader* leader = group_.leader();
      leader != nullptr && std::ranges::none_of(parts_.table->all(), remains)) {
    leader->slots().Revoke(leader->saved(), group);
  }
}

bool QuorumMode::OnOperator(const OperatorEvent& event) {
  if (!in_use()) return false;
  if (key_moves_.On(event.request, event.command)) return true;
  if (const auto* c = std::get_if<BumpEpochCommand>(&event.command); c != nullptr && commands_.On(event.request, *c)) {
    return true;
  }
  if (commands_.RefuseOrPostpone(event)) return true;
  GroupAssertions::OnAllowed(event.command, governed());
  if (const auto* c = std::get_if<TransferCommand>(&event.command)) return commands_.On(event.request, *c);
  if (const auto* c = std::get_if<FailoverCommand>(&event.command)) return OnFailover(event.request, *c);
  const auto* const c = std::get_if<HandOverCommand>(&event.command);
  if (c == nullptr || !governed()) return false;
  failover_.On(event.request, *c);
  return true;
}

bool QuorumMode::AddSlots(uint64_t request, const SlotSet& slots) { return commands_.AddSlots(request, slots); }

std::vector<Waiting> QuorumMode::DeleteSlots(uint64_t request, const SlotSet& slots) {
  return commands_.DeleteSlots(request, slots);
}

// Its group's configuration may still name this node.
void QuorumMode::OnLeaveCluster() { parts_.own->MoveToShard(NodeId::Make(parts_.random)); }

bool QuorumMode::OnFailover(uint64_t request, const FailoverCommand& c) {
  // A node that is cut off may not know that its group is governed by now.
  const bool takeover = c.kind == FailoverKind::kTakeover;
  if (takeover && !c.accept_data_loss && !parts_.options->unattended && (governed() || parts_.options->quorum)) {
    parts_.out->Fail(request,
                     "ERR TAKEOVER can lose acknowledged writes, which write-commit quorum otherwise prevents. If no "
                     "in-sync copy or no majority of voters will return, use CLUSTER FAILOVER TAKEOVER "
                     "ACCEPT-DATA-LOSS on the node that CLUSTER DOCTOR names after comparing the copies");
    return true;
  }
  if (!governed() && !(takeover && parts_.options->quorum && census_.any_governed())) return false;
  GroupAssertions::OnFailover(c, governed() && !parts_.options->unattended);
  failover_.On(request, c, !stopped().empty());
  return true;
}

// ---- The end of a step

void QuorumMode::Tend(Phase phase) {
  if (phase != Phase::kBeforeOwners) return;
  consensus_.SetSelf(parts_.table->self()->id());
  liveness_.NoteStep();
  departures_.Tend();
  learned_ = groups().learned();
  // All groups wait for the same voters, so these leave their own group to the next step.
  if (std::exchange(only_voted_, false)) return SendPaxos();
  if (!in_use() && shown_->state == QuorumState::kOff && !parts_.own->record().founding()) return;
  group_.NoteGroup();
  AnnounceToken();
  const int64_t now = parts_.clock.now();
  // A census visits every node, so a large cluster takes it less often, and not for each new record.
  const size_t nodes = parts_.table->size();
  if ((parts_.dirty->Has(Dirty::kPublish) && nodes <= parts_.options->small_cluster) || now >= next_census_ms_) {
    next_census_ms_ = now + std::max(kCensusEveryMs, static_cast<int64_t>(nodes));
    census_ = QuorumCensus(*parts_.table, groups());
    if (parts_.options->unattended)
      AdmitRestoredVoter(*parts_.table, *parts_.successors, view_, &consensus_, parts_.out);
  }
  TendFounding();
  SendPaxos();
  group_.Obey();
  group_.NoteGroup();  // it may have followed its primary to another group
  group_.assertions().OnObeyed(group_.id(), group_.self(), group_.leader());
  fitness_.Tend();
  failover_.Tend();
  key_moves_.Tend();
  open_slots_.Tend();
  // The lease decides again afterwards, so clients would see errors without it.
  const bool has_lease = !parts_.table->self()->owner() || !parts_.lease->over();
  if (departures_.departing() && !parts_.own->record().primary_id().empty()) {
    consensus_.Withdraw();  // a replica that is elected cannot be reset
  } else if (!restart_.Tend()) {
    group_.Propose(census_.may_end() && has_lease && !failover_.freezing());
  }
  group_.assertions().OnProposed(group_.leader());
  SendPaxos();
  ProbeGroup();
  commands_.Tend();
  UpdateStatus();
  group_.assertions().OnStatus(*shown_, group_.leader());
}

void QuorumMode::SendPaxos() {
  for (const quorum::Consensus::Outgoing& outgoing : consensus_.Poll()) {
    const Node* const to = parts_.table->Find(outgoing.to);
    if (to == nullptr || to->link() == 0) continue;
    auto message = std::make_shared<proto::BusMessage>();
    Encode(outgoing.message, message->mutable_paxos());
    parts_.out->SendTo(*to, std::move(message));
  }
  learned_ = groups().learned();
  for (const quorum::Accusations::Request& request : consensus_.accusations().held()) {
    liveness_.Probe(request.message.configuration->primary);
    if (request.message.suspects_port) liveness_.CheckPort(request.message.configuration->primary);
  }
}

// Only the members of a group watch its primary, so the traffic of a node does not grow with the cluster.
void QuorumMode::ProbeGroup() {
  if (const quorum::Proposer* const proposer = consensus_.proposer()) {
    // Voters hold an accusation for one timeout.
    const int64_t overdue_ms = parts_.clock.now() - 3 * liveness_.timeout_ms() / 2;
    for (const NodeId& voter : proposer->AwaitedSince(overdue_ms)) liveness_.CheckLink(voter);
  }
  if (const quorum::Leader* const leader = group_.leader()) {
    for (const NodeId& node : leader->in_sync().overdue()) liveness_.Probe(node);
    const std::vector<NodeId> unheard = leader->in_sync().unheard();
    for (const NodeId& node : unheard) liveness_.Watch(node);
    const auto prompt = [&](const NodeId& node) { return view_.ResponseOf(node) == quorum::Response::kPrompt; };
    if (std::ranges::all_of(unheard, prompt)) return;
    for (const NodeId& voter : leader->saved().voters) liveness_.WatchVoter(voter);
  } else if (group_.governed() && group_.newest()->HasMember(group_.self())) {
    liveness_.Watch(group_.newest()->primary);
    if (!group_.candidate().election_due()) return;
    for (const quorum::Member& rival : group_.newest()->members) liveness_.Watch(rival.node);
  }
}

bool QuorumMode::ReadyToFound() const {
  if (!parts_.options->quorum || group_.governed() || !census_.may_found()) return false;
  const OwnState& own = *parts_.own;
  const bool primary = own.started() && own.record().primary_id().empty() && parts_.table->self()->record().primary() &&
                       !parts_.promotion->pending();
  const bool slots_settled = own.transfers().empty() && open_slots_.MayAdopt() && own.slots().closing().none() &&
                             own.record().reserved_epoch() <= own.record().config_epoch() &&
                             !parts_.formation->spreading();
  return primary && slots_settled && group_.has_copy() && !parts_.status->must_sync &&
         (own.slots().claimed().any() || !own.importing().empty() || commands_.awaits_founding());
}

// No election under the other protocol may follow the first configuration, so that is committed beforehand.
void QuorumMode::TendFounding() {
  OwnState& own = *parts_.own;
  bool founding = ReadyToFound();
  if (founding && own.record().founding() && parts_.table->size() > parts_.options->small_cluster) {
    // Counting the confirmations visits every node, and every owner sends several messages in this phase.
    if (parts_.clock.now() < next_founding_ms_) return;
    next_founding_ms_ = parts_.clock.now() + kFoundingEveryMs;
  }
  const Record& said = parts_.table->self()->record();
  if (founding && ToSet(said.claims) == own.slots().claimed() &&
      (own.slots().claimed().none() && own.importing().empty()
           ? said.transfers.empty()
           : said.founding && said.version == own.record().version() && parts_.committer->CommitRecord())) {
    quorum::Configuration first;
    first.group = group_.id();
    first.slots = ToRanges(own.slots().claimed());
    first.epoch = own.record().config_epoch();
    first.version = {first.epoch, parts_.random->Next(), 0};
    if (const quorum::ConfigurationPtr last = group_.newest()) {
      first.epoch = std::max(first.epoch, last->epoch);
      if (last->version.generation >= first.version.generation) first.version = last->version;
      first.version.number = last->version.number + 1;
    }
    quorum::MarkAssigned(view_, &first);
    open_slots_.Adopt(parts_.random, &first);
    group_.Found(std::move(first), /*takeover=*/false);
    founding = false;
  }
  if (own.record().founding() != founding) own.SetFounding(founding);
}

// ---- Status

bool QuorumMode::replaces_lease() const {
  const quorum::Leader* const leader = group_.leader();
  return leader != nullptr && !leader->ending();
}

bool QuorumMode::decides_service() const {
  return shown_->governed && parts_.table->self()->record().primary() && (!shown_->leading || replaces_lease());
}

std::optional<int64_t> QuorumMode::WritableUntil(bool outdated) {
  return outdated ? std::optional(INT64_MAX) : std::nullopt;
}

std::string QuorumMode::WhyNotServing() {
  parts_.status->must_sync = false;
  return stopped();
}

std::string QuorumMode::WhyStopped(bool governed) const {
  const Record& said = parts_.table->self()->record();
  // One that is saving its new role as a replica already redirects clients.
  const bool primary = said.primary() && parts_.own->record().primary_id().empty();
  if (!governed || !primary || failover_.freezing()) return "";
  const quorum::Leader* const leader = group_.leader();
  if (leader != nullptr) {
    switch (leader->stop(parts_.options->kept_replicas())) {
      case quorum::Leader::Stop::kNone:
        return "";
      case quorum::Leader::Stop::kTooFewReplicas:
        return reasons::kTooFewReplicas;
      case quorum::Leader::Stop::kNoMajority:
      case quorum::Leader::Stop::kIsolated:
        return reasons::kNoMajority;
    }
  }
  if (group_.lost_copy()) return reasons::kLostCopy;
  // The saved configuration may belong to a group that this node has just left.
  if (group_.newest() == nullptr) return reasons::kNotElected;
  if (group_.newest()->primary != said.id) return reasons::kReplaced;
  return group_.check().may_stand() ? reasons::kNotElected : reasons::kComparing;
}

bool SameOwnStatus(const QuorumStatus& a, const QuorumStatus& b) {
  const auto fields = [](const QuorumStatus& s) {
    return std::tie(s.state, s.waiting_for, s.governed, s.leading, s.term, s.copy, s.awaited, s.good_replicas,
                    s.stopped, s.verified, s.repair_from, s.slow, s.unfit, s.isolated, s.reconnects, s.timeout_ms,
                    s.copy_kind, s.unreachable, s.placed_snapshot);
  };
  return fields(a) == fields(b);
}

void QuorumMode::UpdateStatus() {
  const quorum::Leader* const leader = group_.leader();
  // The data plane obeys only what is on disk, but a primary stops as soon as it knows that it was replaced.
  const quorum::ConfigurationPtr& saved = parts_.table->self()->record().configuration;
  const bool in_force = saved != nullptr && !saved->ended;
  const bool founding = group_.governed() && group_.candidate().Won(*group_.newest());
  QuorumStatus next;
  next.state = census_.state();
  next.waiting_for = census_.WaitingFor();
  next.governed = in_force || (group_.governed() && !founding);
  next.leading = leader != nullptr;
  next.copy_kind = group_.copy_kind();
  next.term = in_force ? saved->term : 0;
  // While a move to another group is being saved, the new copy ID must not be offered to the former group.
  next.copy = in_force && saved->group == group_.id() ? group_.self().copy : 0;
  if (leader != nullptr && in_force) {
    next.awaited = leader->in_sync().awaited();
    next.good_replicas = leader->in_sync().responsive();
    for (const NodeId& node : leader->in_sync().slow()) next.slow.push_back(node.Hex());
    for (const NodeId& node : leader->in_sync().good_replicas()) {
      if (const Handicaps handicaps = view_.HandicapsOf(node)) next.unfit.emplace_back(node.Hex(), handicaps);
    }
    next.unreachable = reachability_.closed();
    next.isolated = leader->stop(parts_.options->kept_replicas()) == quorum::Leader::Stop::kIsolated;
  }
  next.stopped = WhyStopped(next.governed);
  next.verified = group_.check().verdict() == quorum::CopyCheck::Verdict::kVerified;
  next.repair_from = group_.RepairSources();
  next.placed_snapshot = group_.restore().outcome();
  next.reconnects = stalled_flows_.reconnects();
  next.timeout_ms = liveness_.quorum_timeout_ms();

  const bool replaceable =
      !next.stopped.empty() &&
      (leader == nullptr || leader->stop(parts_.options->kept_replicas()) == quorum::Leader::Stop::kNoMajority);
  if (!replaceable) {
    stalled_since_ms_ = -1;
  } else if (stalled_since_ms_ < 0) {
    stalled_since_ms_ = parts_.clock.now();
  }
  if (!SameOwnStatus(next, *shown_)) shown_.Edit() = std::move(next);
  transfers_ = group_.ShownTransfers();
  lost_copy_ = group_.lost_copy();
  if (replaced_lease_ != replaces_lease()) parts_.dirty->lease = parts_.dirty->check_state = true;
  if (shown_->state == *state_) return;
  state_ = shown_->state;
  parts_.out->Note(EventKind::kQuorum,
                   absl::StrCat("lossless failover (cluster_quorum_state) is ", QuorumStateName(shown_->state)));
}

uint64_t QuorumMode::StalledMs() const {
  // A new leader probes its group before UpdateStatus has ended the stall.
  if (stalled_since_ms_ < 0 || (group_.leader() != nullptr && !shown_->leading)) return 0;
  const int64_t ms = parts_.clock.now() - stalled_since_ms_;
  if (group_.AwaitsBusyVoters())
    return static_cast<uint64_t>(std::max<int64_t>(1, ms - kBusyVoterTimeouts * parts_.clock.timeout()));
  // One that waits to be elected gets a node timeout for that. Any other has already failed.
  return static_cast<uint64_t>(group_.lost_copy() || group_.leader() != nullptr ? ms + parts_.clock.timeout() : ms);
}

std::optional<FailoverCause> QuorumMode::StopCause() const {
  if (stalled_since_ms_ < 0) return std::nullopt;
  if (group_.leader() != nullptr) return FailoverCause::kNoMajority;
  if (group_.has_led()) return std::nullopt;
  return group_.lost_copy() || group_.check().shortened() ? FailoverCause::kLostData : FailoverCause::kRestarted;
}

bool QuorumMode::MayLeaveGroup() const {
  if (!governed()) return true;
  const quorum::ConfigurationPtr configuration = group_.newest();
  if (!configuration->HasMember(group_.self()) || (configuration->slots.empty() && configuration->transfers.empty()))
    return true;
  const auto other = [&](const quorum::Member& m) { return m != group_.self() && !view_.Suspected(m.node); };
  return std::ranges::count_if(configuration->members, other) >= 2;
}

void QuorumMode::Publish(const std::vector<NodeIndex>& place, Topology* topology) const {
  topology->quorum = *shown_;
  if (!in_use()) return;
  topology->quorum.intact_history = group_.intact_history();
  const auto index = [&](const NodeId& id) {
    const Node* const node = parts_.table->Find(id);
    return node == nullptr ? kNobody : place[node->index];
  };
  absl::flat_hash_map<NodeId, const Node*> inhabitants(parts_.table->size());  // one for each group
  for (const auto& node : parts_.table->all()) inhabitants.try_emplace(node->record().shard_id, node.get());
  std::vector<std::pair<const quorum::Configuration*, const Node*>> listed;
  groups().ForEach([&](const quorum::Configuration& c) {
    const auto found = inhabitants.find(c.group);
    if (!c.ended && found != inhabitants.end()) listed.emplace_back(&c, found->second);
  });
  topology->quorum.groups.reserve(listed.size());
  const quorum::Configuration* previous = nullptr;
  const quorum::Member own = group_.self();
  for (const auto& [c, inhabitant] : listed) {
    ShardConfiguration& shown = topology->quorum.groups.emplace_back();
    shown = {inhabitant->record().identity->shard_id, c->version.number, c->takeovers, index(c->primary), {}, {}};
    shown.members.reserve(c->members.size());
    for (const quorum::Member& member : c->members) {
      const Node* const node = parts_.table->Find(member.node);
      // The node may no longer hold that copy.
      const bool holds =
          node != nullptr && (node->self ? member == own && !group_.lost_copy() : node->record().shard_id == c->group);
      shown.members.push_back(holds ? place[node->index] : kNobody);
    }
    // Groups normally share their voters.
    const quorum::Configuration* const before = std::exchange(previous, c);
    if (before != nullptr && before->voters == c->voters && before->admitted == c->admitted) {
      const ShardConfiguration& same = *(topology->quorum.groups.end() - 2);
      shown.voters = same.voters;
      shown.abstaining = same.abstaining;
      continue;
    }
    for (const NodeId& voter : c->voters) {
      shown.voters.push_back(index(voter));
      const Node* const node = parts_.table->Find(voter);
      if (node != nullptr && !c->Admits(node->record().voter_token)) shown.abstaining.push_back(index(voter));
    }
  }
  if (group_.lost_copy()) topology->why_not_candidate = reasons::kNotACopy;
  if (shown_->governed && topology->me().primary) {
    topology->transfers.clear();
    for (const Transfer& t : group_.ShownTransfers()) topology->transfers.push_back({t.id.Hex(), t.stage, t.slots});
    topology->transfers_committed = group_.leader() != nullptr;
  }
  open_slots_.Publish(topology);
}

void QuorumMode::OnPublished(const Topology& topology) {
  if (!in_use() || !shown_->governed || !topology.me().primary) return;
  const quorum::Leader* const leader = group_.leader();
  if (leader != nullptr &&
      (published_.term != leader->saved().term || published_.in_sync != leader->in_sync().version())) {
    published_ = {topology.version, leader->saved().term, leader->in_sync().version()};
  }
}

}  // namespace skein::bus
