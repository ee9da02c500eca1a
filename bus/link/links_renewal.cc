// Moves a link to a connection with the current certificates, without losing or reordering a message. The handler does
// not notice, because the successor takes over the link's name. PROTOCOL.md describes the exchange.
#include "bus/link/links.h"
#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

// An attempt also fails if either side loads certificates once more during its handshake.
constexpr int kSuccessorAttempts = 3;
constexpr int64_t kRenewalRecheckMs = 1000;

MessagePtr RenewalMessage(proto::LinkRenewal::Step step, LinkId token = 0) {
  auto message = std::make_shared<proto::BusMessage>();
  message->mutable_link_renewal()->set_step(step);
  message->mutable_link_renewal()->set_token(token);
  return message;
}

}  // namespace

void Links::Renew(Link* link) {
  if (options_.tls == nullptr || link->tls == nullptr || !IsTrusted(*link)) {
    return End(link, link->tls != options_.tls ? CloseReason::kTlsRenewed : CloseReason::kSecretWithdrawn);
  }
  // The secret may be withdrawn meanwhile, or this may be a successor that is already outdated itself.
  renewals_.erase({link->renew_ms, link->id});
  link->renew_ms = MonotonicMs() + kRenewalRecheckMs;
  renewals_.emplace(link->renew_ms, link->id);
  if (link->renewal != nullptr) return;
  BeginRenewal(link);
  SendOn(link, RenewalMessage(link->outbound ? proto::LinkRenewal::REQUEST : proto::LinkRenewal::OFFER, link->id));
}

// The deadline ends the link of a peer that is no longer trusted and does not cooperate.
void Links::BeginRenewal(Link* link) {
  link->renewal = std::make_unique<Renewal>();
  SetDeadline(link, options_.renew_within_ms + std::max(options_.tls_timeout_ms, options_.connect_timeout_ms));
}

void Links::DialSuccessor(Link* old) {
  if (++old->renewal->attempts > kSuccessorAttempts) return End(old, CloseReason::kTlsRenewed);
  Link* const next = AddOutbound(std::exchange(next_inbound_, next_inbound_ + 2), old->remote);
  next->name = 0;
  next->link_class = old->link_class;
  next->renewal = std::make_unique<Renewal>();
  next->renewal->stage = Renewal::Stage::kSuccessor;
  next->renewal->other = old->id;
  old->renewal->other = next->id;
  turns_.AddOutbound(next->id, DialPriority::kBackground, MonotonicMs());
}

void Links::OnSuccessorUp(Link* next) {
  Link* const old = Find(next->renewal->other);
  if (old->peer_id != next->peer_id) return End(old, CloseReason::kTlsRenewed);
  old->renewal->stage = Renewal::Stage::kPaired;
  SendOn(next, RenewalMessage(proto::LinkRenewal::ADOPT, old->renewal->token));
}

void Links::HandleRenewal(Link* link, const proto::LinkRenewal& message) {
  using Stage = Renewal::Stage;
  const auto is = [](const Link* l, Stage stage) {
    return l != nullptr && l->renewal != nullptr && l->renewal->stage == stage;
  };
  if (link->tls == nullptr) return End(link, CloseReason::kUnexpectedFrame);
  switch (message.step()) {
    case proto::LinkRenewal::REQUEST:
      if (link->outbound) break;
      if (link->renewal != nullptr) return;  // It has crossed the offer.
      BeginRenewal(link);
      return SendOn(link, RenewalMessage(proto::LinkRenewal::OFFER, link->id));
    case proto::LinkRenewal::OFFER:
      if (!link->outbound) break;
      if (link->renewal == nullptr) BeginRenewal(link);
      if (!is(link, Stage::kWanted) || link->renewal->other != 0) break;
      link->renewal->token = message.token();
      return DialSuccessor(link);
    case proto::LinkRenewal::ADOPT: {
      if (link->outbound || link->used) break;
      Link* const old = Find(message.token());
      if (!is(old, Stage::kWanted) || link->renewal != nullptr || old->outbound || old->peer_id != link->peer_id ||
          old->link_class != link->link_class) {
        return End(link, CloseReason::kTlsRenewed);
      }
      link->name = 0;
      link->renewal = std::make_unique<Renewal>();
      link->renewal->stage = Stage::kSuccessor;
      link->renewal->other = old->id;
      old->renewal->other = link->id;
      old->renewal->stage = Stage::kHolding;
      return SendOn(old, RenewalMessage(proto::LinkRenewal::LAST));
    }
    case proto::LinkRenewal::LAST:
      if (!is(link, link->outbound ? Stage::kPaired : Stage::kHolding)) break;
      if (!link->outbound) return SwitchToSuccessor(link);
      link->renewal->stage = Stage::kHolding;
      return SendOn(link, RenewalMessage(proto::LinkRenewal::LAST));
    case proto::LinkRenewal::RESUME:
      if (!link->outbound || !is(link, Stage::kSuccessor) || !is(Find(link->renewal->other), Stage::kHolding)) break;
      return SwitchToSuccessor(Find(link->renewal->other));
    default:
      break;
  }
  End(link, CloseReason::kUnexpectedFrame);
}

void Links::SwitchToSuccessor(Link* old) {
  Link* const next = Find(std::exchange(old->renewal->other, 0));
  const SendQueue held = std::exchange(old->renewal->held, {});
  const LinkId name = next->name = std::exchange(old->name, 0);
  renamed_[name] = next->id;
  next->used = true;
  next->renewal.reset();
  old->renewal->stage = Renewal::Stage::kRetired;
  // Only the dialler closes the old connection, because the acceptor's close could overtake its RESUME.
  if (old->outbound) {
    End(old, CloseReason::kTlsRenewed);
  } else {
    SendOn(next, RenewalMessage(proto::LinkRenewal::RESUME));
  }
  for (const Outgoing& out : held) Send(name, out.message);
}

void Links::OnPartnerEnded(Link* link) {
  link->renewal->other = 0;
  if (stopping_) return End(link, CloseReason::kStopping);
  link->renewal->stage == Renewal::Stage::kWanted ? DialSuccessor(link) : End(link, CloseReason::kTlsRenewed);
}

}  // namespace skein::bus
