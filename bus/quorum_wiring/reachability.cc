#include "bus/quorum_wiring/reachability.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace skein::bus {
namespace {

constexpr size_t kMaxTesters = 4;
// A tester notices the end of its attempt only in a tick.
constexpr int64_t kTesterDelayMs = 250;
constexpr int64_t kRoundPauseMs = 500;

}  // namespace

std::vector<const Node*> Reachability::ChooseTesters(const quorum::Configuration& configuration) const {
  std::vector<const Node*> testers;
  const auto add = [&](const NodeId& id) {
    const Node* const node = table_->Find(id);
    if (node == nullptr || node->self) return;
    if (std::ranges::count(testers, node) == 0) testers.push_back(node);
  };
  add(configuration.primary);
  for (const quorum::Member& member : configuration.members) add(member.node);
  for (const NodeId& voter : configuration.voters) add(voter);
  // A node at the same address is behind the same firewall.
  const auto is_local = [&](const Node* node) { return node->record().ip == table_->self()->record().ip; };
  if (!std::ranges::all_of(testers, is_local)) std::erase_if(testers, is_local);
  return testers;
}

void Reachability::Require(const quorum::Configuration& configuration, int64_t since_ms) {
  if (round_.has_value() && clock_.now() >= round_->deadline_ms) EndRound();
  if (!round_.has_value() && !WasOpenSince(since_ms) && clock_.now() >= next_round_ms_) BeginRound(configuration);
}

void Reachability::BeginRound(const quorum::Configuration& configuration) {
  const int64_t now = clock_.now();
  std::vector<const Node*> testers = ChooseTesters(configuration);
  // Having nobody to ask must not count against this node.
  if (testers.empty()) return OnContact(now);
  std::erase_if(testers, [&](const Node* node) {
    return node->link() == 0 || liveness_->ResponseOf(*node) == quorum::Response::kNone;
  });
  const bool only_primary =
      std::exchange(primary_connects_, false) && !testers.empty() && testers[0]->id() == configuration.primary;
  testers.resize(std::min(testers.size(), only_primary ? 1 : kMaxTesters));

  Round round{.began_ms = now, .deadline_ms = now, .only_primary = only_primary, .primary = configuration.primary};
  auto message = std::make_shared<proto::BusMessage>();
  message->mutable_copy_query()->set_port_round(++rounds_);
  for (const Node* const tester : testers) {
    const int64_t needs_ms = liveness_->ConnectLimitMs(*tester) + tester->out.round_trip_ms + kTesterDelayMs;
    round.deadline_ms = std::max(round.deadline_ms, now + needs_ms);
    round.awaited.push_back(tester->id());
    out_->SendTo(*tester, message);
  }
  round_ = std::move(round);
}

void Reachability::OnAnswer(const NodeId& from, uint64_t round, bool open) {
  if (!round_.has_value() || round != rounds_ || std::erase(round_->awaited, from) == 0) return;
  ++(open ? round_->open : round_->closed);
  primary_connects_ |= open && from == round_->primary;
  if (round_->awaited.empty()) EndRound();
}

void Reachability::EndRound() {
  if (!round_.has_value()) return;
  const Round round = *std::move(round_);
  round_.reset();
  if (round.open != 0 && round.open >= round.closed) return OnContact(round.began_ms);
  // One lost packet is enough to fail a single attempt.
  if (round.only_primary) return;
  next_round_ms_ = clock_.now() + kRoundPauseMs;
  if (round.closed != 0) closed_ = round.open == 0 && !WasOpenSince(round.began_ms);
}

void Reachability::OnContact(int64_t at_ms) {
  if (at_ms <= open_ms_) return;
  open_ms_ = at_ms;
  closed_ = false;
}

void Reachability::Forget() {
  round_.reset();
  closed_ = false;
}

void Reachability::OnQuery(const Node& from, uint64_t round) {
  if (liveness_->CheckPortAgain(from.id())) queries_[from.id()] = round;
}

void Reachability::SendAnswers() {
  std::erase_if(queries_, [&](const auto& query) {
    const Node* const to = table_->Find(query.first);
    const std::optional<bool> open = liveness_->PortIsOpen(query.first);
    if (to == nullptr || !open.has_value()) return to == nullptr;
    auto message = std::make_shared<proto::BusMessage>();
    message->mutable_copy_state()->set_port_round(query.second);
    message->mutable_copy_state()->set_port_open(*open);
    out_->SendTo(*to, std::move(message));
    return true;
  });
}

}  // namespace skein::bus
