#include "node/runtime/event_loop.h"

#include <sys/prctl.h>

#include <algorithm>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "node/runtime/loops.h"
#include "node/util/clock.h"
#include "storage/base/memory.h"

namespace skein::node {
namespace {

// How long messages run before sockets are served again. A thread that posts the next step of its work when the last
// one has ended can keep the mailbox from ever becoming empty.
constexpr int64_t kDrainNanos = 500'000;

thread_local EventLoop* current_loop = nullptr;

template <typename H>
EventLoop& OwnerOf(H* handle) {
  return *static_cast<EventLoop*>(handle->loop->data);
}

template <typename H>
void CloseHandle(H* handle) {
  uv_close(reinterpret_cast<uv_handle_t*>(handle), nullptr);
}

}  // namespace

Timer::Timer(EventLoop* loop, std::function<void()> on_time) : loop_(loop), on_time_(std::move(on_time)) {
  uv_timer_init(loop->uv(), &handle_);
  handle_.data = this;
  loop->timers_.push_back(&handle_);
}

void Timer::OnTime() {
  loop_->EndIdle();
  loop_->RefreshClock();
  on_time_();
  loop_->handler_->AfterEvents();
}

EventLoop* EventLoop::Current() { return current_loop; }

EventLoop::EventLoop(Loops* loops, uint32_t index, Handler* handler) : loops_(loops), index_(index), handler_(handler) {
  CHECK_EQ(uv_loop_init(&uv_), 0);
  uv_.data = this;
  CHECK_EQ(uv_poll_init(&uv_, &mailbox_poll_, mailbox_.fd()), 0);
  uv_check_init(&uv_, &check_);
  uv_prepare_init(&uv_, &prepare_);
  config_ = loops->config(&config_version_);
  RefreshClock();
  loops->Register(this);
}

void EventLoop::Start() {
  uv_poll_start(&mailbox_poll_, UV_READABLE, [](uv_poll_t* handle, int, int) { OwnerOf(handle).OnMailbox(); });
  uv_check_start(&check_, [](uv_check_t* handle) {
    EventLoop& loop = OwnerOf(handle);
    loop.EndIdle();
    ++loop.stats_.turns;
    loop.turn_began_ms_ = uv_now(&loop.uv_);
    loop.NotePolled();
    loop.handler_->AfterEvents();
  });
  uv_prepare_start(&prepare_, [](uv_prepare_t* handle) {
    EventLoop& loop = OwnerOf(handle);
    loop.latency_monitor_.Note(LatencyEvent::kLoopTurn, static_cast<int64_t>(uv_now(&loop.uv_) - loop.turn_began_ms_));
    loop.handler_->BeforeWait();
  });
  handler_->OnConfig();
  uv_update_time(&uv_);
  turn_began_ms_ = uv_now(&uv_);
  threads_.Begin();
}

bool EventLoop::Run() {
  current_loop = this;
  storage::AllocateFromReserve(index_);
  prctl(PR_SET_TIMERSLACK, 1);  // short sleeps must be exact
  handler_->OnThreadStart();
  RefreshClock();
  load_read_ms_ = now_mono_ms();
  Heartbeat();
  mailbox_.Wake();  // what has been posted before is looked at first
  bool relieved = false, goes_on = true;
  while (goes_on) {
    retired_configs_.clear();
    relieved = !handler_->EndOfTurn();
    goes_on = !relieved && uv_run(&uv_, UV_RUN_ONCE) != 0;
  }
  if (!relieved) Finish();
  current_loop = nullptr;
  return !relieved;
}

void EventLoop::Stop() {
  stopped_ = draining_ = true;
  CloseHandle(&mailbox_poll_);
  CloseHandle(&check_);
  CloseHandle(&prepare_);
  for (uv_timer_t* timer : timers_) CloseHandle(timer);
}

void EventLoop::Finish() {
  uv_run(&uv_, UV_RUN_DEFAULT);
  finished_ = true;
  CHECK_EQ(uv_loop_close(&uv_), 0);
}

void EventLoop::DiscardMessages() {
  held_.clear();
  while (mailbox_.Take() != nullptr) {
  }
}

void EventLoop::RefreshConfig() {
  if (config_version_ == loops_->config_version() || in_script()) return;
  retired_configs_.push_back(std::exchange(config_, loops_->config(&config_version_)));
  handler_->OnConfig();
}

void EventLoop::Heartbeat() {
  constexpr int64_t kLeastMs = 50;
  const int64_t now = now_mono_ms();
  alive_ms_.store(now, std::memory_order_relaxed);
  if (now - load_read_ms_ < kLeastMs) return;
  const auto idle_nanos = static_cast<int64_t>(rate().Nanos(std::exchange(idle_cycles_, 0)));
  const int64_t percent = 100 - idle_nanos / 10'000 / (now - std::exchange(load_read_ms_, now));
  load_.store(static_cast<uint32_t>(std::clamp<int64_t>(percent, 0, 100)), std::memory_order_relaxed);
}

void EventLoop::NotifyProgress() {
  progress_.store(true, std::memory_order_release);
  mailbox_.Wake();
}

void EventLoop::PostLater(uint32_t loop, std::function<void()> fn) {
  loops_->at(loop).mailbox_.Push(std::make_unique<Message>(std::move(fn), MessageKind::kImmediate));
  WakeLater(LoopBit(loop));
}

void EventLoop::NotifyProgressLater(LoopSet loops) {
  for (uint32_t i = 0; i < loops_->count(); ++i) {
    if ((loops & LoopBit(i)) != 0) loops_->at(i).progress_.store(true, std::memory_order_release);
  }
  WakeLater(loops);
}

void EventLoop::WakeOthers() { loops_->Wake(std::exchange(wakes_, 0)); }

void EventLoop::OnMailbox() {
  EndIdle();
  mailbox_.Acknowledge();
  FreshenClock();
  RefreshConfig();
  RunHeldMessages();  // before other work uses up the turn that they have reserved
  if (TakeProgress()) handler_->OnProgress();
  RunHeldMessages();
  const int64_t deadline = ReadClockNanos(CLOCK_MONOTONIC) + kDrainNanos;
  do {
    std::unique_ptr<Message> message = mailbox_.Take();
    if (message == nullptr) return;
    RefreshConfig();
    if (message->kind == MessageKind::kImmediate) {
      message->run();
    } else {
      held_.push_back(std::move(message));
      RunHeldMessages();
    }
  } while (ReadClockNanos(CLOCK_MONOTONIC) < deadline);
  mailbox_.Wake();
}

void EventLoop::RunHeldMessages() {
  const auto is_control = [](const auto& message) { return message->kind == MessageKind::kControl; };
  for (; !held_.empty(); held_.pop_front()) {
    if (!handler_->RunControl(held_.front()->run, draining() || stopped() || std::ranges::any_of(held_, is_control)))
      return;
  }
}

void EventLoop::RunImmediateMessages() {
  while (std::unique_ptr<Message> message = mailbox_.Take()) {
    if (message->kind == MessageKind::kImmediate) {
      message->run();
    } else {
      held_.push_back(std::move(message));
    }
  }
  mailbox_.Wake();  // a full turn follows the command
}

}  // namespace skein::node
