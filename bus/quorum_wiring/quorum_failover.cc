#include "bus/quorum_wiring/quorum_failover.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/api/disk_report.h"

namespace skein::bus {
namespace {

constexpr int64_t kResignMs = 5000;
constexpr int64_t kGrantAgainMs = 90;
// A replica can learn that it is in sync before the primary has saved that, so it repeats its request for this long.
constexpr int64_t kRepeatRequestMs = kResignMs / 2;
// Reads without a key, such as SCAN, are not held, so some reply may always be waiting.
constexpr int64_t kAwaitRepliesMs = 500;
// A primary that shuts down stays this long as a replica, at most, if its successor needs its vote to remove it.
constexpr int64_t kLingerMs = 1000;
constexpr char kReplicaNotInSync[] =
    "ERR This replica is not in sync, so it may lack acknowledged writes. Wait until CLUSTER INFO lists it in "
    "cluster_quorum_in_sync_nodes. If no in-sync copy will return, follow CLUSTER DOCTOR";

}  // namespace

void QuorumFailover::On(uint64_t request, const FailoverCommand& c, bool stopped) {
  const bool takeover = c.kind == FailoverKind::kTakeover;
  if (own_->record().primary_id().empty() && !(takeover && stopped)) {
    return out_->Fail(request, "ERR You should send CLUSTER FAILOVER to a replica");
  }
  if (takeover && (c.accept_data_loss || !group_->governed())) return TakeOver(request);
  if (takeover) return void(Postpone(request, c, /*awaits_admission=*/false));
  const quorum::ConfigurationPtr configuration = group_->newest();
  if (!group_->governed() || group_->lost_copy() || !group_->has_copy()) {
    if (!options_->unattended || !group_->governed() || c.kind == FailoverKind::kPrimaryLostData) {
      return out_->Fail(request, kReplicaNotInSync);
    }
    return void(Postpone(request, c, /*awaits_admission=*/true));
  }
  if (const size_t reachable = ReachableVoters(); reachable < configuration->majority()) {
    return out_->Fail(request, absl::StrCat("ERR A failover needs a majority of the shard's voters (reachable: ",
                                            reachable, ", needed: ", configuration->majority(), ")"));
  }
  if (table_->self()->has_disk_fault(kPreventsPromotion)) return out_->Fail(request, kReplicaDiskFails);
  const bool waits = !group_->check().may_stand() && c.kind != FailoverKind::kPrimaryLostData;
  if (waits && !Postpone(request, c, /*awaits_admission=*/false)) return;
  const Node* const primary = table_->Find(configuration->primary);
  if (c.kind != FailoverKind::kAgreed) {
    group_->candidate().Force(configuration->term, clock_.now() + kResignMs);
  } else if (primary == nullptr || primary->fail || primary->link() == 0) {
    if (waits) unanswered_.reset();
    return out_->Fail(request, "ERR Master is down or failed, please use CLUSTER FAILOVER FORCE");
  } else if (!waits) {
    request_ = {configuration->term, clock_.now() + kRepeatRequestMs};
    out_->Note(EventKind::kRole, absl::StrCat("asks ", Name(*primary), " to resign"));
  }
  out_->Add(Fact{Fact::Type::kFailoverAsked, c.cause()});
  if (!waits) out_->Reply(request);
}

bool QuorumFailover::Postpone(uint64_t request, const FailoverCommand& c, bool awaits_admission) {
  if (unanswered_.has_value()) {
    out_->Fail(request, "ERR a failover is already in progress");
    return false;
  }
  unanswered_ = {request, c, clock_.now() + kResignMs, group_->newest()->term, awaits_admission};
  return true;
}

bool QuorumFailover::Responds(const NodeId& id) {
  liveness_->Probe(id);
  const Node* const node = table_->Find(id);
  return node != nullptr && liveness_->ResponseOf(*node) != quorum::Response::kNone;
}

// Without ACCEPT-DATA-LOSS, the vote is skipped only if no running copy may have writes that this one lacks.
void QuorumFailover::TendPlainTakeover() {
  const quorum::ConfigurationPtr configuration = group_->newest();
  const auto answer = [this] { return std::exchange(unanswered_, std::nullopt)->request; };
  const quorum::Leader* const leader = group_->leader();
  if (leader != nullptr && leader->stop(options_->kept_replicas()) == quorum::Leader::Stop::kNone) {
    return out_->Reply(answer());
  }
  // A primary that has stopped was elected before the request.
  const bool won =
      group_->candidate().Won(*configuration) && (leader == nullptr || configuration->term != unanswered_->term);
  const bool in_sync = group_->has_copy() && !group_->lost_copy() && group_->check().may_stand();
  const auto voters = std::ranges::count_if(configuration->voters, [this](const NodeId& id) { return Responds(id); });
  const auto rivals = std::ranges::count_if(configuration->members, [&](const quorum::Member& member) {
    return member.node != table_->self()->id() && Responds(member.node) && !restart_->IsLost(member) &&
           (!in_sync || member.node == configuration->primary);
  });
  const bool electable = in_sync && std::cmp_greater_equal(voters, configuration->majority());
  if (!won && !electable && rivals == 0) return TakeOver(answer());
  if (clock_.now() >= unanswered_->until_ms) {
    return out_->Fail(answer(),
                      "ERR This node could not be elected in time, and a takeover could lose acknowledged writes that "
                      "a running node has. Follow CLUSTER DOCTOR, or give those writes up with CLUSTER FAILOVER "
                      "TAKEOVER ACCEPT-DATA-LOSS");
  }
  if (won || leader != nullptr) return;
  if (!in_sync) return AskToResign(configuration->term);
  if (group_->candidate().forced(configuration->term)) return;
  group_->candidate().Force(configuration->term, unanswered_->until_ms);
  out_->Add(Fact{Fact::Type::kFailoverAsked, FailoverCause::kForced});
}

void QuorumFailover::AskToResign(uint64_t term) {
  request_.term = term;
  request_.until_ms = std::max(request_.until_ms, clock_.now() + kGrantAgainMs);
}

void QuorumFailover::TendUnanswered() {
  const Unanswered asked = *unanswered_;
  if (asked.command.kind == FailoverKind::kTakeover && group_->governed()) return TendPlainTakeover();
  if (asked.awaits_admission && group_->governed() && (group_->lost_copy() || !group_->has_copy())) {
    const quorum::ConfigurationPtr configuration = group_->newest();
    if (Responds(configuration->primary) && clock_.now() < asked.until_ms) return AskToResign(configuration->term);
    return out_->Fail(std::exchange(unanswered_, std::nullopt)->request, kReplicaNotInSync);
  }
  const bool ready = !group_->governed() || group_->lost_copy() || group_->check().may_stand();
  if (!ready && clock_.now() < asked.until_ms) return;
  unanswered_.reset();
  if (own_->record().primary_id().empty()) return out_->Reply(asked.request);
  if (ready || asked.awaits_admission) return On(asked.request, asked.command, /*stopped=*/false);
  out_->Fail(asked.request,
             "ERR This replica has not caught up with its primary, so its copy may lack acknowledged writes. Check "
             "its link in INFO replication, and wait until CLUSTER INFO shows cluster_quorum_copy_verified:1. If the "
             "primary is unusable, stop it");
}

size_t QuorumFailover::ReachableVoters() const {
  return static_cast<size_t>(std::ranges::count_if(group_->newest()->voters, [&](const NodeId& id) {
    const Node* const voter = table_->Find(id);
    return voter != nullptr && !voter->pfail;
  }));
}

void QuorumFailover::TakeOver(uint64_t request) {
  if (!group_->has_copy()) {
    return out_->Fail(request,
                      "ERR TAKEOVER needs appendonly yes or write-commit in-sync, and a data set that is not being "
                      "synchronized");
  }
  quorum::Configuration first = group_->governed() ? *group_->newest() : quorum::Configuration();
  // The configuration may be outdated, and must not take slots back from another group.
  SlotSet slots = ToSet(first.slots) & ~slots_->intrusion.slots;
  for (const auto& node : table_->all()) {
    if (!node->owner()) continue;
    if (node->record().shard_id != group_->id()) {
      slots &= ~slots_->Of(*node);
    } else if (!group_->governed()) {
      slots |= slots_->Of(*node);
    }
  }
  for (const quorum::Transfer& transfer : first.transfers) {
    if (transfer.stage == quorum::Transfer::Stage::kGiven) slots |= ToSet(transfer.slots);
  }
  first.group = group_->id();
  first.epoch = std::max(first.epoch, epochs_->Max()) + 1;
  first.version = {first.epoch, random_->Next(), first.version.number + 1};
  first.slots = ToRanges(slots);
  ++first.takeovers;
  first.assigned_unix_ms = clock_.unix_ms();
  out_->Add(Fact{Fact::Type::kFailoverAsked, FailoverCause::kTakeover});
  group_->Found(std::move(first), /*takeover=*/true);
  out_->Note(EventKind::kQuorum, "CLUSTER FAILOVER TAKEOVER: acknowledged writes of this shard may be lost");
  // The promotion asks the other replicas for their logs, and they may be silent.
  takeovers_.push_back({request, clock_.now() + kResignMs + clock_.timeout()});
}

void QuorumFailover::TendTakeovers() {
  const quorum::Leader* const leader = group_->leader();
  std::erase_if(takeovers_, [&](const Takeover& takeover) {
    if (leader != nullptr && group_->governed() && leader->saved().term == group_->newest()->term) {
      out_->Reply(takeover.request);
    } else if (!group_->governed() || !group_->candidate().Won(*group_->newest())) {
      out_->Fail(takeover.request, "ERR Another node has become the primary during the takeover");
    } else if (clock_.now() >= takeover.until_ms) {
      out_->Fail(takeover.request, "INDOUBT This node has taken over, but does not serve yet. See CLUSTER DOCTOR");
    } else {
      return false;
    }
    return true;
  });
}

void QuorumFailover::On(uint64_t request, const HandOverCommand& c) {
  const quorum::Leader* const leader = group_->leader();
  if (leader == nullptr || own_->slots().claimed().none())
    return out_->Fail(request, "ERR this node has no slots to hand over");
  if (handing_over()) return out_->Fail(request, "ERR a failover is already in progress");
  std::vector<NodeId> successors = leader->in_sync().good_replicas();
  if (const auto named = NodeId::FromHex(c.successor); named && std::ranges::count(successors, *named) == 0)
    return out_->Fail(request, "TRYAGAIN the replica is not in sync");
  std::ranges::stable_sort(successors, {}, [&](const NodeId& id) {
    const Node* const node = table_->Find(id);
    const bool last =
        node == nullptr || node->handicaps != 0 || liveness_->ResponseOf(*node) == quorum::Response::kNone;
    return last ? quorum::kLastInOrder : node->traits->order();
  });
  for (const NodeId& id : successors) {
    const Node* const node = table_->Find(id);
    if (freezing() || node == nullptr || node->pfail || node->link() == 0 || node->record().no_failover) continue;
    if (node->has_disk_fault(kPreventsPromotion)) continue;
    if (c.successor.empty() || NodeId::FromHex(c.successor) == id) BeginFreeze(*node);
  }
  if (!freezing()) return out_->Fail(request, "ERR no replica is in sync");
  const quorum::ConfigurationPtr configuration = group_->newest();
  const bool decisive = configuration->HasVoter(table_->self()->id()) && ReachableVoters() <= configuration->majority();
  shutdown_ = {request, freeze_.until_ms, decisive, c.cause};
}

void QuorumFailover::OnMessage(const Node& from, const proto::Resignation& message) {
  const quorum::ConfigurationPtr configuration = group_->newest();
  if (!group_->governed() || message.term() != configuration->term) return;
  if (message.granted()) {
    if (from.id() != configuration->primary || std::cmp_greater(message.stopped_size(), quorum::kMaxMembers)) return;
    group_->candidate().Force(configuration->term, clock_.now() + kResignMs);
    out_->Add(Fact{Fact::Type::kFailoverAsked, ToFailoverCause(message.cause())});
    request_ = {};
    stopped_.clear();
    for (const std::string& id : message.stopped()) stopped_.push_back(NodeId::FromBytes(id).value_or(NodeId()));
    leaving_ = message.leaving() && std::ranges::count(stopped_, from.id()) == 0 ? from.id() : NodeId();
  } else if (quorum::Leader* const leader = group_->leader(); leader != nullptr && !freezing()) {
    leader->in_sync().Invite(from.id());
    if (std::ranges::count(leader->in_sync().good_replicas(), from.id()) != 0) BeginFreeze(from);
  }
}

void QuorumFailover::BeginFreeze(const Node& successor) {
  freeze_ = {successor.id(), group_->newest()->term, clock_.now() + kResignMs};
  out_->Add(FreezeWritesEffect{freeze_.until_ms});
  out_->Note(EventKind::kRole, absl::StrCat("commands are held: ", Name(successor), " takes over"));
}

void QuorumFailover::OnDataPlane(const DataPlaneEvent& event) {
  if (!freezing()) return;
  if (event.frozen && freeze_.ends.empty()) freeze_.await_replies_until_ms = clock_.now() + kAwaitRepliesMs;
  if (event.frozen) freeze_.ends = event.positions;
  freeze_.replies_wait = event.copies.replies_wait && clock_.now() < freeze_.await_replies_until_ms;
}

void QuorumFailover::Send(const Node& to, uint64_t term, bool granted) {
  auto message = std::make_shared<proto::BusMessage>();
  message->mutable_resignation()->set_term(term);
  message->mutable_resignation()->set_granted(granted);
  message->mutable_resignation()->set_leaving(handing_over());
  message->mutable_resignation()->set_cause(static_cast<uint32_t>(shutdown_.cause));
  if (const quorum::Leader* const leader = group_->leader()) {
    for (const NodeId& id : leader->in_sync().stopped()) message->mutable_resignation()->add_stopped(id.Bytes());
    if (handing_over() && !shutdown_.lingers) message->mutable_resignation()->add_stopped(table_->self()->id().Bytes());
  }
  out_->SendTo(to, std::move(message));
}

void QuorumFailover::Tend() {
  if (quorum::Leader* const leader = group_->leader()) {
    if (!leaving_.empty()) leader->in_sync().OnLeft(std::exchange(leaving_, {}));
    for (const NodeId& id : std::exchange(stopped_, {})) leader->in_sync().OnStopped(id);
  }
  if (unanswered_.has_value()) TendUnanswered();
  if (!takeovers_.empty()) TendTakeovers();
  if (clock_.now() < request_.until_ms && clock_.now() >= request_.next_ms) RepeatRequest();
  if (freezing()) TendFreeze();
  if (handing_over()) TendShutdown();
}

void QuorumFailover::RepeatRequest() {
  const quorum::ConfigurationPtr configuration = group_->newest();
  const Node* const primary = group_->governed() ? table_->Find(configuration->primary) : nullptr;
  if (primary == nullptr || configuration->term != request_.term) return;
  request_.next_ms = clock_.now() + kGrantAgainMs;
  Send(*primary, request_.term, /*granted=*/false);
}

void QuorumFailover::TendFreeze() {
  const quorum::Leader* const leader = group_->leader();
  const Node* const successor = table_->Find(freeze_.successor);
  const bool leads = leader != nullptr && leader->saved().term == freeze_.term;
  liveness_->Watch(freeze_.successor);
  const bool silent = leads && successor != nullptr && liveness_->ResponseOf(*successor) == quorum::Response::kNone;
  // Its removal may already have been proposed when the freeze began.
  const bool removed =
      leads && std::ranges::count(leader->saved().members, freeze_.successor, &quorum::Member::node) == 0;
  // Without a link it is stopping too, for example: when all nodes do, none waits for another.
  if (own_->slots().claimed().none() || clock_.now() >= freeze_.until_ms || successor == nullptr ||
      successor->link() == 0 || silent || removed || (leader != nullptr && !leads) || !group_->governed()) {
    if (leads) out_->Note(EventKind::kRole, "commands resume: no replica has taken over");
    out_->Add(FreezeWritesEffect{0});
    freeze_ = {};
  } else if (leads && clock_.now() >= freeze_.next_grant_ms && !freeze_.replies_wait &&
             leader->in_sync().AllHave(freeze_.ends)) {
    freeze_.next_grant_ms = clock_.now() + kGrantAgainMs;
    Send(*successor, freeze_.term, /*granted=*/true);
  }
}

void QuorumFailover::TendShutdown() {
  if (table_->self()->record().primary()) {
    if (freezing() || (own_->slots().claimed().none() && clock_.now() < shutdown_.until_ms)) return;
    return out_->Fail(std::exchange(shutdown_, {}).request, "ERR no replica has taken over");
  }
  shutdown_.until_ms = std::min(shutdown_.until_ms, clock_.now() + kLingerMs);
  const bool member = group_->governed() && group_->newest()->HasMember(group_->self());
  if (shutdown_.lingers && member && clock_.now() < shutdown_.until_ms) return;
  out_->Reply(std::exchange(shutdown_, {}).request);
}

}  // namespace skein::bus
