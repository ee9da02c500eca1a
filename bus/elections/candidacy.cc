#include "bus/elections/candidacy.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/copies/log_version.h"

namespace skein::bus {
namespace {
// Each replica with more data has so much longer to be first.
int64_t RankStep(int64_t timeout) { return std::clamp<int64_t>(timeout / 8, 100, 1000); }
// Time for the siblings to say how much they have.
int64_t FirstDelay(int64_t timeout) { return std::clamp<int64_t>(timeout / 40, 10, 300); }
int64_t RetryDelay(int64_t timeout) { return std::clamp<int64_t>(timeout / 8, 50, 1000); }
// Replicas of a primary without data ask to replace it once a second.
constexpr int64_t kDeferMs = 2500;
// Another replica of `primary` that may stand.
bool IsRival(const Node& node, const Node& primary) {
  return !node.self && node.record().primary_id == primary.id() && !node.fail && !node.pfail &&
         !node.record().no_failover;
}
bool Contains(const std::vector<NodeId>& ids, const NodeId& id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}
}  // namespace

Candidacy::Candidacy(const NodeTable* table, const Electorate* electorate, Promises* promises, Lease* lease,
                     OwnState* own, const SlotMap* slots, const DataState* data, Dirty* dirty, Epochs* epochs,
                     Promotion* promotion, const VotingRules* rules, Gossip* gossip, const EngineOptions* options,
                     EngineStats* stats, Random* random, Clock clock, Outbox* out)
    : table_(table),
      electorate_(electorate),
      promises_(promises),
      lease_(lease),
      own_(own),
      slots_(slots),
      data_(data),
      dirty_(dirty),
      epochs_(epochs),
      promotion_(promotion),
      rules_(rules),
      gossip_(gossip),
      options_(options),
      stats_(stats),
      random_(random),
      clock_(clock),
      out_(out) {}

std::string Candidacy::WhyNotStand(const Node& primary) const {
  if (own_->record().no_failover()) return "cluster-replica-no-failover is set, or replica-priority is 0";
  if (primary.owner() && electorate_->Voters(&primary) - 1 < electorate_->Quorum(&primary)) {
    return absl::StrCat("without its primary ", electorate_->Voters(&primary) - 1, " of ",
                        electorate_->Voters(&primary), " voters are left, which is no majority");
  }
  if (data_->age_ms < 0) return "its data is not complete";
  const int64_t wait = std::max(clock_.timeout(), clock_.LeaseOf(primary));  // before anybody can be elected
  int64_t age = data_->age_ms + clock_.now() - data_->age_at_ms - wait;
  int64_t limit = wait * options_->replica_validity_factor;
  if (limit > 0 && age > limit) return "its data is older than cluster-replica-validity-factor allows";
  return "";
}

// How many siblings should come before us: those with a working disk, then those with less to fetch, then by
// replica-priority and id.
uint32_t Candidacy::Rank(const Node& primary) const {
  const auto place = [](const Node& node, uint64_t offset) {
    return std::tuple(node.has_disk_fault(kPreventsWrites | kPreventsPromotion), ~offset, node.traits->order(),
                      node.id());
  };
  const auto own_place = place(*table_->self(), copies::OffsetOf(data_->positions));
  uint32_t rank = 0;
  for (const auto& node : table_->all()) {
    if (!IsRival(*node, primary)) continue;
    rank += place(*node, node->offset) < own_place;
  }
  return rank;
}

bool Candidacy::DefersToSibling(const Node& primary) {
  const int64_t now = clock_.now();
  if (deferral_.last_ms < 0 || now - deferral_.last_ms > 2 * kDeferMs) deferral_.first_ms = now;
  deferral_.last_ms = now;
  if (now - deferral_.first_ms >= kDeferMs) return false;
  bool preferred = false;
  for (const auto& node : table_->all()) {
    if (!IsRival(*node, primary) || node->traits->order() >= table_->self()->traits->order()) continue;
    // Its offset may be outdated, so the first request only asks for it.
    gossip_->Ping(node.get(), Tell::kDigest);
    preferred |= now == deferral_.first_ms || node->offset >= copies::OffsetOf(data_->positions);
  }
  return preferred;
}

// Elections of different primaries at the same time must not want the same epoch: each takes the next one by the place
// of its primary among those that have failed.
uint64_t Candidacy::SpreadEpoch(const Node& primary) {
  uint64_t failed = 0, place = 0;
  for (const auto& node : table_->all()) {
    if (!node->fail || !node->owner()) continue;
    ++failed;
    place += node->id() < primary.id();
  }
  if (election_.attempts > 0 && failed > 1) place = random_->Below(2 * failed);
  return epochs_->Max() + 1 + place;
}

void Candidacy::Tend() {
  if (table_->self()->record().primary() || promotion_->pending()) return;
  Election& e = election_;
  Node* primary = own_->PrimaryIn(*table_);
  bool wanted = primary != nullptr && rules_->Replaceable(*primary) && (primary->fail || e.agreed || e.forced) &&
                (e.phase == Election::kNone || e.primary == primary->id());
  if (!wanted) {
    if (e.phase != Election::kNone) {
      out_->Note(EventKind::kElection, "no longer standing for election: the primary has recovered or changed");
    }
    e = Election();
    why_not_stand_ = "";
    return;
  }
  if (e.phase == Election::kNone) {
    std::string why = WhyNotStand(*primary);
    if (why != *why_not_stand_ && !why.empty()) {
      out_->Note(EventKind::kElection,
                 absl::StrCat("not standing for election to replace ", Name(*primary), ": ", why));
    }
    why_not_stand_ = std::move(why);
    if (!why_not_stand_->empty()) return;
    for (const auto& node : table_->all()) {
      if (!node->self && node->record().primary_id == primary->id() && !node->fail)
        gossip_->Ping(node.get(), Tell::kAll);
    }
    e.phase = Election::kWaiting;
    e.primary = primary->id();
    e.rank = Rank(*primary);
    int64_t first = FirstDelay(clock_.timeout());
    e.at_ms = clock_.now() + first + static_cast<int64_t>(random_->Below(static_cast<uint64_t>(first) + 1)) +
              e.rank * RankStep(clock_.timeout());
  } else if (e.phase == Election::kWaiting) {
    if (uint32_t rank = Rank(*primary); rank != e.rank && e.attempts == 0) {
      e.at_ms += (static_cast<int64_t>(rank) - e.rank) * RankStep(clock_.timeout());
      e.rank = rank;
    }
    // As a voter it is bound by what it has said to others.
    const bool by_hand = e.agreed || e.forced;
    const bool bound = electorate_->Decides(*table_->self(), primary) &&
                       (promises_->VotedForAnother(primary->id(), table_->self()->id()) || rules_->Abstains(*primary) ||
                        (by_hand ? rules_->BoundToAnother(*table_->self(), primary->record().stake(), primary)
                                 : rules_->TooEarly(*primary, *table_->self())));
    if (clock_.now() < e.at_ms || bound) return;
    if (!by_hand && !WhyNotStand(*primary).empty()) {
      e = Election();
      return;
    }
    Stand(primary);
  } else if (e.phase == Election::kVoting && clock_.now() >= e.at_ms) {
    LostElection(absl::StrCat(e.granted.size(), " votes in time, ", electorate_->Quorum(primary), " needed"));
  }
}

void Candidacy::Stand(Node* primary) {
  Election& e = election_;
  e.phase = Election::kSaving;
  e.primary = primary->id();
  e.granted.clear();
  e.refused.clear();
  e.confirming.clear();
  e.primary_lease_ms = 0;
  e.claims = slots_->Of(*primary);
  e.epoch = SpreadEpoch(*primary);
  e.quorum = electorate_->Quorum(primary);
  e.primary_version = primary->record().version;
  epochs_->Observe(e.epoch);
  ++stats_->elections_started;
  out_->Note(EventKind::kElection,
             absl::StrCat("standing for election to replace ", Name(*primary), ": epoch ", e.epoch, ", rank ", e.rank));
  if (electorate_->Decides(*table_->self(), primary)) {
    promises_->AddVote({e.epoch, table_->self()->id(), primary->id(), clock_.now(), {}});
    e.granted.push_back(table_->self()->id());
    e.primary_lease_ms = promises_->ReliedOnUntil(*primary);
  }
  ask_epoch_ = e.epoch;
  own_->ScheduleWrite();
}

void Candidacy::AskForVotes(uint64_t epoch) {
  Election& e = election_;
  Node* primary = own_->PrimaryIn(*table_);
  if (e.phase != Election::kSaving || e.epoch != epoch || primary == nullptr || primary->id() != e.primary) return;
  e.phase = Election::kVoting;
  e.asked_ms = clock_.now();
  e.at_ms = clock_.now() + e.period.Duration(clock_.timeout());
  e.period.OnRequest(epoch, e.at_ms);
  auto m = std::make_shared<proto::BusMessage>();
  proto::VoteRequest* request = m->mutable_vote_request();
  request->set_epoch(epoch);
  request->set_primary(primary->record().bytes);
  WriteSlots(e.claims.any() ? e.claims : ToSet(primary->record().stake()), request->mutable_claim());
  for (uint64_t p : data_->positions) request->add_positions(p);
  request->set_valid_ms(static_cast<uint32_t>(e.at_ms - e.asked_ms));
  request->set_agreed(e.agreed);
  request->set_forced(e.forced);
  for (const auto& node : table_->all()) {
    const bool must_consent = e.agreed && node.get() == primary;
    if (!node->self && (must_consent || electorate_->Decides(*node, primary))) out_->SendTo(*node, m);
  }
  CountVotes();
}

void Candidacy::OnVoteReply(Node* from, const proto::VoteReply& reply) {
  Election& e = election_;
  Node* primary = own_->PrimaryIn(*table_);
  const bool confirms = reply.lease_ms() == 0 || reply.lease_ms() >= table_->self()->record().lease_ms;
  if (reply.granted() && reply.epoch() != 0 && reply.epoch() == promotion_->won_epoch()) {
    if (confirms) promotion_->Confirm(*from);
    return;
  }
  if (reply.granted()) e.period.OnVote(reply.epoch(), clock_.now());
  if (e.phase != Election::kVoting || reply.epoch() != e.epoch || clock_.now() >= e.at_ms || primary == nullptr ||
      (from != primary && !electorate_->Decides(*from, primary)) || Contains(e.granted, from->id()) ||
      Contains(e.refused, from->id())) {
    ++stats_->votes_ignored;
    return;
  }
  if (!reply.granted()) {
    e.refused.push_back(from->id());
    if (electorate_->Voters(primary) - e.refused.size() < electorate_->Quorum(primary))
      LostElection("too many refused");
    return;
  }
  e.granted.push_back(from->id());
  if (confirms) e.confirming.push_back(from->id());
  const int64_t left = reply.has_primary_lease_left_ms() ? reply.primary_lease_left_ms() : clock_.LeaseOf(*primary);
  e.primary_lease_ms = std::max(e.primary_lease_ms, clock_.now() + left);
  CountVotes();
}

void Candidacy::CountVotes() {
  Election& e = election_;
  Node* primary = own_->PrimaryIn(*table_);
  if (primary == nullptr) return;
  // Others may decide by now than those who were asked.
  if (primary->record().version != e.primary_version) return LostElection("its primary's record has changed");
  // A primary that imports its first slot may be no voter. Its vote then binds it, but does not count.
  const bool consents = Contains(e.granted, primary->id());
  const size_t votes = e.granted.size() - (consents && !electorate_->Decides(*primary, primary) ? 1 : 0);
  if (votes < std::max(e.quorum, electorate_->Quorum(primary))) return;
  // Only by its own vote is the primary bound not to write again when its freeze has run out.
  if (e.agreed && !consents) return;
  if (e.agreed) promises_->Release(table_->self()->record().shard_id, primary->id());
  if (e.forced) lease_->HoldAfter(*primary, e.primary_lease_ms);
  Win(e.epoch, e.claims, *primary, absl::StrCat("elected by ", votes, " of ", electorate_->Voters(primary), " voters"));
}

void Candidacy::LostElection(const std::string& why) {
  Election& e = election_;
  out_->Note(EventKind::kElection, absl::StrCat("not elected with epoch ", e.epoch, ": ", why));
  e.phase = Election::kWaiting;
  ++e.attempts;
  int64_t wait = e.agreed ? 10 : RetryDelay(clock_.timeout());
  e.at_ms = clock_.now() + wait + static_cast<int64_t>(random_->Below(static_cast<uint64_t>(wait) + 1));
}

void Candidacy::StandByHand(const Node& primary, bool agreed) {
  election_ = Election();
  election_.phase = Election::kWaiting;
  election_.primary = primary.id();
  election_.rank = Rank(primary);
  election_.agreed = agreed;
  election_.forced = !agreed;
  election_.at_ms = clock_.now();
  Tend();
}

void Candidacy::TakeOver(const Node& primary) {
  lease_->HoldAfter(primary, clock_.now() + clock_.LeaseOf(primary));
  Win(epochs_->Max() + 1, slots_->Of(primary), primary, "CLUSTER FAILOVER TAKEOVER");
}

void Candidacy::Win(uint64_t epoch, const SlotSet& claims, const Node& primary, const std::string& why) {
  promotion_->Win(
      {epoch, claims, election_.asked_ms, election_.agreed, election_.confirming, /*in_sync=*/election_.agreed},
      primary, why);
  election_ = Election();
  why_not_stand_ = "";
}

void Candidacy::OnEpochNotSaved(uint64_t epoch) {
  if (epoch == election_.epoch && election_.phase == Election::kSaving) LostElection("its epoch could not be saved");
}

}  // namespace skein::bus
