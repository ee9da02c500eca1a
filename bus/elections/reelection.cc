#include "bus/elections/reelection.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "storage/base/backoff.h"

namespace skein::bus {

bool Reelection::MayStand() const {
  // A victory would commit this stage, and the target would take the slots in an epoch below the unknown winner's.
  if (std::ranges::count(own_.transfers(), TransferStage::kGiven, &Transfer::stage) != 0) return false;
  return self()->owner() && own_.record().primary_id().empty() && !lease_.over() && !failover_.freezing() &&
         own_.slots().kept() == own_.slots().durable() && rules_.Replaceable(*self()) && !rules_.Withheld(*self()) &&
         rules_.SuccessorOf(*self()) == nullptr;
}

bool Reelection::IsFailedSibling(const Node& node) const {
  return (node.fail || node.pfail) && !node.self && node.record().shard_id == self()->record().shard_id;
}

bool Reelection::HasVoteForRival() const {
  const auto voted_for_rival = [this](uint16_t place) {
    const Node& voter = *table_.At(place);
    return voter.knows_rival && voter.knows_version == self()->record().version;
  };
  return std::ranges::any_of(electorate_.own_voters(), voted_for_rival) || promises_.VotedForRival(*self());
}

void Reelection::OnTick() {
  if (now() < next_check_ms_ || !self()->owner()) return;
  next_check_ms_ = now() + std::clamp<int64_t>(timeout() / 16, 100, 1000);
  if (open_epoch() != 0) return;
  if (std::ranges::none_of(table_.all(), [this](const auto& node) { return IsFailedSibling(*node); })) {
    attempts_ = 0;
  } else if ((attempts_ == 0 || now() >= next_attempt_ms_) && HasVoteForRival() && MayStand()) {
    Stand();
  }
}

void Reelection::Stand() {
  // Voters remember only a limited number of votes.
  constexpr storage::Backoff<int64_t> kPauseMs{1000, 3'600'000};
  if (attempts_ == 0) period_ = VotingPeriod();
  epoch_to_save_ = epoch_ = epochs_.Max() + 1;
  epochs_.Observe(epoch_);
  next_attempt_ms_ = now() + period_.Duration(timeout()) + kPauseMs.Delay(attempts_++);
  promises_.AddVote({epoch_, self()->id(), self()->id(), now(), {}});
  Note(EventKind::kElection,
       absl::StrCat("standing for re-election, because a failed replica may have been elected: epoch ", epoch_));
  own_.ScheduleWrite();
}

void Reelection::AskForVotes(uint64_t epoch) {
  if (epoch != epoch_ || !MayStand()) return;
  const int64_t voting_ms = period_.Duration(timeout());
  voting_until_ms_ = now() + voting_ms;
  period_.OnRequest(epoch_, voting_until_ms_);
  record_version_ = self()->record().version;
  granted_.clear();
  const auto message = std::make_shared<proto::BusMessage>();
  proto::VoteRequest* const request = message->mutable_vote_request();
  request->set_epoch(epoch_);
  request->set_primary(self()->record().bytes);
  WriteSlots(own_.slots().durable(), request->mutable_claim());
  request->set_valid_ms(static_cast<uint32_t>(voting_ms));
  for (const uint16_t place : electorate_.own_voters()) out_.SendTo(*table_.At(place), message);
}

bool Reelection::OnVoteReply(const Node& from, const proto::VoteReply& reply) {
  if (reply.granted()) period_.OnVote(reply.epoch(), now());
  if (reply.epoch() != epoch_ || now() >= voting_until_ms_) return false;
  if (reply.granted() && electorate_.Decides(from, self())) granted_.insert(from.id());
  const size_t votes = granted_.size() + (right_.established() ? 1 : 0);
  if (votes < electorate_.Quorum(self()) || self()->record().version != record_version_ || !MayStand()) return true;
  voting_until_ms_ = 0;
  attempts_ = 0;
  own_.SetElectedEpoch(epoch_);
  epochs_.Set(std::max(epoch_, own_.record().config_epoch()), "re-elected");
  return true;
}

uint64_t Reelection::open_epoch() const {
  const bool unsaved = own_.record().elected_epoch() == epoch_ && self()->record().elected_epoch < epoch_;
  return now() < voting_until_ms_ || unsaved ? epoch_ : 0;
}

}  // namespace skein::bus
