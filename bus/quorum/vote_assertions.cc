#include "bus/quorum/vote_assertions.h"

#include <algorithm>
#include <cstddef>

#include "glog/logging.h"

namespace skein::bus::quorum {
namespace {

// Votes and admissions beyond this number are not checked.
constexpr size_t kMaxAssertedEntries = 16384;

}  // namespace

VoteAssertions::VoteKey VoteAssertions::KeyOf(const Message& message) {
  return {message.configuration->group, message.configuration->version, message.ballot, message.step};
}

void VoteAssertions::OnLoad(const proto::NodeState& state) {
  token_ = state.voter_token();
  for (const proto::AcceptorState& in : state.acceptors()) {
    proto::GroupConfiguration encoded;
    const ConfigurationPtr base = encoded.ParseFromString(in.configuration()) ? Decode(encoded) : nullptr;
    if (base == nullptr) continue;
    votes_[base->group] = {
        base->version, {in.promised_round(), in.promised_proposer()}, {in.accepted_round(), in.accepted_proposer()}};
    if (in.admitted()) admitting_.insert(base->group);
  }
}

void VoteAssertions::OnRestored(uint64_t token) {
  token_ = token;
  admitting_.clear();
}

void VoteAssertions::OnLearn(const Configuration& configuration) {
  if (admitting_.size() < kMaxAssertedEntries && std::ranges::count(configuration.admitted, token_) != 0) {
    admitting_.insert(configuration.group);
  }
}

void VoteAssertions::OnVote(const Message& answer, const NodeId& self) {
  const bool accepts = answer.step == proto::Paxos::ACCEPTED;
  if (!accepts && answer.step != proto::Paxos::PROMISE) return;
  const Configuration& base = *answer.configuration;
  CHECK(base.HasVoter(self)) << "rule 1: a node votes without being a voter";
  CHECK(token_ == 0 || admitting_.contains(base.group) || admitting_.size() >= kMaxAssertedEntries)
      << "rule 14: a restored voter votes before it is admitted";
  Votes& votes = votes_[base.group];
  CHECK(base.version >= votes.version) << "rule 1: a voter returns to an earlier configuration";
  if (base.version != votes.version) votes = {base.version};
  CHECK(answer.ballot >= votes.promised) << "rule 1: a voter breaks its promise";
  CHECK(accepts || answer.accepted == votes.accepted) << "rule 1: a promise hides an accepted proposal";
  const bool repeated = answer.ballot == (accepts ? votes.accepted : votes.promised);
  if (!repeated && unsaved_.size() < kMaxAssertedEntries) unsaved_.emplace(KeyOf(answer), UINT64_MAX);
  votes.promised = answer.ballot;
  if (accepts) votes.accepted = answer.ballot;
}

void VoteAssertions::OnSave(uint64_t write) {
  for (auto& [vote, first_write] : unsaved_) first_write = std::min(first_write, write);
}

void VoteAssertions::OnSaved(uint64_t write) {
  std::erase_if(unsaved_, [&](const auto& entry) { return entry.second <= write; });
}

void VoteAssertions::OnSend(const Message& message) const {
  CHECK(!unsaved_.contains(KeyOf(message))) << "rule 1: a vote is sent before it is saved";
}

void VoteAssertions::OnPropose() {
  promised_by_.clear();
  accepted_by_.clear();
}

void VoteAssertions::OnAnswer(const Configuration& base, const NodeId& from, const Message& answer) {
  if (!base.HasVoter(from) || answer.configuration->version != base.version) return;
  if (answer.step == proto::Paxos::PROMISE) promised_by_.insert(from);
  if (answer.step == proto::Paxos::ACCEPTED) accepted_by_.insert(from);
}

void VoteAssertions::OnChosen(const Configuration& base) const {
  CHECK(2 * std::min(promised_by_.size(), accepted_by_.size()) > base.voters.size())
      << "rule 1: a configuration is chosen without a majority";
}

}  // namespace skein::bus::quorum
