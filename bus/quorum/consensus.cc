#include "bus/quorum/consensus.h"

#include <algorithm>

#include "bus/state/invariants.h"
#include "glog/logging.h"

namespace skein::bus::quorum {
namespace {

// While the disk fails, the oldest are dropped. Proposers repeat their requests.
constexpr size_t kMaxUnsaved = 4096;
constexpr int64_t kShareCommittedMs = 250;
constexpr int64_t kSaveCommittedMs = 10'000;
// The duration of a write is remembered for a node timeout and the time of this many.
constexpr int64_t kRecentWrites = 16;

}  // namespace

void Consensus::SetSelf(const NodeId& self) {
  const NodeId before = std::exchange(self_, self);
  if (before.empty() || before == self) return;
  acceptor_ = Acceptor();
  assertions_ = VoteAssertions();
  accusations_ = Accusations(cluster_);
  proposer_.reset();
  outbox_.clear();
  unsaved_.clear();
  saving_.clear();
  saved_ = 0;
}

bool Consensus::Load(const proto::NodeState& state) {
  assertions_.OnLoad(state);
  return acceptor_.Load(state);
}

void Consensus::OnRestored() {
  const uint64_t token = random_->Next() | 1;
  assertions_.OnRestored(token);
  acceptor_.OnRestored(token);
}

void Consensus::Learn(const ConfigurationPtr& configuration) {
  assertions_.OnLearn(*configuration);
  acceptor_.Learn(configuration);
}

void Consensus::LearnCommitted(const Configuration& configuration, uint64_t offset) {
  if (!acceptor_.LearnCommitted(configuration, offset)) return;
  save_committed_ms_ = std::min(save_committed_ms_, cluster_->now_ms() + kSaveCommittedMs);
}

void Consensus::ShareCommitted(const ConfigurationPtr& configuration, uint64_t offset) {
  LearnCommitted(*configuration, offset);
  if (offset == shared_ || cluster_->now_ms() < shared_ms_ + kShareCommittedMs) return;
  shared_ = offset;
  shared_ms_ = cluster_->now_ms();
  for (const NodeId& voter : configuration->voters) {
    outbox_.push_back({voter, {proto::Paxos::DECIDED, configuration}});
  }
}

void Consensus::Propose(ConfigurationPtr base, ConfigurationPtr wanted, Stance stance) {
  if (base->version.number == kMaxNumber) return Withdraw();
  assertions_.OnPropose();
  disk_test_ = stance.tests_disk ? acceptor_.Touch() : 0;
  requested_ = false;
  tokens_ = cluster_->TokensOf(base->voters);
  proposer_.emplace(std::move(base), std::move(wanted), stance, random_, cluster_->now_ms());
}

const Proposer* Consensus::proposer() const {
  if (!proposer_.has_value()) return nullptr;
  const ConfigurationPtr newest = acceptor_.Newest(proposer_->base().group);
  return newest != nullptr && newest->version == proposer_->base().version ? &*proposer_ : nullptr;
}

void Consensus::OnMessage(const NodeId& from, const Message& message) {
  Learn(message.configuration);
  LearnCommitted(*message.configuration, message.committed);
  if (message.write_ms >= IfRecent(peer_write_) &&
      std::ranges::count(message.configuration->members, self_, &Member::node) != 0) {
    peer_write_ = {message.write_ms, cluster_->now_ms()};
  }
  if (message.step == proto::Paxos::PREPARE || message.step == proto::Paxos::ACCEPT) {
    if (!accusations_.Hold(from, message, acceptor_)) Vote(from, message);
    return;
  }
  if (!proposer_.has_value() || proposer() == nullptr) return;
  assertions_.OnAnswer(proposer_->base(), from, message);
  if (const ConfigurationPtr chosen = proposer_->OnAnswer(from, message, cluster_->now_ms())) {
    assertions_.OnChosen(proposer_->base());
    assertions_.OnLearn(*chosen);
    const bool newest = acceptor_.Learn(chosen);
    CHECK(newest) << "rule 1: the configuration number does not rise";
    Announce(*message.configuration, chosen);
  }
}

int64_t Consensus::IfRecent(const Duration& duration) const {
  return cluster_->now_ms() - duration.measured_ms <= cluster_->timeout_ms() + kRecentWrites * duration.ms ? duration.ms
                                                                                                           : 0;
}

int64_t Consensus::SlowestWriteMs() const { return std::max(IfRecent(own_write_), IfRecent(peer_write_)); }

void Consensus::Vote(const NodeId& from, const Message& request) {
  std::optional<Acceptor::Answer> answer = acceptor_.Vote(request, self_);
  if (!answer.has_value()) return;
  assertions_.OnVote(answer->message, self_);
  if (!answer->after_save || acceptor_.changes() <= saved_) return outbox_.push_back({from, answer->message});
  if (unsaved_.size() >= kMaxUnsaved) unsaved_.pop_front();
  unsaved_.push_back({acceptor_.changes(), {from, answer->message}});
}

void Consensus::Announce(const Configuration& before, const ConfigurationPtr& chosen) {
  std::vector<NodeId> nodes = before.voters;
  for (const Member& member : before.members) nodes.push_back(member.node);
  for (const Member& member : chosen->members) nodes.push_back(member.node);
  // The other side of a key-by-key migration waits for each decision.
  for (const Transfer& transfer : chosen->transfers) {
    const ConfigurationPtr peer = transfer.by_key ? acceptor_.Newest(transfer.peer_group) : nullptr;
    if (peer != nullptr) nodes.push_back(peer->primary);
  }
  std::ranges::sort(nodes);
  nodes.erase(std::unique(nodes.begin(), nodes.end()), nodes.end());
  for (const NodeId& node : nodes) outbox_.push_back({node, {proto::Paxos::DECIDED, chosen}});
}

std::vector<Consensus::Outgoing> Consensus::Poll() {
  std::vector<Outgoing> for_others;
  if (proposer_.has_value()) {
    // A voter with a new token has forgotten its answers.
    const std::vector<uint64_t> before = std::exchange(tokens_, cluster_->TokensOf(proposer_->base().voters));
    if (before != tokens_) proposer_->BeginNextRound(cluster_->now_ms());
  }
  for (const Accusations::Request& held : accusations_.TakeUpheld(acceptor_)) Vote(held.from, held.message);
  // A message to this node leads to at most one answer and one further phase, which then waits for the disk.
  while (true) {
    if (proposer() == nullptr) proposer_.reset();
    if (proposer_.has_value() && (!std::exchange(requested_, true) || saved_ >= disk_test_)) {
      const Proposer::Request request = proposer_->Poll(cluster_->now_ms(), cluster_->timeout_ms() / 8);
      for (const NodeId& to : request.to) outbox_.push_back({to, request.message});
    }
    if (outbox_.empty()) return for_others;
    for (Outgoing& outgoing : std::exchange(outbox_, {})) {
      const Configuration& about = *outgoing.message.configuration;
      const ConfigurationPtr newest = acceptor_.Newest(about.group);
      if (newest != nullptr && newest->version == about.version) {
        outgoing.message.committed = acceptor_.Committed(about.group);
      }
      outgoing.message.write_ms = IfRecent(own_write_);
      assertions_.OnSend(outgoing.message);
      outgoing.to == self_ ? OnMessage(self_, outgoing.message) : for_others.push_back(std::move(outgoing));
    }
  }
}

void Consensus::BeginWrite(uint64_t write) {
  assertions_.OnSave(write);
  save_committed_ms_ = INT64_MAX;
  if (!needs_save()) return;
  CHECK(saving_.empty() || saving_.back().id <= write) << "rule 1: a vote could be sent before it is saved";
  if (saving_.size() >= kMaxUnsaved) saving_.pop_front();
  saving_.push_back({write, acceptor_.changes(), cluster_->now_ms()});
}

void Consensus::OnSaved(uint64_t write) {
  assertions_.OnSaved(write);
  for (; !saving_.empty() && saving_.front().id <= write; saving_.pop_front()) {
    saved_ = saving_.front().changes;
    own_write_ = {cluster_->now_ms() - saving_.front().began_ms, cluster_->now_ms()};
  }
  for (; !unsaved_.empty() && unsaved_.front().changes <= saved_; unsaved_.pop_front()) {
    outbox_.push_back(std::move(unsaved_.front().answer));
  }
}

}  // namespace skein::bus::quorum
