#include "bus/catalog/turn_queue.h"

#include <algorithm>

namespace skein::bus::catalog {
namespace {
// A waiter that has been silent for this long gets no turn, but it keeps its place for some more time.
constexpr int64_t kSilentWaiterMs = 3 * kRenewTicketMs;
constexpr int64_t kForgetWaiterMs = 10'000;
}  // namespace

void TurnQueue::OnAsk(const std::string& from, uint64_t ticket, int64_t now_ms) {
  Waiter& waiter = waiters_[from];
  if (waiter.ticket != ticket) {
    waiter = {.ticket = ticket, .arrived = ++events_};
    if (holder_ == from) holder_.clear();
  }
  waiter.heard_ms = now_ms;
  send_(from, AnswerFor(from, waiter));
}

void TurnQueue::OnRelease(const std::string& from, const proto::CatalogTurn& release) {
  const auto found = waiters_.find(from);
  if (found == waiters_.end() || found->second.ticket != release.ticket()) return;
  const Waiter proposer = found->second;
  waiters_.erase(found);
  if (holder_ == from) holder_.clear();
  if (!release.has_chosen() || release.turn() != proposer.turn) return;
  for (const auto& [id, waiter] : waiters_) {
    // The version may already have been outdated when a later ticket was drawn.
    if (waiter.arrived > proposer.granted) continue;
    proto::CatalogTurn answer = AnswerFor(id, waiter);
    *answer.mutable_chosen() = release.chosen();
    send_(id, answer);
  }
}

void TurnQueue::Advance(int64_t now_ms, int64_t save_ms) {
  if (holder_.empty() || now_ms - granted_ms_ >= kLongestTurnMs + kSavesPerRound * save_ms ||
      now_ms - waiters_.at(holder_).heard_ms >= kSilentWaiterMs + 2 * save_ms) {
    GrantNext(now_ms);
  }
  if (holder_.empty() || now_ms < resend_ms_) return;
  resend_ms_ = now_ms + kResendMs;
  send_(holder_, AnswerFor(holder_, waiters_.at(holder_)));
}

void TurnQueue::GrantNext(int64_t now_ms) {
  holder_.clear();
  std::erase_if(waiters_, [&](const auto& entry) { return now_ms - entry.second.heard_ms >= kForgetWaiterMs; });
  const auto place = [](const Waiter& waiter) { return std::max(waiter.arrived, waiter.granted); };
  Waiter* next = nullptr;
  for (auto& [id, waiter] : waiters_) {
    if (now_ms - waiter.heard_ms >= kSilentWaiterMs || (next != nullptr && place(*next) < place(waiter))) continue;
    next = &waiter;
    holder_ = id;
  }
  if (next == nullptr) return;
  next->turn = random_->Next() | 1;
  next->granted = ++events_;
  granted_ms_ = resend_ms_ = now_ms;
}

proto::CatalogTurn TurnQueue::AnswerFor(const std::string& id, const Waiter& waiter) const {
  proto::CatalogTurn answer;
  answer.set_kind(proto::CatalogTurn::ANSWER);
  answer.set_ticket(waiter.ticket);
  if (id == holder_) answer.set_turn(waiter.turn);
  return answer;
}

}  // namespace skein::bus::catalog
