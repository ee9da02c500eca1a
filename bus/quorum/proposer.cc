#include "bus/quorum/proposer.h"

#include <algorithm>
#include <utility>

#include "bus/state/invariants.h"
#include "glog/logging.h"

namespace skein::bus::quorum {
namespace {

constexpr int64_t kRepeatMs = 90;  // a little less than a tick
// The voters of a large cluster get the requests of many groups at once, and repeating them only delays the answers.
constexpr int64_t kLargeClusterRepeatMs = 500;
// After a rejection, a random pause of up to this, doubled for each further one, lets one of two proposers finish.
constexpr uint64_t kBackoffMs = 50;
constexpr uint32_t kMaxDoublings = 6;
constexpr int64_t kYieldMs = 150;
// Each of the two phases may wait for a running write and for its own. The rest is a margin.
constexpr int64_t kWritesPerDecision = 6;
constexpr int64_t kAskAgainMs = 1000;  // whether there is a proposal to complete

}  // namespace

Proposer::Proposer(ConfigurationPtr base, ConfigurationPtr wanted, Stance stance, Random* random, int64_t now_ms)
    : base_(std::move(base)),
      wanted_(std::move(wanted)),
      stance_(stance),
      random_(random),
      ballot_(Ballot::First(stance.rank, random->Next())),
      phase_began_ms_(now_ms),
      send_at_ms_(now_ms) {
  const char* const fault = wanted_ != nullptr ? WhyNotSuccessor(*base_, *wanted_) : nullptr;
  CHECK(fault == nullptr) << "rule 3: invalid proposal: " << fault;
}

void Proposer::BeginPhase(proto::Paxos::Step phase, int64_t at_ms) {
  phase_ = phase;
  answered_.clear();
  phase_began_ms_ = send_at_ms_ = at_ms;
  if (phase == proto::Paxos::ACCEPT) return;
  highest_accepted_ = {};
  value_ = nullptr;
}

Proposer::Request Proposer::Poll(int64_t now_ms, int64_t longest_pause_ms) {
  Request request;
  if (now_ms < send_at_ms_) return request;
  int64_t pause_ms = now_ms - phase_began_ms_;
  const bool may_be_ignored = stance_.suspects_primary && phase_ == proto::Paxos::PREPARE;
  if (base_->voters.size() == kMaxVoters && !may_be_ignored) pause_ms = std::max(pause_ms, kLargeClusterRepeatMs);
  send_at_ms_ = now_ms + std::max(kRepeatMs, std::min(pause_ms, longest_pause_ms));
  request.message = {phase_, base_, ballot_};
  if (phase_ == proto::Paxos::ACCEPT) request.message.value = value_;
  offered_ |= phase_ == proto::Paxos::ACCEPT;
  request.message.suspects_primary = stance_.suspects_primary;
  request.message.suspects_port = stance_.suspects_port;
  request.message.recent_winner = stance_.recent_winner;
  request.to = AwaitedSince(INT64_MAX);
  return request;
}

std::vector<NodeId> Proposer::AwaitedSince(int64_t ms) const {
  std::vector<NodeId> voters;
  for (const NodeId& voter : base_->voters) {
    if (phase_began_ms_ < ms && std::ranges::count(answered_, voter) == 0) voters.push_back(voter);
  }
  return voters;
}

int64_t Proposer::PauseAfter(const Message& rejection) {
  const uint32_t earlier = std::min(rejections_++, kMaxDoublings);
  const int64_t decision_ms = kWritesPerDecision * rejection.write_ms;
  if (rejection.ballot.rank() < stance_.rank) return (kYieldMs + decision_ms) << (earlier / 2);
  // The first rejection usually comes from an abandoned ballot.
  if (earlier == 0) return 0;
  const int64_t rival_needs_ms = rejection.ballot.rank() == stance_.rank ? 2 * decision_ms : 0;
  return static_cast<int64_t>(random_->Below(std::max<uint64_t>(kBackoffMs << earlier, rival_needs_ms)));
}

ConfigurationPtr Proposer::OnAnswer(const NodeId& from, const Message& answer, int64_t now_ms) {
  if (answer.configuration->group != base_->group || answer.configuration->version != base_->version ||
      !base_->HasVoter(from)) {
    return nullptr;
  }
  if (answer.step == proto::Paxos::REJECT) {
    if (answer.ballot <= ballot_) return nullptr;
    ballot_.round = answer.ballot.round + 1;
    CHECK(ballot_ > answer.ballot) << "rule 1: the ballot decreases";
    BeginPhase(proto::Paxos::PREPARE, now_ms + PauseAfter(answer));
    return nullptr;
  }
  const bool preparing = phase_ == proto::Paxos::PREPARE;
  if (answer.step != (preparing ? proto::Paxos::PROMISE : proto::Paxos::ACCEPTED) || answer.ballot != ballot_ ||
      std::ranges::count(answered_, from) != 0) {
    return nullptr;
  }
  answered_.push_back(from);
  if (preparing && answer.accepted > highest_accepted_) {
    highest_accepted_ = answer.accepted;
    value_ = answer.value;
  }
  if (answered_.size() < base_->majority()) return nullptr;
  if (!preparing) return value_;
  if (value_ == nullptr) value_ = wanted_;
  value_ != nullptr ? BeginPhase(proto::Paxos::ACCEPT, now_ms)
                    : BeginPhase(proto::Paxos::PREPARE, now_ms + kAskAgainMs);
  return nullptr;
}

}  // namespace skein::bus::quorum
