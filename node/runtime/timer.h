#ifndef SKEIN_NODE_RUNTIME_TIMER_H_
#define SKEIN_NODE_RUNTIME_TIMER_H_

#include <uv.h>

#include <cstdint>
#include <functional>
#include <utility>

namespace skein::node {

class EventLoop;

// A timer of an event loop, which closes it when it stops. It must outlive the loop's last turn.
class Timer {
 public:
  Timer(EventLoop* loop, std::function<void()> on_time);
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;

  // Replaces an earlier start. `repeat_ms` 0: once.
  void Start(uint64_t after_ms, uint64_t repeat_ms = 0) {
    uv_timer_start(
        &handle_, [](uv_timer_t* handle) { static_cast<Timer*>(handle->data)->OnTime(); }, after_ms, repeat_ms);
  }
  // Repeats with this period. If the period is unchanged, the next expiration is not moved.
  void Repeat(uint64_t period_ms) {
    if (!active() || uv_timer_get_repeat(&handle_) != period_ms) Start(period_ms, period_ms);
  }
  void Stop() { uv_timer_stop(&handle_); }
  bool active() const { return uv_is_active(reinterpret_cast<const uv_handle_t*>(&handle_)) != 0; }

 private:
  void OnTime();

  EventLoop* const loop_;
  const std::function<void()> on_time_;
  uv_timer_t handle_{};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_TIMER_H_
