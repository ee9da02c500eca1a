#include "bus/link/handshake_turns.h"

#include <algorithm>

namespace skein::bus {
namespace {

// A handshake has two expensive steps. Twice their time keeps the rate of lapses below what the CPU can finish.
constexpr int64_t kStepsPerTurn = 4;
constexpr int64_t kShortestTurnMs = 4, kLongestStepMs = 1000;
constexpr double kStepDecay = 0.875;
// Dials of one priority are shuffled, but none overtakes another that is older by this much.
constexpr uint32_t kShuffleMs = 10'000;

}  // namespace

void HandshakeTurns::SetWorkers(size_t workers) { turns_ = kTurnsPerWorker * std::max<size_t>(workers, 1); }

void HandshakeTurns::AddOutbound(Id id, DialPriority priority, int64_t now_ms) {
  if (waiting() == 0) backlog_since_ms_ = now_ms;
  const int64_t offset_ms = priority <= DialPriority::kUrgent ? 0 : static_cast<int64_t>(random_() % kShuffleMs);
  outbound_queue_.insert(places_[id] = {priority, now_ms + offset_ms, id});
}

void HandshakeTurns::AddInbound(Id id, int64_t now_ms) {
  if (waiting() == 0) backlog_since_ms_ = now_ms;
  inbound_queue_.insert(id);
}

bool HandshakeTurns::MayDial() const {
  if (outbound_queue_.empty()) return false;
  const auto priority = std::get<DialPriority>(*outbound_queue_.begin());
  const size_t reserves = priority == DialPriority::kShard ? 2 : priority == DialPriority::kUrgent ? 1 : 0;
  return outbound_turns_.size() < turns_ + reserves * kReservedTurns;
}

int64_t HandshakeTurns::TurnMs(int64_t now_ms) const {
  auto step_ms = static_cast<int64_t>(slow_step_ms_);
  for (const auto& [id, since_ms] : steps_) step_ms = std::max(step_ms, now_ms - since_ms);
  return std::max(kShortestTurnMs, kStepsPerTurn * std::min(step_ms, kLongestStepMs));
}

std::vector<HandshakeTurns::Id> HandshakeTurns::Grant(int64_t now_ms) {
  const int64_t lapsed_ms = now_ms - TurnMs(now_ms);
  size_t lapses = std::erase_if(outbound_turns_, [&](const auto& turn) { return turn.second <= lapsed_ms; });
  // While peers give this node no work, turns become shorter, so that it soon gets past a lost zone.
  for (; lapses > 0; --lapses) slow_step_ms_ *= kStepDecay;

  std::vector<Id> granted;
  while (MayDial()) {
    const Id id = std::get<Id>(*outbound_queue_.begin());
    Remove(id);
    outbound_turns_[id] = now_ms;
    granted.push_back(id);
  }
  while (MayAccept()) {
    granted.push_back(*inbound_queue_.begin());
    inbound_turns_.insert(inbound_queue_.extract(inbound_queue_.begin()));
  }
  return granted;
}

std::optional<int64_t> HandshakeTurns::NextGrantMs(int64_t now_ms) const {
  if (MayAccept() || MayDial()) return now_ms;
  if (outbound_queue_.empty()) return std::nullopt;
  int64_t oldest_ms = now_ms;
  for (const auto& [id, since_ms] : outbound_turns_) oldest_ms = std::min(oldest_ms, since_ms);
  return std::max(now_ms, oldest_ms + TurnMs(now_ms));
}

void HandshakeTurns::OnStepDone(Id id, int64_t now_ms) {
  inbound_turns_.erase(id);
  if (const auto step = steps_.extract(id)) {
    const int64_t took_ms = std::min(now_ms - step.mapped(), kLongestStepMs);
    slow_step_ms_ = std::max(slow_step_ms_ * kStepDecay, static_cast<double>(took_ms));
  }
}

void HandshakeTurns::Remove(Id id) {
  if (const auto place = places_.extract(id)) outbound_queue_.erase(place.mapped());
  inbound_queue_.erase(id);
  inbound_turns_.erase(id);
  outbound_turns_.erase(id);
  steps_.erase(id);
}

}  // namespace skein::bus
