// The timeouts of blocked clients, with one timer for the earliest. Loop thread only.
#ifndef SKEIN_NODE_REPLIES_DEADLINES_H_
#define SKEIN_NODE_REPLIES_DEADLINES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <utility>

#include "node/runtime/event_loop.h"
#include "node/runtime/timer.h"

namespace skein::node {

class Deadlines {
 public:
  // `on_due` is called for each client that has timed out, after its entry has been removed.
  Deadlines(EventLoop* loop, std::function<void(uint64_t client)> on_due)
      : loop_(loop), on_due_(std::move(on_due)), timer_(loop, [this] { Expire(); }) {}

  size_t size() const { return entries_.size(); }
  // CLOCK_MONOTONIC. Both ignore 0, which means no deadline.
  void Add(int64_t deadline_ms, uint64_t client) {
    if (deadline_ms == 0) return;
    entries_.emplace(deadline_ms, client);
    if (armed_ms_ == 0 || deadline_ms < armed_ms_) Arm();
  }
  void Remove(int64_t deadline_ms, uint64_t client) { entries_.erase({deadline_ms, client}); }

  // Called by the timer, or directly while a long script blocks the event loop.
  void Expire() {
    while (!entries_.empty() && entries_.begin()->first <= loop_->now_mono_ms()) {
      on_due_(entries_.extract(entries_.begin()).value().second);
    }
    Arm();
  }

 private:
  void Arm() {
    armed_ms_ = entries_.empty() ? 0 : entries_.begin()->first;
    if (armed_ms_ == 0) return timer_.Stop();
    uv_update_time(loop_->uv());
    timer_.Start(static_cast<uint64_t>(std::max<int64_t>(1, armed_ms_ - loop_->now_mono_ms())));
  }

  EventLoop* const loop_;
  const std::function<void(uint64_t)> on_due_;
  std::set<std::pair<int64_t, uint64_t>> entries_;  // with the client's ID
  int64_t armed_ms_ = 0;
  Timer timer_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_DEADLINES_H_
