#include "node/net/connections.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "node/config/check.h"
#include "node/config/tls_only.h"
#include "node/shards/blocked_clients.h"

namespace skein::node {
namespace {

// Sessions looked at in one tick at least, for time-outs and soft limits.
constexpr size_t kSessionsPerTick = 64;
// How often paused sessions look whether CLIENT PAUSE is over.
constexpr uint64_t kPausePollMs = 5;
// How long a connection beyond maxclients has to become a replication flow.
constexpr int64_t kReservedMs = 3000;

// A parked session is not read. A client that has only closed its sending side still gets the replies of short
// commands.
bool HasLeftLongCommand(const ClientSession& s, const EventLoop& loop) {
  constexpr double kLongNanos = 1e9;
  return s.continued != nullptr && loop.rate().Nanos(ReadCycles() - s.continued_since) > kLongNanos &&
         !ConnectionProbe(s.fd).Connected();
}

}  // namespace

Connections::Connections(EventLoop* loop, ClientPlacement* placement, ClientMemory* memory, ConnectionHandler* handler)
    : loop_(loop),
      placement_(placement),
      handler_(handler),
      io_(loop, this, handler),
      limits_(loop, memory),
      secure_(loop, this),
      pause_timer_(loop, [this] { OnPauseTimer(); }) {
  placement->connections().Register(loop->index(), this);
}

// ---- Beginning and end

void Connections::Hand(std::unique_ptr<ClientSession> session, bool internal) {
  // If the message never arrives, the session dies with it.
  const auto adopt = [this, internal, held = std::make_shared<std::unique_ptr<ClientSession>>(std::move(session))] {
    ClientSession& s = **held;
    s.st.id = loop_->loops().NextClientId();
    s.st.fd = s.fd;
    s.st.created_ms = s.st.last_active_ms = loop_->now_mono_ms();
    const AccessControl& acl = loop_->loops().acl();
    internal ? acl.GrantAll(&s.st) : acl.Reset(&s.st);
    s.st.no_evict = s.internal = internal;  // probes and metrics must answer whatever clients do
    Attach(std::move(*held));
  };
  EventLoop::Current() == loop_ ? adopt() : loop_->Post(adopt, MessageKind::kImmediate);
}

ClientSession* Connections::AddRelayed(std::unique_ptr<ClientSession> session) {
  ClientSession* const s = session.get();
  s->st.id = loop_->loops().NextClientId();
  s->st.fd = s->fd;
  s->st.created_ms = s->st.last_active_ms = loop_->now_mono_ms();
  placement_->Count(loop_->index(), 1);
  return Attach(std::move(session)) ? s : nullptr;
}

bool Connections::Attach(std::unique_ptr<ClientSession> session) {
  auto poll = session->st.forwarded ? nullptr : std::make_unique<uv_poll_t>();
  if (loop_->draining() || (poll != nullptr && uv_poll_init(loop_->uv(), poll.get(), session->fd) != 0)) {
    placement_->Count(loop_->index(), -1);
    session->owner = this;
    handler_->OnClose(*session);
    return false;
  }
  ClientSession& s = *session.release();
  s.owner = this;
  s.poll = poll.release();
  if (s.poll != nullptr) s.poll->data = &s;
  s.memory = {.client = s.st.id, .loop = loop_->index()};
  s.position = static_cast<uint32_t>(sessions_.size());
  sessions_.push_back(&s);
  by_id_.emplace(s.st.id, &s);
  loop_->stats().clients = sessions_.size();
  io_.UpdatePoll(s);
  return true;
}

void Connections::Remove(ClientSession& s, bool destroy) {
  loop_->stats().output_bytes -= std::exchange(s.counted_output, 0);
  loop_->stats().session_bytes -= std::exchange(s.counted_memory, 0);
  limits_.Forget(s);
  by_id_.erase(s.st.id);
  sessions_.back()->position = s.position;
  sessions_[s.position] = sessions_.back();
  sessions_.pop_back();
  placement_->Count(loop_->index(), -1);
  loop_->stats().clients = sessions_.size();
  if (s.st.forwarded) return static_cast<void>(ended_.emplace_back(&s));
  // The session is freed at the end of the turn, when no list has it any more.
  if (!destroy) s.poll->data = nullptr;
  uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(s.poll, nullptr)), [](uv_handle_t* handle) {
    delete static_cast<ClientSession*>(handle->data);
    delete reinterpret_cast<uv_poll_t*>(handle);
  });
}

void Connections::Close(ClientSession& s) {
  if (std::exchange(s.closing, true)) return;
  handler_->OnClose(s);
  Remove(s, /*destroy=*/true);
  if (s.tls != nullptr) s.tls->stream->Shutdown();
  // The place is free when the client sees the end of its connection.
  s.admission = Admission();
  if (s.fd >= 0) close(std::exchange(s.fd, -1));
}

void Connections::CloseLater(ClientSession& s) {
  if (close_later_.empty()) loop_->Wake();  // this turn may already be past the point where they are closed
  close_later_.push_back(s.st.id);
}

void Connections::CloseAll() {
  while (!sessions_.empty()) Close(*sessions_.back());
}

bool Connections::CloseIfPlainPortHasClosed() {
  const Config& config = loop_->config();
  const bool was_tls_only = std::exchange(tls_only_, config.port == 0 && config.tls_port != 0);
  if (was_tls_only || !tls_only_) return false;
  for (ClientSession* s : sessions_) {
    if (s->tls != nullptr || s->st.unix_socket || s->st.forwarded || s->internal) continue;
    const bool dialed = s->st.laddr.empty();
    const bool needs_tls = dialed           ? DialsOnlyTls(config)
                           : s->st.proxied  ? ProxyUsesTls(config)
                           : s->st.sentinel ? SentinelUsesTls(config)
                                            : true;
    // The client that has closed the port must still be able to save that change.
    if (!needs_tls || std::exchange(s->st.closed_plain_port, false)) continue;
    s->Close(/*after_replies=*/!s->is_link() && s->block == nullptr && !s->st.blocked);
  }
  return true;
}

// ---- Waiting

void Connections::Park(ClientSession& s, node::Park why) {
  s.park = why;
  if (why == Park::kTurn) ResumeLater(s);
  if (why == Park::kProgress) awaiting_progress_.push_back(s.st.id);
  if (why == Park::kScript) awaiting_script_.push_back(s.st.id);
  if (why != Park::kPause) return;
  paused_.push_back(s.st.id);
  paused_writes_only_ = loop_->pause().writes_only;
  if (!pause_timer_.active()) pause_timer_.Start(kPausePollMs, kPausePollMs);
}

void Connections::Continue(uint64_t client) {
  if (ClientSession* const s = Find(client); s != nullptr && s->park == Park::kWorkers) Park(*s, Park::kTurn);
}

size_t Connections::CountPaused() const {
  return std::ranges::count_if(paused_, [this](uint64_t id) { return Find(id) != nullptr; });
}

void Connections::OnProgress() {
  for (std::vector<uint64_t>* ids : {&awaiting_progress_, &awaiting_script_}) {
    for (const uint64_t id : *ids) resume_later_.Push(id);
    ids->clear();
  }
}

void Connections::OnPauseTimer() {
  // A pause of writes that has replaced one of everything lets the readers go; else all wait for its end.
  if (loop_->paused() && loop_->pause().writes_only == paused_writes_only_) return;
  if (!loop_->paused()) loop_->pause() = PauseState{};
  pause_timer_.Stop();
  // Those whose command is still not allowed are parked again.
  for (const uint64_t id : std::exchange(paused_, {})) resume_later_.Push(id);
}

void Connections::ResumeSessions() {
  // One at a time out of the queue: a long script of one of them comes here for the others.
  for (size_t left = resume_later_.size(); left > 0 && !resume_later_.empty(); --left) {
    ClientSession* const s = NextToResume();
    resume_later_.Pop();
    // A session that has moved away and back may be listed although it is not waiting for this.
    const bool owed = s != nullptr && s->deferred_ticket != 0;
    if (s != nullptr && !s->executing && !owed) io_.Resume(*s);
  }
}

void Connections::Push(ClientSession& s, std::string_view bytes) {
  if (s.closing || s.st.close_after_reply || s.st.close_now) return;
  // Before the copy: one message may go to thousands of clients.
  const size_t pending = s.unsent_bytes() + s.pushes.size() + bytes.size();
  if (pending >= ClientMemory::kUnit && !limits_.Check(s, bytes.size())) return;
  const bool waits = s.inside_reply();
  if (s.Append(waits ? &s.pushes : &s.out, bytes) && !waits) io_.Touch(s);
}

void Connections::FlushPending() {
  io_.FlushTouched();
  if (close_later_.empty()) return;
  for (const uint64_t id : std::exchange(close_later_, {})) {
    if (ClientSession* const s = Find(id)) io_.Flush(*s);
  }
}

// ---- Moving to other loops

bool Connections::Move(ClientSession& s, uint32_t target) {
  if (!s.movable() || !s.barriers.empty() || s.noted || s.answered || loop_->draining()) return false;
  return placement_->Move([&](std::shared_ptr<void> token) {
    handler_->OnLeave(s);
    Remove(s, /*destroy=*/false);
    s.armed = 0;
    s.gate = Gate::kNone;
    s.touched = s.wait_registered = false;
    if (s.tls != nullptr) s.tls->ready = false;
    ++loop_->stats().clients_moved;
    placement_->Count(target, 1);
    const auto arrive = [token = std::move(token),
                         held = std::make_shared<std::unique_ptr<ClientSession>>(&s)](Connections& there) {
      ClientSession& moved = **held;
      there.handler_->OnArrive(moved);
      if (there.Attach(std::move(*held))) there.Park(moved, Park::kTurn);
    };
    placement_->connections().Post(target, arrive, MessageKind::kImmediate);
  });
}

void Connections::MoveScriptWaiters() {
  const std::optional<uint32_t> target = placement_->LeastLoaded(loop_->index());
  std::erase_if(awaiting_script_, [&](uint64_t id) {
    ClientSession* const s = Find(id);
    return s == nullptr || (target.has_value() && Move(*s, *target));
  });
}

void Connections::Rebalance() {
  // Ticks are far apart when turns are long.
  const int64_t since_ms = std::exchange(rebalanced_ms_, loop_->now_mono_ms());
  const std::optional<uint32_t> target = placement_->RebalanceTarget(loop_->index());
  if (!target.has_value()) return;
  std::vector<ClientSession*> active;
  for (ClientSession* s : sessions_) {
    if (s->st.last_active_ms >= since_ms && s->movable()) active.push_back(s);
  }
  // A quarter of them in each tick approaches an even split without passing it by much.
  size_t left = active.size() < 2 ? 0 : std::max<size_t>(1, active.size() / 4);
  for (size_t i = 0; i < active.size() && left > 0; ++i) left -= Move(*active[i], *target) ? 1 : 0;
}

// ---- Timeouts

void Connections::Tick() {
  ended_.clear();
  ScanSessions();
  Rebalance();
}

void Connections::Measure(ClientSession& s) {
  LoopStats& stats = loop_->stats();
  const size_t memory = s.memory_usage() - s.unsent_bytes();
  stats.session_bytes += memory - std::exchange(s.counted_memory, memory);
  stats.largest_input = std::max<uint64_t>(stats.largest_input, s.query_buffer_used());
  stats.largest_output = std::max<uint64_t>(stats.largest_output, s.unsent_bytes());
}

void Connections::ScanSessions() {
  const size_t total = sessions_.size();
  const Config& config = loop_->config();
  size_t n = std::min(total, std::max(kSessionsPerTick, total / std::max<uint32_t>(1, config.hz)));
  const int64_t idle_limit = int64_t{config.timeout} * 1000;
  // Closing one puts another in its place: backwards, each is looked at once.
  size_t at = std::min(scan_next_ == 0 ? total : scan_next_, total);
  for (; n > 0 && !sessions_.empty(); --n) {
    if (at == 0) at = sessions_.size();
    ClientSession& s = *sessions_[--at];
    s.barriers.Release();
    s.held_replies.Release();
    Measure(s);
    const bool serves_others = s.st.forwarded || s.is_link();
    // Forwarded replies stop arriving when the client does not read.
    const bool stalled = s.awaits_forwarded() ? s.want_write && !s.st.blocked : s.park == Park::kNo;
    const bool waits_for_client = !serves_others && (s.park == Park::kOutput || stalled);
    if (secure_.HandshakeOverdue(s)) {
      ++loop_->stats().tls_handshake_timeouts;
      Close(s);
    } else if (s.admission.reserved() && loop_->now_mono_ms() - s.st.created_ms > kReservedMs) {
      ++loop_->stats().rejected;
      Close(s);
    } else if (HasLeftLongCommand(s, *loop_)) {
      Close(s);
    } else if (s.low_water != 1) {
      // What a slow client has sent is read now, so that it does not count as idle.
      io_.SetLowWater(s, 1);
    } else if (idle_limit != 0 && waits_for_client && !s.st.listens() &&
               loop_->now_mono_ms() - s.st.last_active_ms > idle_limit) {
      ++loop_->stats().timeouts;
      Close(s);
    } else if (s.counted_output != 0) {
      limits_.CheckOutput(s);
    }
  }
  scan_next_ = at;
}

}  // namespace skein::node
