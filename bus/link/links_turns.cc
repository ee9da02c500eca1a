// Applies HandshakeTurns to connections.
#include <uv.h>

#include <algorithm>

#include "bus/link/links.h"
#include "bus/link/links_internal.h"

namespace skein::bus {
namespace {

// With this many inbound handshakes waiting, further connections stay in the listen queue.
constexpr size_t kMaxWaitingInbound = 64;
// With more handshakes than this waiting, bus-io-threads auto starts a worker.
constexpr size_t kWaitingWithoutWorker = 4;

}  // namespace

void Links::SetDeadline(Link* link, int64_t after_ms) {
  deadlines_.erase({link->deadline_ms, link->id});
  link->deadline_ms = MonotonicMs() + after_ms;
  deadlines_.emplace(link->deadline_ms, link->id);
}

void Links::AwaitInboundTurn(Link* link) {
  Unwatch(link);
  deadlines_.erase({link->deadline_ms, link->id});
  turns_.AddInbound(link->id, MonotonicMs());
}

void Links::BeginTls(Link* link) {
  link->state = Link::State::kTls;
  const int64_t plain_ms = link->outbound ? options_.connect_timeout_ms : options_.hello_timeout_ms;
  SetDeadline(link, std::max(plain_ms, options_.tls_timeout_ms));
  Watch(link);
  Start(link, LinkJob::Kind::kHandshake);
}

void Links::GrantTurns() {
  if (stopping_ || turns_.waiting() == 0) return;
  if (demand_ && pool_.workers() == 0 && turns_.waiting() > kWaitingWithoutWorker) {
    pool_.Resize(demand_->LongTurn(MonotonicMs()));
  }
  turns_.SetWorkers(pool_.workers());
  for (const LinkId id : turns_.Grant(MonotonicMs())) {
    Link* const link = Find(id);
    if (link == nullptr) continue;
    if (link->outbound) {
      BeginConnect(link);
    } else if (LeftTlsHandshake(link->fd.get())) {
      // Nobody would read the signature, which is most of the cost.
      ++counters_.handshakes_abandoned;
      link->cut = true;
      End(link, CloseReason::kHandshakeEnded);
    } else {
      BeginTls(link);
    }
  }
  UpdateListeners();
}

void Links::ScheduleTurns() {
  if (stopping_ || turns_.waiting() == 0) return;
  const int64_t now = MonotonicMs();
  if (const std::optional<int64_t> next_ms = turns_.NextGrantMs(now)) {
    uv_timer_start(
        &handles_->turn, [](uv_timer_t*) {}, static_cast<uint64_t>(*next_ms - now), 0);
  }
}

void Links::UpdateListeners() {
  const bool listen = !accept_paused_ && turns_.waiting_inbound() < kMaxWaitingInbound;
  if (std::exchange(listening_, listen) == listen) return;
  for (auto& listener : listeners_) {
    listen ? uv_poll_start(listener->poll, UV_READABLE, &Links::OnAcceptable) : uv_poll_stop(listener->poll);
  }
}

}  // namespace skein::bus
