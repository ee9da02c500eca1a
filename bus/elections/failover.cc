// Error texts are those of Redis 7.2.
#include "bus/elections/failover.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/api/disk_report.h"
#include "bus/copies/log_version.h"
#include "bus/state/limits.h"

namespace skein::bus {

ManualFailover::ManualFailover(const NodeTable* table, const Electorate* electorate, VotingRight* right,
                               const Lease* lease, OwnState* own, const DataState* data, const Promotion* promotion,
                               Candidacy* candidacy, OwnElectorate* own_electorate, EngineStats* stats, Random* random,
                               Clock clock, Outbox* out)
    : table_(table),
      electorate_(electorate),
      right_(right),
      lease_(lease),
      own_(own),
      data_(data),
      promotion_(promotion),
      candidacy_(candidacy),
      own_electorate_(own_electorate),
      stats_(stats),
      random_(random),
      clock_(clock),
      out_(out) {}

std::string ManualFailover::WhyRefused(FailoverKind kind, const Node& primary) const {
  if (kind == FailoverKind::kTakeover) return "";
  if (table_->self()->has_disk_fault(kPreventsPromotion)) return kReplicaDiskFails;
  if (kind == FailoverKind::kForce) {
    if (!primary.owner() && !primary.record().imports()) return "ERR The primary has no slots to take over";
    if (HasMajorityWithout(primary)) return "";
    return absl::StrCat(
        "ERR FORCE needs a majority of voters without the primary (reachable: ", electorate_->ReachableVoters(primary),
        ", needed: ", electorate_->Quorum(&primary),
        "). If the primary is running, use CLUSTER FAILOVER; if it is stopped, use CLUSTER FAILOVER TAKEOVER "
        "on the replica that CLUSTER DOCTOR names");
  }
  if (primary.fail || primary.link() == 0) return "ERR Master is down or failed, please use CLUSTER FAILOVER FORCE";
  if (!SuccessorCanWrite(primary, /*yields=*/true)) {
    return "ERR too few primaries are reachable to confirm another one: wait until they are back, or the slots of "
           "this primary could not be written";
  }
  if (primary.has_disk_fault(kStateFileFails) && !HasMajorityWithout(primary)) {
    return "ERR The primary cannot write nodes.conf, and there is no majority without its vote. Repair its disk, or "
           "stop it and use CLUSTER FAILOVER TAKEOVER";
  }
  return "";
}

void ManualFailover::On(uint64_t request, const FailoverCommand& c) {
  if (own_->record().primary_id().empty())
    return out_->Fail(request, "ERR You should send CLUSTER FAILOVER to a replica");
  Node* primary = own_->PrimaryIn(*table_);
  if (primary == nullptr) return out_->Fail(request, "ERR I'm a replica but my master is unknown to me");
  const bool lost_data = c.kind == FailoverKind::kPrimaryLostData;
  if (lost_data && (by_hand_.until_ms != 0 || candidacy_->open())) return out_->Reply(request);
  if (lost_data && own_->record().no_failover())
    return out_->Fail(request, "ERR cluster-replica-no-failover is set, or replica-priority is 0");
  if (lost_data && candidacy_->DefersToSibling(*primary)) return out_->Reply(request);
  const bool agreed = c.kind == FailoverKind::kAgreed || lost_data;
  if (std::string why = WhyRefused(c.kind, *primary); !why.empty()) return out_->Fail(request, std::move(why));
  if (promotion_->pending()) return out_->Reply(request);  // on its way already
  out_->Add(Fact{Fact::Type::kFailoverAsked, c.cause()});
  candidacy_->Cancel();
  by_hand_ = ByHand();
  if (agreed) {
    AskToFreeze(primary);
    by_hand_.primary_lost_data = lost_data;
    return out_->Reply(request);
  }
  out_->Note(EventKind::kRole,
             absl::StrCat("takes over from ", Name(*primary), " without its agreement, as requested by an operator"));
  if (c.kind == FailoverKind::kForce) {
    by_hand_.primary = primary->id();
    by_hand_.until_ms = clock_.now() + kHandOverMs;
    candidacy_->StandByHand(*primary, /*agreed=*/false);
    return out_->Reply(request);
  }
  const NodeId gone = primary->id();
  candidacy_->TakeOver(*primary);
  right_->TookOver();
  own_electorate_->Remove(gone);  // an operator has not waited for it, so neither do we
  own_->WaitDurable(request);
}

void ManualFailover::On(uint64_t request, const RequestFailoverCommand& c) {
  const Node* const replica = table_->FindHex(c.replica_id);
  if (replica == nullptr || replica->link() == 0) return out_->Fail(request, "ERR there is no link to the replica");
  SendHandOver(*replica, proto::HAND_OVER_REQUESTED, 0);
  out_->Note(EventKind::kRole, absl::StrCat("asks ", Name(*replica), " to take over, as requested by an operator"));
  out_->Reply(request);
}

// A successor is confirmed by as many others as elect one, until it is established. If its primary agrees and yields
// its voting right, one less will do.
bool ManualFailover::SuccessorCanWrite(const Node& primary, bool yields) const {
  if (primary.record().own_electorate) return true;
  const uint32_t others = electorate_->ReachableVoters(primary) + (yields ? 1 : 0);
  return electorate_->Voters(&primary) <= kFewOwners || others >= electorate_->Quorum(&primary);
}

bool ManualFailover::HasMajorityWithout(const Node& primary) const {
  return electorate_->ReachableVoters(primary) >= electorate_->Quorum(&primary);
}

bool ManualFailover::Offer(const Node& replica) {
  const Node& self = *table_->self();
  if (freezing() || handing_over() || promotion_->pending() || !SuccessorCanWrite(self, right_->established()) ||
      (self.has_disk_fault(kStateFileFails) && !HasMajorityWithout(self))) {
    return false;
  }
  SendHandOver(replica, proto::HAND_OVER_STAND, 0, FailoverCause::kDisk);
  return true;
}

void ManualFailover::AskToFreeze(Node* primary) {
  by_hand_ = ByHand();
  by_hand_.primary = primary->id();
  by_hand_.token = random_->Next() | 1;
  by_hand_.until_ms = clock_.now() + kHandOverMs;
  SendHandOver(*primary, proto::HAND_OVER_FREEZE, by_hand_.token);
  out_->Note(EventKind::kRole, absl::StrCat("asks ", Name(*primary), " to hand over"));
}

void ManualFailover::SendHandOver(const Node& to, proto::HandOverStep step, uint64_t token, FailoverCause cause) {
  auto m = std::make_shared<proto::BusMessage>();
  m->mutable_hand_over()->set_step(step);
  m->mutable_hand_over()->set_token(token);
  m->mutable_hand_over()->set_cause(static_cast<uint32_t>(cause));
  if (step == proto::HAND_OVER_FROZEN) {
    for (uint64_t p : data_->positions) m->mutable_hand_over()->add_positions(p);
    m->mutable_hand_over()->set_abstains(freeze_.abstains);
  }
  out_->SendTo(to, std::move(m));
}

// A primary that is about to stop: its best replica begins, as if an operator had told it to.
void ManualFailover::On(uint64_t request, const HandOverCommand& c) {
  if (!table_->self()->owner() || !table_->self()->record().primary())
    return out_->Fail(request, "ERR this node has no slots to hand over");
  if (hand_over_.request != 0) return out_->Fail(request, "ERR a failover is already in progress");
  // Any replica that can catch up loses nothing.
  const auto cost = [](const Node& n) {
    return std::tuple(n.loading || n.traits->link_down, n.traits->order(), UINT64_MAX - n.offset);
  };
  Node* best = nullptr;
  for (const auto& node : table_->all()) {
    if (node->record().primary_id != table_->self()->id() || node->fail || node->pfail || node->link() == 0) continue;
    if (node->record().no_failover || (!c.successor.empty() && NodeId::FromHex(c.successor) != node->id())) continue;
    if (node->has_disk_fault(kPreventsPromotion)) continue;
    if (best == nullptr || cost(*node) < cost(*best)) best = node.get();
  }
  if (best == nullptr) return out_->Fail(request, "ERR no replica can take over");
  if (!SuccessorCanWrite(*table_->self(), right_->established()))
    return out_->Fail(request, "ERR too few primaries are reachable to confirm another one");
  hand_over_ = {request, clock_.now() + kHandOverMs, best->id(), false};
  SendHandOver(*best, proto::HAND_OVER_STAND, 0, c.cause);
  out_->Note(EventKind::kRole, absl::StrCat("hands over to ", Name(*best)));
}

void ManualFailover::OnMessage(Node* from, const proto::HandOver& m) {
  Node* primary = own_->PrimaryIn(*table_);
  if (m.positions_size() > static_cast<int>(kMaxPositions)) {
    ++stats_->messages_refused;
    return;
  }
  switch (m.step()) {
    case proto::HAND_OVER_STAND:
      if (from != primary || promotion_->pending() || by_hand_.until_ms != 0) break;
      if (table_->self()->has_disk_fault(kPreventsPromotion)) break;
      candidacy_->Cancel();
      out_->Add(Fact{Fact::Type::kFailoverAsked, ToFailoverCause(m.cause())});
      return AskToFreeze(primary);
    case proto::HAND_OVER_FREEZE:
      return FreezeFor(from, m.token());
    case proto::HAND_OVER_FROZEN:
      if (from != primary || by_hand_.until_ms == 0 || m.token() != by_hand_.token) break;
      by_hand_.frozen = true;
      by_hand_.target.assign(m.positions().begin(), m.positions().end());
      if (m.abstains() && !std::exchange(by_hand_.primary_abstains, true)) candidacy_->Cancel();
      return;
    case proto::HAND_OVER_REFUSED:
      if (from != primary || by_hand_.until_ms == 0 || m.token() != by_hand_.token) break;
      out_->Note(EventKind::kRole, absl::StrCat(Name(*from), " does not hand over"));
      by_hand_ = ByHand();
      return;
    case proto::HAND_OVER_SETTLED:
      hand_over_.settled |= from->id() == hand_over_.to;
      return;
    default:
      break;
  }
  ++stats_->messages_refused;
}

void ManualFailover::FreezeFor(Node* replica, uint64_t token) {
  bool other = freeze_.until_ms != 0 && freeze_.replica != replica->id();
  if (!table_->self()->serves_keys() || replica->record().primary_id != table_->self()->id() || promotion_->pending() ||
      other || token == 0 || !SuccessorCanWrite(*table_->self(), right_->established())) {
    return SendHandOver(*replica, proto::HAND_OVER_REFUSED, token);
  }
  bool again = freeze_.until_ms != 0;
  freeze_.replica = replica->id();
  freeze_.token = token;
  if (again) {
    if (freeze_.frozen) SendFrozen(*replica);
    return;
  }
  freeze_.until_ms = clock_.now() + kHandOverMs;
  freeze_.frozen = false;
  FreezeWrites(freeze_.until_ms);
  out_->Note(EventKind::kRole, absl::StrCat("writes are paused: ", Name(*replica), " takes over"));
}

void ManualFailover::FreezeWrites(int64_t until_ms) {
  out_->Add(FreezeWritesEffect{until_ms});
  ++unanswered_freezes_;
}

void ManualFailover::OnFrozen() {
  // The answer to an earlier freeze lacks the writes that were accepted after that freeze had expired.
  if (unanswered_freezes_ > 0 && --unanswered_freezes_ > 0) return;
  if (freeze_.until_ms == 0 || freeze_.frozen || clock_.now() >= freeze_.until_ms) return;
  freeze_.frozen = true;
  if (const Node* replica = table_->Find(freeze_.replica); replica != nullptr) SendFrozen(*replica);
}

bool ManualFailover::MustAbstain() const {
  const Node& self = *table_->self();
  return self.has_disk_fault(kStateFileFails) && HasMajorityWithout(self);
}

void ManualFailover::SendFrozen(const Node& replica) {
  if (freeze_.abstains || MustAbstain()) {
    freeze_.abstains = true;
    freeze_.until_ms = clock_.now() + kHandOverMs;  // the replica's attempt began earlier, so it ends earlier
    FreezeWrites(freeze_.until_ms + lease_->duration_ms());
  }
  SendHandOver(replica, proto::HAND_OVER_FROZEN, freeze_.token);
}

// No vote binds a primary that has abstained. It must not write under a lease from before the end of the attempt,
// because the replica may have won without its knowledge.
bool ManualFailover::FreezeIsOver() const {
  if (clock_.now() < freeze_.until_ms) return false;
  return !freeze_.abstains || std::max(clock_.now(), lease_->until_ms()) >= freeze_.until_ms + lease_->duration_ms();
}

// Slow disks may still be saving votes that were requested in time. The primary's vote binds it beyond its freeze.
bool ManualFailover::AttemptIsOver() const {
  return clock_.now() >= by_hand_.until_ms && (by_hand_.primary_abstains || !candidacy_->awaits_votes());
}

bool ManualFailover::HasAllWrites() const {
  if (!by_hand_.frozen || data_->age_ms < 0) return false;
  if (by_hand_.primary_lost_data) return true;
  if (data_->positions.size() != by_hand_.target.size())
    return copies::OffsetOf(data_->positions) >= copies::OffsetOf(by_hand_.target);
  for (size_t i = 0; i < data_->positions.size(); ++i) {
    if (data_->positions[i] < by_hand_.target[i]) return false;
  }
  return true;
}

void ManualFailover::Tend() {
  if (by_hand_.until_ms != 0) {
    Node* primary = own_->PrimaryIn(*table_);
    if (primary == nullptr || primary->id() != by_hand_.primary || promotion_->pending()) {
      by_hand_ = ByHand();
    } else if (AttemptIsOver()) {
      out_->Note(EventKind::kRole, "manual failover timed out");
      by_hand_ = ByHand();
      candidacy_->Cancel();
    } else if (by_hand_.frozen && !primary->serves_keys()) {
      out_->Note(EventKind::kRole, "manual failover aborted: the primary no longer has slots");
      by_hand_ = ByHand();
      candidacy_->Cancel();
    } else if (by_hand_.primary_abstains && primary->link() == 0) {
      // A restart would end its freeze.
      out_->Note(EventKind::kRole, "manual failover aborted: the link to the primary is down");
      by_hand_ = ByHand();
      candidacy_->Cancel();
    } else if (HasAllWrites() && !candidacy_->active() && !table_->self()->has_disk_fault(kPreventsPromotion)) {
      candidacy_->StandByHand(*primary, /*agreed=*/!by_hand_.primary_abstains);
    }
  }
  if (frozen()) {
    const Node* const replica = table_->Find(freeze_.replica);
    if (replica != nullptr && clock_.now() < freeze_.until_ms && MustAbstain()) SendFrozen(*replica);
  }
  // The freeze of imported slots lasts until the new role is durable.
  bool primary = (own_->record().primary_id().empty() && own_->slots().claimed().any()) ||
                 !table_->self()->record().importing.empty();
  if (freeze_.until_ms != 0 && (!primary || FreezeIsOver())) {
    // Without slots there is nothing to be frozen; and it must not outlive a way back.
    out_->Add(FreezeWritesEffect{0});
    if (primary) out_->Note(EventKind::kRole, "writes resumed: no replica took over in time");
    freeze_ = Freeze();
  }
  if (hand_over_.request != 0) {
    const Node* to = table_->Find(hand_over_.to);
    const bool over = clock_.now() >= hand_over_.until_ms;
    if (!table_->self()->record().primary()) {
      // It may need to hear that this node yields its voting right: nobody else could say so when this one has stopped.
      bool needed = to != nullptr && to->link() != 0 && table_->self()->record().primary_id == to->id();
      if (hand_over_.settled || !needed || over) {
        out_->Reply(hand_over_.request);
        hand_over_ = {};
      }
    } else if (!own_->record().primary_id().empty() && !over) {
      // Not yet durable.
    } else if (to == nullptr || to->link() == 0) {
      // It is stopping as well, say: when all are, nobody waits for anybody.
      out_->Fail(hand_over_.request, "ERR the replica chosen for the failover is no longer available");
      hand_over_ = {};
    } else if (over) {
      out_->Fail(hand_over_.request, "ERR no replica has taken over in time");
      hand_over_ = {};
    }
  }
}

void ManualFailover::Reset() {
  by_hand_ = ByHand();
  freeze_ = Freeze();
}

}  // namespace skein::bus
