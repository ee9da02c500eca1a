#include "bus/link/links.h"

#include <time.h>
#include <uv.h>

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "bus/link/links_internal.h"
#include "glog/logging.h"
#include "proto/bus.pb.h"

namespace skein::bus {

namespace {

constexpr size_t kEngineReasons = 64;
constexpr int kLogsPerSecond = 10;
constexpr size_t kCompletionsPerTurn = 64;

int64_t ClockMs(clockid_t id) {
  timespec now{};
  clock_gettime(id, &now);
  return static_cast<int64_t>(now.tv_sec) * 1000 + now.tv_nsec / 1'000'000;
}

void FreePoll(uv_handle_t* handle) { delete reinterpret_cast<uv_poll_t*>(handle); }
void FreeWatch(uv_handle_t* handle) { delete static_cast<LinkWatch*>(handle->data); }

}  // namespace

int64_t MonotonicMs() { return ClockMs(CLOCK_MONOTONIC); }
int64_t UnixMs() { return ClockMs(CLOCK_REALTIME); }

Links::Links(uv_loop_t* loop, const LinksOptions& options, LinkHandler* handler)
    : loop_(loop),
      options_(options),
      handler_(handler),
      handles_(std::make_unique<Handles>()),
      pool_(options.max_jobs, options.max_jobs, [this] { uv_async_send(&handles_->completed); }) {
  uv_prepare_init(loop_, &handles_->prepare);
  uv_idle_init(loop_, &handles_->idle);
  uv_timer_init(loop_, &handles_->turn);
  handles_->prepare.data = this;
  uv_prepare_start(&handles_->prepare, [](uv_prepare_t* prepare) { static_cast<Links*>(prepare->data)->RunReady(); });
  uv_unref(reinterpret_cast<uv_handle_t*>(&handles_->prepare));
  handles_->completed.data = this;
  uv_async_init(loop_, &handles_->completed,
                [](uv_async_t* async) { static_cast<Links*>(async->data)->TakeCompletions(kCompletionsPerTurn); });
  uv_unref(reinterpret_cast<uv_handle_t*>(&handles_->completed));
  SetWorkers(options_.workers);
}

Links::~Links() { CHECK(stopping_ && links_.empty() && closing_.empty()) << "links must be stopped before they go"; }

void Links::SetTimeouts(const LinksOptions& from) {
  options_.hello_timeout_ms = from.hello_timeout_ms;
  options_.connect_timeout_ms = from.connect_timeout_ms;
  options_.dead_after_ms = from.dead_after_ms;
  options_.tls_timeout_ms = from.tls_timeout_ms;
  options_.renew_within_ms = from.renew_within_ms;
}

// ---- Sending

Link* Links::Find(LinkId id) {
  auto found = links_.find(id);
  return found == links_.end() ? nullptr : found->second.get();
}

Link* Links::Named(LinkId name) const {
  const auto renamed = renamed_.find(name);
  const auto found = links_.find(renamed == renamed_.end() ? name : renamed->second);
  return found != links_.end() && found->second->name == name ? found->second.get() : nullptr;
}

// A link that publishes limits its own queue, and must be able to carry its longest frames.
size_t Links::BufferLimit(const Link& link) const {
  constexpr size_t kLeastForPublishing = 2u << 20;
  return std::max(options_.buffer_limit, link.link_class == LinkClass::kPublish ? kLeastForPublishing : 0);
}

void Links::Send(LinkId id, const MessagePtr& message) {
  if (Link* link = Named(id)) SendOn(link, message);
}

void Links::SendOn(Link* link, const MessagePtr& message) {
  size_t length = message->ByteSizeLong();
  if (length > MaxPayload(FrameType::kMessage, MessageKind(*message))) {
    LOG(ERROR) << "cluster bus: a message of " << length << " bytes is too long to send";
    return End(link, CloseReason::kMessageTooLong);
  }
  Outgoing out;
  out.message = message;
  // One that is not up yet may get tags.
  bool tagged = link->tagged || link->state != Link::State::kUp;
  out.bytes = static_cast<uint32_t>(kFrameHeaderBytes + length + (tagged ? kTagBytes : 0));
  Queue(link, std::move(out));
}

void Links::Queue(Link* link, Outgoing out) {
  bool message = out.message != nullptr;
  link->unsent_bytes += out.bytes;
  const bool held = message && link->renewal != nullptr && link->renewal->stage == Renewal::Stage::kHolding &&
                    !out.message->has_link_renewal();
  (held ? link->renewal->held : message ? link->queue : link->handshake_queue).push_back(std::move(out));
  if (link->memory() > BufferLimit(*link)) return End(link, CloseReason::kOverBufferLimit);
  if (held || (message && link->state != Link::State::kUp)) return;
  if (message && link->link_class == LinkClass::kPublish) {
    if (link->blocked) return;
    link->want_write = true;
    return MakeReady(link);
  }
  if (!link->blocked && !link->in_dirty) {
    link->in_dirty = true;
    dirty_.push_back(link->id);
  }
}

size_t Links::Unsent(LinkId id) const {
  const Link* link = Named(id);
  return link == nullptr ? 0 : link->unsent_bytes;
}

std::string Links::PeerOf(LinkId id) const {
  const Link* link = Named(id);
  return link == nullptr || link->state != Link::State::kUp ? std::string() : link->peer_id;
}

void Links::Close(LinkId id, const char* reason) {
  if (Link* link = Named(id)) End(link, CloseReason::kEngine, 0, reason);
}

// ---- Ending

void Links::Watch(Link* link) {
  int events = UV_READABLE;
  if (link->state == Link::State::kConnecting || link->read_wants_write) {
    // Reading that waits for writability would find nothing however readable it is.
    events = UV_WRITABLE;
  } else if (link->blocked) {
    events |= UV_WRITABLE;
  }
  uv_poll_start(&link->watch->poll, events, &Links::OnPoll);
  link->watched = true;
}

void Links::Unwatch(Link* link) {
  uv_poll_stop(&link->watch->poll);
  link->watched = false;
}

void Links::CloseWatch(Link* link) {
  LinkWatch* watch = std::exchange(link->watch, nullptr);
  if (watch == nullptr) return;
  uv_poll_stop(&watch->poll);
  watch->link = nullptr;
  uv_close(reinterpret_cast<uv_handle_t*>(&watch->poll), FreeWatch);
}

void Links::End(Link* link, CloseReason reason, int error, const char* engine_reason, const std::string& detail) {
  DCHECK(!link->async_close);
  const LinkId id = link->id, name = link->name;
  const LinkId partner = link->renewal != nullptr ? link->renewal->other : 0;
  if (link->renewal != nullptr && link->renewal->stage == Renewal::Stage::kRetired) reason = CloseReason::kTlsRenewed;
  bool tell = name != 0 && reason != CloseReason::kEngine && reason != CloseReason::kStopping &&
              (link->outbound || link->state == Link::State::kUp);
  const bool publishes = link->link_class == LinkClass::kPublish;
  ++counters_.closed[static_cast<size_t>(reason)];
  if (engine_reason != nullptr) {
    auto found = counters_.closed_by_engine.find(engine_reason);
    if (found != counters_.closed_by_engine.end()) {
      ++found->second;
    } else if (counters_.closed_by_engine.size() < kEngineReasons) {
      counters_.closed_by_engine.emplace(engine_reason, 1);
    }
  }
  const bool quiet = link->myself || (link->cut && !link->outbound);
  const AlarmKind kind = quiet ? AlarmKind::kNone : link->cut ? AlarmKind::kInRow : AlarmOf(reason);
  const std::string place = PlaceOf(*link);
  const int64_t now = MonotonicMs();
  // Who is stopping closes, and then does not listen any more.
  if (reason == CloseReason::kConnectFailed) alarms_.Over(place);
  // In TLS 1.3, the peer rejects this node's certificate only after this side's handshake has succeeded.
  const bool tls_failed =
      reason == CloseReason::kTlsFailed || (reason == CloseReason::kHandshakeEnded && error == EPROTO);
  if (tls_failed && link->outbound && !link->cut) alarms_.OnRejected(place, now);
  const bool loud = alarms_.Due(place, reason, kind, now);
  if ((loud || VLOG_IS_ON(1)) && MayLog()) {
    const char* hint = kind == AlarmKind::kNone ? nullptr : CloseReasonHint(reason);
    // Without the port of who dialled: it says nothing, and makes each line another one.
    std::string text =
        absl::StrCat("closed the link ", link->outbound ? "to " : "from ", link->remote.ip,
                     link->outbound ? absl::StrCat(":", link->remote.port) : "", link->peer_id.empty() ? "" : " of ",
                     link->peer_id, ": ", engine_reason != nullptr ? engine_reason : CloseReasonName(reason),
                     error != 0 ? ": " : "", error != 0 ? strerror(error) : "", detail.empty() ? "" : ": ", detail,
                     hint != nullptr ? absl::StrCat(" (", hint, ")") : "");
    if (loud) {
      alarms_.Said(place, reason, now);
      LOG(WARNING) << "cluster bus: " << text;
      handler_->OnRemarkableClose(std::move(text));
    } else {
      LOG(INFO) << "cluster bus: " << text;
    }
  }
  deadlines_.erase({link->deadline_ms, id});
  if (link->renew_ms != 0) renewals_.erase({link->renew_ms, id});
  turns_.Remove(id);
  renamed_.erase(name);
  CloseWatch(link);
  auto found = links_.find(id);
  std::unique_ptr<Link> owned = std::move(found->second);
  links_.erase(found);
  if (link->io_refs > 0) {
    // The job that borrows it may be in a system call on the descriptor: end that, and leave the rest to its
    // completion. One that has not begun does nothing.
    link->async_close = true;
    owned->io->Abandon();
    shutdown(link->fd.get(), SHUT_RDWR);
    closing_.emplace(id, std::move(owned));
  } else {
    owned->io->transport()->Shutdown();
    owned.reset();
  }
  if (partner != 0) OnPartnerEnded(Find(partner));
  if (!tell) return;
  if (publishes) {
    handler_->OnPublishLinkDown(name);
  } else {
    handler_->OnLinkDown(name, CloseReasonName(reason));
  }
}

void Links::Tick() {
  int64_t now = MonotonicMs();
  TendWorkers(now);
  if (admission_.Tick(now)) RenewAll();
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    LinkId id = deadlines_.begin()->second;
    deadlines_.erase(deadlines_.begin());
    Link* link = Find(id);
    if (link == nullptr) continue;
    if (link->state == Link::State::kUp) {
      End(link, CloseReason::kTlsRenewed);
    } else {
      counters_.handshakes_abandoned += link->begun;
      End(link, link->outbound ? CloseReason::kConnectTimeout : CloseReason::kHelloTimeout);
    }
  }
  while (!renewals_.empty() && renewals_.begin()->first <= now) {
    Link* link = Find(renewals_.begin()->second);
    CHECK(link != nullptr);
    Renew(link);
  }
  accept_paused_ = false;
  UpdateListeners();
}

void Links::Stop() {
  if (std::exchange(stopping_, true)) return;
  for (auto& listener : listeners_) {
    uv_poll_stop(listener->poll);
    uv_close(reinterpret_cast<uv_handle_t*>(listener->poll), FreePoll);
  }
  listeners_.clear();
  // All that was in flight has run then, and is taken back.
  demand_.reset();
  pool_.End();
  TakeCompletions(static_cast<size_t>(-1));
  RunReady();
  while (!links_.empty()) End(links_.begin()->second.get(), CloseReason::kStopping);
  uv_close(reinterpret_cast<uv_handle_t*>(&handles_->prepare), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&handles_->idle), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&handles_->turn), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&handles_->completed), nullptr);
}

std::pair<uint64_t, uint64_t> Links::UpAndBuffered() const {
  uint64_t up = 0, bytes = 0;
  for (const auto& [id, link] : links_) {
    if (link->state != Link::State::kUp) continue;
    ++up;
    bytes += link->unsent_bytes + link->io->input_memory();
  }
  return {up, bytes};
}

std::vector<LinkView> Links::View() const {
  std::vector<LinkView> views;
  views.reserve(links_.size() + closing_.size());
  for (const auto* links : {&links_, &closing_}) {
    for (const auto& [id, link] : *links) {
      const bool named = link->name != 0;
      views.push_back({named ? link->name : id, link->link_class, link->outbound,
                       named && link->state == Link::State::kUp, link->async_close, link->peer_id, link->remote,
                       link->create_unix_ms, link->blocked, link->io_refs, link->unsent_bytes,
                       link->io->input_memory()});
    }
  }
  std::ranges::sort(views, {}, [](const LinkView& view) { return std::pair(view.closing, view.id); });
  return views;
}

std::string Links::PlaceOf(const Link& link) {
  return link.outbound ? absl::StrCat(link.remote.ip, ":", link.remote.port)
                       : absl::StrCat(link.remote.ip, " ", link.peer_id);
}

bool Links::MayLog() {
  int64_t second = MonotonicMs() / 1000;
  if (second != log_second_) {
    log_second_ = second;
    logs_left_ = kLogsPerSecond;
  }
  return logs_left_ > 0 && logs_left_-- > 0;
}

}  // namespace skein::bus
