#include "node/forward/forwarder.h"

#include <algorithm>
#include <utility>

#include "node/forward/inbound_link.h"
#include "node/forward/peers.h"
#include "node/forward/proxy_client.h"
#include "node/util/clock.h"

namespace skein::node {

Forwarder::Forwarder(const ForwardContext& context)
    : context_(context),
      agenda_(context.loop, context.connections, context.broker),
      peers_(std::make_unique<Peers>(&context_)) {
  context_.abandoned = &abandoned_;
  context_.agenda = &agenda_;
  context_.inquiries = &inquiries_;
  context_.peers = peers_.get();
  NoteAlive();  // A stall may begin before the first tick.
}

Forwarder::~Forwarder() = default;

template <typename Fn>
void Forwarder::ForEachClient(Fn fn) {
  for (ClientSession* s : context_.connections->sessions()) {
    if (s->st.proxied && s->relay != nullptr) fn(static_cast<ProxyClient&>(*s->relay));
  }
}

std::vector<InboundLink*> Forwarder::Accepted() {
  std::vector<InboundLink*> links;
  std::erase_if(accepted_, [&](uint64_t id) {
    ClientSession* const s = context_.connections->Find(id);
    if (s != nullptr) links.push_back(static_cast<InboundLink*>(s->relay.get()));
    return s == nullptr;
  });
  return links;
}

// ---- Sessions

std::optional<Outcome> Forwarder::Forward(ClientSession& s, const Prepared& p, Args argv, std::string_view input) {
  context_.loop->FreshenClock();  // The stall may have begun within this turn.
  if (context_.LeftDuringStall(s)) [[unlikely]] {
    s.Close(/*after_replies=*/false);
    return Outcome::kDone;
  }
  if (s.relay == nullptr) [[unlikely]]
    s.relay = std::make_unique<ProxyClient>(&context_, &s);
  if (peers_->epoch() == 0) [[unlikely]]
    OnTopology();
  return static_cast<ProxyClient&>(*s.relay).Forward(p, argv, input);
}

bool Forwarder::AcceptLink(ClientSession& s, Args argv) {
  if (s.st.forwarded && argv.size() == 2 && argv[0] == kSubscriptionsCommand && argv[1] == "AUDIENCE") {
    feed_.Add(s);
    return true;
  }
  if (s.st.forwarded) return AnswerAboutSubscriptions(*context_.broker, s, argv);
  if (argv[0] != kLinkCommand || !Sharded(context_.loop->config())) return false;
  if (s.st.proxied || s.relay != nullptr || s.transaction != nullptr || s.st.receives_pushes()) return false;
  InboundLink::Accept(&context_, s, argv);
  if (s.is_link()) accepted_.push_back(s.st.id);
  return true;
}

void Forwarder::OnArrive(ClientSession& s) {
  if (s.is_link()) {
    static_cast<InboundLink&>(*s.relay).OnArrive(&context_);
    return accepted_.push_back(s.st.id);
  }
  auto client = std::make_unique<ProxyClient>(&context_, &s);
  client->queue().Inherit(static_cast<ProxyClient&>(*s.relay).queue());
  s.relay = std::move(client);
}

void Forwarder::AwaitOwners(uint64_t client_id, const Loop::ReplyHold& hold) {
  ClientSession* const s = context_.connections->Find(client_id);
  if (s != nullptr && s->st.proxied && s->relay != nullptr)
    static_cast<ProxyClient&>(*s->relay).queue().AwaitOwners(&receipts_, hold);
}

const PeerCalls& Forwarder::peer_calls() {
  if (!std::exchange(has_called_peers_, true)) OnTopology();
  return peer_calls_;
}

int64_t Forwarder::CountRemoteReceivers(std::string_view channel) { return audience_.Count(channel); }

bool Forwarder::AwaitsRemoteReceivers() {
  if (!std::exchange(has_called_peers_, true)) OnTopology();
  return audience_.IsIncomplete();
}

// ---- The loop's turn

void Forwarder::Transmit() {
  if (feed_.has_work()) {
    feed_.Send();
    context_.connections->FlushPending();
  }
  if (abandoned_.has_work()) abandoned_.Advance();
  agenda_.Run();
  context_.connections->FlushPending();
}

void Forwarder::TransmitAndResume() {
  // A command on this node's own keys takes two passes.
  constexpr int kPasses = 3;
  for (int pass = 0; pass < kPasses && has_work(); ++pass) {
    Transmit();
    context_.connections->ResumeSessions();
  }
}

void Forwarder::OnTopology() {
  if (!is_entry() || context_.node->starting() || !peers_->Refresh()) return;
  if (peers_->TakeDeparture()) {
    // The clients reconnect, and their load balancer chooses a node that is still a member.
    for (ClientSession* s : context_.connections->sessions()) {
      if (s->st.proxied) s->Close(/*after_replies=*/true);
    }
  }
  agenda_.WakeSleepers();
  ForEachClient([](ProxyClient& client) { client.ReviewRemoteSubscribers(); });
}

void Forwarder::NoteAlive() { context_.stalls.NoteAlive(ReadMonoMs(), context_.tick_ms()); }

void Forwarder::Tick() {
  constexpr int64_t kSweepMs = 10'000;
  const int64_t now = context_.loop->now_mono_ms();
  const int64_t elapsed_ms = now - std::exchange(ticked_ms_, now);
  for (InboundLink* const link : Accepted()) link->Tick(elapsed_ms);
  receipts_.Tick(now);
  const bool recovers = context_.loop->index() == 0 && !context_.node->starting() && recovery_.has_work();
  has_called_peers_ |= recovers && Sharded(context_.loop->config());
  if (!is_entry()) return;
  NoteAlive();
  if (context_.stalls.IsOpen(now)) CloseDepartedClients();
  ForEachClient([](ProxyClient& client) { client.queue().CancelAbandonedWrites(); });
  OnTopology();
  peers_->Tick(elapsed_ms);
  inquiries_.Tick();
  audience_.Review();
  abandoned_.Advance();
  if (recovers && peers_->epoch() != 0 && !context_.loop->draining()) recovery_.Tick();
  if (context_.broker->trackers().count() != 0) ForEachClient([](ProxyClient& client) { client.ReviewTracking(); });
  if (const uint64_t version = context_.loop->config_version(); std::exchange(config_version_, version) != version)
    ForEachClient([](ProxyClient& client) { client.ReviewPatterns(); });
  if (now - swept_ms_ < kSweepMs) return;
  swept_ms_ = now;
  peers_->ForgetScripts();
  ForEachClient([](ProxyClient& client) { client.queue().CloseIdleChannels(); });
}

// Closing their channels also cancels the commands that wait on an owner for the link lease.
void Forwarder::CloseDepartedClients() {
  for (ClientSession* s : std::vector<ClientSession*>(context_.connections->sessions())) {
    if (s->st.proxied && s->awaits_forwarded() && context_.LeftDuringStall(*s)) context_.connections->Close(*s);
  }
}

void Forwarder::Drain() {
  audience_.Stop();
  feed_.CloseAll();
  recovery_.Stop();
  for (InboundLink* const link : Accepted()) {
    if (!link->has_channels()) link->SayGoodbye();
  }
  if (std::ranges::none_of(context_.connections->sessions(), [](const ClientSession* s) { return s->st.proxied; }))
    peers_->Stop();
}

void Forwarder::Stop() {
  abandoned_.Stop();
  audience_.Stop();
  recovery_.Stop();
  peers_->Stop();
  receipts_.Stop();
}

}  // namespace skein::node
