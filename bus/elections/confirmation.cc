#include "bus/elections/confirmation.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "bus/state/limits.h"
#include "glog/logging.h"

namespace skein::bus {

// A voter renews its lease: it keeps enough voters' answers young, of few voters younger than a third of the timeout.
// And while we must agree with a majority before serving, those that have not yet said that they agree are asked often.
void Confirmer::LeaseRound() {
  // Of a majority some are to spare, all of a small cluster.
  const size_t enough = electorate_.Quorum(self()) - 1 + electorate_.Quorum(self()) / 16 + 8;
  // While this node abstains, Readmission asks for the views, with back-off.
  if (status_.must_sync && self()->owner() && now() >= next_fast_sync_ms_ && !rules_.Abstains(*self())) {
    next_fast_sync_ms_ = now() + 200;
    size_t left = enough;
    for (size_t i = 0; i < electorate_.own_voters().size() && left > 0; ++i) {
      Node* node = table_.At(electorate_.own_voters()[(sync_cursor_ + i) % electorate_.own_voters().size()]);
      if (node->out.state != OutLink::kBound) continue;
      --left;
      if (node->synced_ms >= status_.must_sync_since_ms) continue;
      if (node->ping_sent_ms == 0 || now() - node->ping_sent_ms > 1000) pinger_.Ping(node, pinger_.TellIfSmall());
    }
    sync_cursor_ += 1 + electorate_.own_voters().size() / 8;
  }
  if (!self()->serves_keys() || (electorate_.own_voters().empty() && electorate_.past().empty()) ||
      now() < next_lease_ms_)
    return;
  const bool many = electorate_.Many();
  next_lease_ms_ = many ? pinger_.next_ping_ms() : now() + std::clamp<int64_t>(lease_.renewal_ms() / 32, 20, 500);
  // After the duration was raised, what is left of the old lease can be shorter than a round.
  if (!lease_.over() && lease_.until_ms() - now() < lease_.renewal_ms() / 8) next_lease_ms_ = now() + 20;
  // With many voters a few late answers do not matter.
  const int64_t fresh = many ? FreshOfMany() : lease_.renewal_ms() / 3;
  // Beside those that have answered lately so many are asked that there are enough: those that have answered last.
  std::vector<std::pair<int64_t, uint16_t>> stale;
  stale.reserve(electorate_.own_voters().size());
  // Spare answers only matter when some are missing, and then there is still time to ask for them.
  const bool ample = !many && AsksOnlySome() && lease_.until_ms() - now() > lease_.renewal_ms() / 2;
  size_t wanted = ample ? electorate_.Quorum(self()) + 1 : enough;
  for (uint16_t place : electorate_.own_voters()) {
    const int64_t confirmed = table_.confirmed_ms()[place];
    if (now() - confirmed > fresh) {
      stale.emplace_back(confirmed, place);
    } else if (wanted > 0) {
      --wanted;
    }
  }
  // Of many, others than those who are late.
  const int64_t late = std::max<int64_t>(timeout() / 16, 100);
  const auto later = [](const auto& a, const auto& b) {
    return a.first != b.first ? a.first < b.first : a.second > b.second;
  };
  std::make_heap(stale.begin(), stale.end(), later);
  while (wanted > 0 && !stale.empty()) {
    std::pop_heap(stale.begin(), stale.end(), later);
    Node* node = table_.At(stale.back().second);
    stale.pop_back();
    const bool useless = AsksOnlySome() && (node->out.state != OutLink::kBound || node->pfail || node->fail ||
                                            (node->ping_sent_ms != 0 && now() - node->ping_sent_ms >= late));
    if (useless) continue;
    --wanted;
    if (node->ping_sent_ms == 0) pinger_.Ping(node, Tell::kNothing);
  }
  for (const PastElectorate& past : electorate_.past()) {
    for (const NodeId& id : past.others) {
      Node* node = table_.Find(id);
      if (node != nullptr && node->ping_sent_ms == 0) pinger_.Ping(node, Tell::kNothing);
    }
  }
  if (!self()->owner()) {
    // A former owner keeps its witnesses, which own_voters() may lack.
    for (const NodeId& id : self()->record().witnesses) {
      Node* node = table_.Find(id);
      if (node != nullptr && node->ping_sent_ms == 0 && now() - table_.confirmed_ms(*node) > fresh) {
        pinger_.Ping(node, Tell::kNothing);
      }
    }
    return;
  }
  if (Node* node = right_.established() ? nullptr : table_.Find(right_.predecessor());
      node != nullptr && node->ping_sent_ms == 0) {
    pinger_.Ping(node, Tell::kNothing);
  }
}

// With many voters most of what is sent are questions for the lease. An answer that asks in turn makes them three
// messages in the place of four, and whoever has asked lately is asked again, so voters come to ask each other.
void Confirmer::AskBack(Node* from, proto::Heartbeat* pong) {
  const int64_t aging = electorate_.Many() ? FreshOfMany() / 2 : lease_.renewal_ms() / 4;
  const bool wants = AsksOnlySome() && self()->owner() && from->voter && from->ping_sent_ms == 0 &&
                     now() - table_.confirmed_ms(*from) > aging;
  if (wants) pong->set_ask(pinger_.Asks(from));
}

void Confirmer::Answered(Node* from, const proto::Heartbeat& pong) {
  from->saved_us |= pong.durable();
  const int expired = lease_.ExpiredAnswers(*from);
  // It counts only of those who know that we are a primary.
  if (!pong.withheld() && self()->record().primary() && pong.your_version() >= own_.primary_since()) {
    table_.agreed_ms(*from) = from->ping_sent_ms;
    from->received_version = pong.your_version();
    if (!pong.no_mandate()) table_.confirmed_ms(*from) = from->ping_sent_ms;
    if (pong.durable()) {
      from->knows_version = pong.your_version();
      from->knows_rival = !pong.lasting() && self()->owner();
      if (pong.lasting() && !pong.no_mandate()) from->committed_version = pong.your_version();
    }
    const bool since = from->ping_sent_ms >= right_.promoted_ms();
    from->lasting |= pong.lasting() && since;
    const bool yields = pong.yields() && from->id() == right_.predecessor() && !right_.joins_electorate();
    if (!right_.established() && yields && since) Establish();
  }
  from->ping_sent_ms = 0;
  from->unanswered_ms = 0;
  // With many voters the next tick is soon enough, unless writes wait for this answer.
  dirty_.lease |= electorate_.Few() || (!right_.established() && !electorate_.Many());
  if (!right_.established()) lease_.LookSoon();
  // A voter that already counts, or that withholds its confirmation, cannot complete a majority.
  if (electorate_.Many() && lease_.ExpiredAnswers(*from) >= expired) return;
  dirty_.lease |= lease_.Answered();
  DCHECK(dirty_.lease || !lease_.over() || lease_.Count(rules_.LeaseTerms()) <= now());
}

void Confirmer::Answer(Node* from, LinkId link, uint64_t seq, proto::Heartbeat* pong) {
  commit_.BriefTarget(*from, link);
  pong->set_seq(seq);
  pong->set_stalled_ms(pinger_.StalledMs());
  pong->set_loading(self()->loading);
  pong->set_your_version(from->record().version);
  // Confirmed on, it could never be replaced: its bus lives while its data plane stands still.
  const bool stalled = from->stalled_ms >= static_cast<uint64_t>(timeout() / 2);
  // After a restart this node must know to whom it has promised, and for how long.
  const bool election_durable = disk_.durable_ownership >= from->elected_at || promises_.Binding(*from) != nullptr;
  const bool duration_durable = disk_.durable_ownership >= from->lease_raised_at;
  pong->set_withheld(stalled || !election_durable || !duration_durable || rules_.Withheld(*from));
  pong->set_yields(right_.YieldedTo(from->id()));
  pong->set_durable(commit_.RecordKept(*from));
  const bool writes = from->owner() || from->record().imports();
  pong->set_lasting(writes && pong->durable() && !promises_.VotedForRival(*from));
  // It could not be given when this node stood down.
  if (right_.ToBeYielded(self()->id()) && self()->record().primary_id == from->id() && MayYieldTo(*from))
    own_.ScheduleWrite();
  // Owners that do not know this node as a voter would not wait for the end of its promise.
  const bool unknown = electorate_.Joins() && !from->record().own_electorate;
  pong->set_no_mandate(unknown || !rules_.MayVoteAbout(*from));
  // Also if this node does not decide about it: it may be about to make it a witness. And without a mandate, because
  // the answer still extends its voting lease.
  if (!pong->withheld() && writes) promises_.Add(*from, {from->id(), now(), 0, {}});
}

bool Confirmer::MayYieldTo(const Node& successor) const {
  return successor.owner() && !promises_.VotedForRival(successor);
}

// From now on as many must confirm this node as confirm any other primary.
void Confirmer::Establish() {
  if (Node* node = table_.Find(right_.predecessor()); node != nullptr) {
    failover_.SendSettled(*node);
  }
  right_.Establish();
  dirty_.lease = true;
}

bool Confirmer::UpdateLease() {
  dirty_.lease = false;
  if (self()->owner() && !right_.established()) {
    const std::vector<uint16_t>& voters = electorate_.own_voters();
    const auto lasting =
        std::count_if(voters.begin(), voters.end(), [&](uint16_t place) { return table_.At(place)->lasting; });
    // Of two owners the other is all there is to ask.
    const bool two = !self()->record().own_electorate && voters.size() == 1;
    const std::ptrdiff_t needed = two ? 1 : electorate_.Quorum(self());
    // After TAKEOVER it votes in the place of an unreachable predecessor, if there is no majority without that vote.
    const Node* const predecessor = table_.Find(right_.predecessor());
    const bool seized = right_.took_over() && !lease_.Held() && (predecessor == nullptr || predecessor->pfail) &&
                        electorate_.ReachableVoters(*self()) < electorate_.Quorum(self());
    if (electorate_.voters() <= kFewOwners || lasting >= needed || seized) Establish();
  }
  lease_.EndHold();
  if (!self()->owner() && lease_.until_ms() == INT64_MAX && lease_.Count(rules_.LeaseTerms()) != INT64_MAX) {
    // A target without slots now needs a lease. Answers from before its import promised nothing.
    for (const auto& node : table_.all()) {
      const bool by_vote = table_.confirmed_ms(*node) > table_.agreed_ms(*node);
      if (!by_vote && node->received_version < own_.primary_since()) table_.confirmed_ms(*node) = 0;
    }
  }
  bool changed = lease_.Update(rules_.LeaseTerms());
  // A lower timeout applies here before any voter is told.
  if (timeout() < own_.record().lease_ms() && own_.slots().closing().none() && lease_.MayShorten(timeout())) {
    own_.SetLeaseDuration(static_cast<uint32_t>(timeout()));
    lease_.SetDuration(std::min(timeout(), lease_.duration_ms()));
    changed |= lease_.Update(rules_.LeaseTerms());
  }
  return changed;
}

}  // namespace skein::bus
