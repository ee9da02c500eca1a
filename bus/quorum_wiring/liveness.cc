#include "bus/quorum_wiring/liveness.h"

#include <algorithm>
#include <cstddef>

namespace skein::bus {
namespace {

constexpr int64_t kAlmostTickMs = 90;
// After a longer gap between two steps, answers may be waiting unread.
constexpr int64_t kPauseMs = 250;
// The floors of the time limits, in measured round trips.
constexpr int64_t kLateRoundTrips = 2, kSilentRoundTrips = 5;
constexpr size_t kMaxPortChecks = 64;

}  // namespace

int64_t Liveness::timeout_ms() const {
  return options_->quorum_timeout_ms == 0 ? clock_.timeout() : std::min(options_->quorum_timeout_ms, clock_.timeout());
}

int64_t Liveness::quorum_timeout_ms() const {
  return options_->quorum_timeout_ms == 0 ? kDefaultQuorumTimeoutMs : options_->quorum_timeout_ms;
}

int64_t Liveness::LagLimitMs(const Node& node) const { return quorum_timeout_ms() * 3 / 8 + node.out.round_trip_ms; }

int64_t Liveness::SilenceLimitMs(const Node& node) const {
  return std::max(timeout_ms(), kSilentRoundTrips * node.out.round_trip_ms);
}

int64_t Liveness::ConnectLimitMs(const Node& node) const {
  return std::min(clock_.timeout() / 4, SilenceLimitMs(node));
}

void Liveness::NoteStep() {
  const int64_t now = clock_.now();
  if (now - step_ms_ > kPauseMs) awake_ms_ = now;
  step_ms_ = now;
  std::erase_if(probed_ms_, [&](const auto& entry) { return now - entry.second >= kAlmostTickMs; });
  std::erase_if(ports_, [&](const auto& entry) { return now >= entry.second.expires_ms; });
}

quorum::Response Liveness::ResponseOf(const Node& node) const {
  using quorum::Response;
  if (node.self) return Response::kPrompt;
  if (node.out.refused && node.in == 0) return Response::kNone;
  const bool linked = node.out.state == OutLink::kBound;
  const int64_t asked_ms = linked ? node.out.asked_ms : node.unanswered_ms;
  const int64_t now = clock_.now();
  if (asked_ms == 0 || now - step_ms_ > kPauseMs) return Response::kPrompt;
  // While the link is being renewed, any message counts as an answer.
  const int64_t owed_ms = now - std::max({asked_ms, awake_ms_, linked ? 0 : node.direct_ms});
  const int64_t limit_ms = SilenceLimitMs(node);
  // Ticks are not exact, and the next would come too late.
  constexpr int64_t kSlackMs = 10;
  if (owed_ms >= limit_ms - kSlackMs) return Response::kNone;
  const int64_t late_ms = std::max(timeout_ms() / 4, kLateRoundTrips * node.out.round_trip_ms);
  return owed_ms >= late_ms - kSlackMs ? Response::kLate : Response::kPrompt;
}

void Liveness::Watch(const NodeId& id) { ProbeEvery(id, timeout_ms() * 3 / 8); }

void Liveness::Probe(const NodeId& id) { ProbeEvery(id, 0); }

void Liveness::ProbeEvery(const NodeId& id, int64_t interval_ms) {
  Node* const node = table_->Find(id);
  if (node == nullptr || node->self) return;
  if (node->out.state != OutLink::kBound) return links_->Probe(node);
  // Another probe lets TCP notice a lost segment sooner.
  const bool due = node->out.asked_ms == 0 ? clock_.now() - node->out.answered_ms >= interval_ms
                                           : ResponseOf(*node) == quorum::Response::kLate;
  if (due && probed_ms_.emplace(id, clock_.now()).second) links_->Probe(node);
}

void Liveness::CheckLink(const NodeId& id) {
  // An overloaded node must not spend its time on handshakes.
  constexpr int64_t kYoungLinkTimeouts = 10;
  WatchVoter(id);
  Node* const node = table_->Find(id);
  if (node != nullptr && node->out.state == OutLink::kBound && node->out.asked_ms != 0 &&
      ResponseOf(*node) == quorum::Response::kNone &&
      clock_.now() - node->out.since_ms > kYoungLinkTimeouts * timeout_ms()) {
    links_->Renew(node);
  }
}

void Liveness::CheckPort(const NodeId& id) {
  const Node* const node = table_->Find(id);
  if (node == nullptr || ports_.size() >= kMaxPortChecks) return;
  // A primary checks itself too, because the majority may need its vote.
  if (node->self ? node->record().ip.empty() : node->out.state != OutLink::kBound) return;
  const int64_t limit_ms = ConnectLimitMs(*node);
  const auto [entry, added] = ports_.emplace(id, PortCheck{port_checks_ + 1, clock_.now() + 2 * limit_ms + kPauseMs});
  if (!added) return;
  ++port_checks_;
  const Record& record = node->record();
  for (const uint16_t port : {record.port, record.tls_port}) {
    if (port == 0) continue;
    ++entry->second.attempts;
    out_->Add(CheckPortEffect{port_checks_, node->self ? record.ip : node->out.ip.str(), port, limit_ms});
  }
}

bool Liveness::CheckPortAgain(const NodeId& id) {
  if (PortIsOpen(id).has_value()) ports_.erase(id);
  CheckPort(id);
  return ports_.contains(id);
}

void Liveness::OnPortChecked(const PortCheckedEvent& event) {
  for (auto& [node, check] : ports_) {
    if (check.id == event.id && !check.open.has_value() && (--check.attempts == 0 || event.open))
      check.open = event.open;
  }
}

std::optional<bool> Liveness::PortIsOpen(const NodeId& id) const {
  const auto found = ports_.find(id);
  return found == ports_.end() ? std::nullopt : found->second.open;
}

}  // namespace skein::bus
