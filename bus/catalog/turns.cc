#include "bus/catalog/turns.h"

#include <algorithm>

namespace skein::bus::catalog {
namespace {

// Messages are counted instead of time, so that a node does not blame the coordinator for a pause of its own.
constexpr int kMaxUnansweredAsks = 3;
constexpr int64_t kAvoidCoordinatorMs = 10'000;
constexpr int64_t kRememberSlowMs = 60'000, kSlowSaveMs = 1000;

proto::CatalogTurn TurnMessage(proto::CatalogTurn::Kind kind, uint64_t ticket) {
  proto::CatalogTurn message;
  message.set_kind(kind);
  message.set_ticket(ticket);
  return message;
}

}  // namespace

Turns::Turns(const Acceptor* acceptor, Peers* peers, Host* host, Random* random)
    : acceptor_(acceptor),
      peers_(peers),
      host_(host),
      random_(random),
      queue_([this](const std::string& to, const proto::CatalogTurn& answer) { Send(to, answer); }, random) {}

int64_t Turns::SaveMs() const {
  return std::max(acceptor_->save_ms(), host_->NowMs() < slow_until_ms_ ? kSlowSaveMs : 0);
}

void Turns::Ask() {
  ticket_ = random_->Next() | 1;
  ChooseCoordinator();
  RenewTicket();
  queue_.Advance(host_->NowMs(), SaveMs());
}

void Turns::Release(uint64_t turn, Ballot chosen) {
  if (!has_ticket()) return;
  proto::CatalogTurn release = TurnMessage(proto::CatalogTurn::RELEASE, std::exchange(ticket_, 0));
  if (turn != 0) {
    release.set_turn(turn);
    chosen.Write(release.mutable_chosen());
  }
  turn_ = 0;
  chosen_ = {};
  Send(coordinator_, release);
  queue_.Advance(host_->NowMs(), SaveMs());
}

void Turns::Receive(const std::string& from, const proto::CatalogTurn& message) {
  if (message.ticket() == 0) return;
  if (message.kind() == proto::CatalogTurn::ASK) queue_.OnAsk(from, message.ticket(), host_->NowMs());
  if (message.kind() == proto::CatalogTurn::RELEASE) queue_.OnRelease(from, message);
  if (message.kind() == proto::CatalogTurn::ANSWER) OnAnswer(from, message);
}

void Turns::OnAnswer(const std::string& from, const proto::CatalogTurn& answer) {
  if (avoided_until_ms_.erase(from) != 0) {
    slow_until_ms_ = host_->NowMs() + kRememberSlowMs;
    // Other members may have stayed with it, and the turns of two coordinators would collide.
    if (has_ticket() && from < coordinator_) return ChangeCoordinator();
  }
  if (from != coordinator_ || answer.ticket() != ticket_) {
    // The node's own queue never gets here, because a release reaches it at once.
    if (answer.turn() != 0) Send(from, TurnMessage(proto::CatalogTurn::RELEASE, answer.ticket()));
    return;
  }
  unanswered_ = 0;
  turn_ = answer.turn();
  if (answer.has_chosen()) chosen_ = Ballot::Of(answer.chosen());
}

void Turns::Advance() {
  const int64_t now = host_->NowMs();
  if (has_ticket() && now - asked_ms_ >= (unanswered_ == 0 ? kRenewTicketMs : kResendMs + SaveMs())) {
    if (unanswered_ >= kMaxUnansweredAsks) {
      avoided_until_ms_[coordinator_] = now + kAvoidCoordinatorMs;
      ChangeCoordinator();
    } else {
      RenewTicket();
    }
  }
  queue_.Advance(now, SaveMs());
}

void Turns::ChooseCoordinator() {
  std::erase_if(avoided_until_ms_, [this](const auto& entry) { return entry.second <= host_->NowMs(); });
  unanswered_ = 0;
  turn_ = 0;
  coordinator_ = peers_->own_id();
  for (const auto& [id, peer] : peers_->all()) {
    if (id > coordinator_) return;
    if (peer.reachable && !peer.off() && !avoided_until_ms_.contains(id)) coordinator_ = id;
  }
}

void Turns::ChangeCoordinator() {
  Send(coordinator_, TurnMessage(proto::CatalogTurn::RELEASE, ticket_));
  ChooseCoordinator();
  RenewTicket();
}

void Turns::RenewTicket() {
  ++unanswered_;
  asked_ms_ = host_->NowMs();
  Send(coordinator_, TurnMessage(proto::CatalogTurn::ASK, ticket_));
}

void Turns::Send(const std::string& to, const proto::CatalogTurn& turn) {
  if (to == peers_->own_id()) return Receive(to, turn);
  proto::CatalogMessage message;
  *message.mutable_turn() = turn;
  peers_->Send(to, std::move(message));
}

}  // namespace skein::bus::catalog
