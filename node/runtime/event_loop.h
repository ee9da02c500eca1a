// The thread and the libuv loop of a client loop, with the clock, configuration and counters that its components share.
// Only the loop's thread may call the methods, unless stated otherwise.
#ifndef SKEIN_NODE_RUNTIME_EVENT_LOOP_H_
#define SKEIN_NODE_RUNTIME_EVENT_LOOP_H_

#include <uv.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "node/api/latency_monitor.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/config/config.h"
#include "node/runtime/loop_threads.h"
#include "node/runtime/mailbox.h"
#include "node/runtime/timer.h"
#include "node/util/loop_clock.h"
#include "node/util/loop_set.h"
#include "storage/base/lock_probe.h"

namespace skein::node {

class Loops;

class EventLoop : public LoopClock {
 public:
  // What the loop does in each turn, in this order.
  class Handler {
   public:
    // Called just before the loop waits for events.
    virtual void BeforeWait() = 0;
    // Something that clients or flows wait for may have happened: see NotifyProgress.
    virtual void OnProgress() = 0;
    // Runs a message with its locks, which it `waits` for unless a long script holds them. Returns false if the message
    // must be retried; OnProgress is then called later.
    virtual bool RunControl(const std::function<void()>& fn, bool waits) = 0;
    // Called after the events have been handled, and after each timer.
    virtual void AfterEvents() = 0;
    // Runs outside libuv, so it may write logs. Returns false if another thread has taken over the loop (see
    // LoopThreads::Write).
    virtual bool EndOfTurn() = 0;

    virtual void OnThreadStart() = 0;
    virtual void OnConfig() = 0;

   protected:
    ~Handler() = default;
  };

  EventLoop(Loops* loops, uint32_t index, Handler* handler);
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  // Returns the loop that the calling thread runs, or null if it runs none.
  static EventLoop* Current();

  // ---- Any thread
  uint32_t index() const { return index_; }
  Loops& loops() const { return *loops_; }
  void Post(std::function<void()> fn, MessageKind kind) {
    mailbox_.Post(std::make_unique<Message>(std::move(fn), kind));
  }
  // Makes the loop take another turn.
  void Wake() { mailbox_.Wake(); }
  // Makes the loop retry waiting work: a log has buffer space or has failed, a lock is free, or writes may resume.
  void NotifyProgress();
  // The time of the loop's last tick (CLOCK_MONOTONIC).
  int64_t alive_ms() const { return alive_ms_.load(std::memory_order_relaxed); }
  // The loop has handled all input that arrived before this time (CLOCK_MONOTONIC). INT64_MAX while it is idle.
  int64_t polled_ms() const { return polled_ms_.load(std::memory_order_relaxed); }
  // The loop is in the middle of a long script, and serves other clients only between the script's steps.
  bool in_script() const { return in_script_.load(std::memory_order_relaxed); }
  // The percentage of the last tick during which the loop was busy. Waiting for a CPU core counts as busy.
  uint32_t load() const { return load_.load(std::memory_order_relaxed); }
  // From this load on, the loop passes work to the others.
  static constexpr uint32_t kSaturatedLoad = 85;
  LoopThreads& threads() { return threads_; }

  // ---- Life cycle
  // Requires a successful threads().Reserve().
  void Start();
  // Closes the libuv handles that this class owns. The thread ends once the loop's other handles are closed too.
  void Stop();
  bool stopped() const { return stopped_; }
  // Closes the libuv loop. Call this after Stop if the loop was never started.
  void Finish();
  // Call this after all loops have ended, while their components still exist. Destroying a message may post another.
  void DiscardMessages();
  bool finished() const { return finished_; }

  // ---- State
  uv_loop_t* uv() { return &uv_; }
  // Valid until the end of the turn.
  const Config& config() const { return *config_; }
  uint64_t config_version() const { return config_version_; }
  // Adopts the newest configuration.
  void RefreshConfig();
  LoopStats& stats() { return stats_; }
  LatencyMonitor& latency_monitor() { return latency_monitor_; }
  PauseState& pause() { return pause_; }
  // Whether any CLIENT PAUSE is in force.
  bool paused() const { return pause_.until_ms > now_mono_ms(); }
  bool draining() const { return draining_; }
  void BeginDrain() { draining_ = true; }
  void set_in_script(bool yes) { in_script_.store(yes, std::memory_order_relaxed); }
  // Reports that the loop is alive, and measures its load.
  void Heartbeat();
  // The time between these two does not count as load. Only the first EndIdle counts.
  void BeginIdle() {
    storage::NoteLockStep(storage::LockStep::kIdle);
    idle_since_ = ReadCycles();
    polled_ms_.store(INT64_MAX, std::memory_order_relaxed);
    if (busy_since_ != 0) stats_.busy_cycles += idle_since_ - std::exchange(busy_since_, 0);
  }
  void EndIdle() {
    if (idle_since_ == 0) return;
    storage::NoteLockStep(storage::LockStep::kResume);
    busy_since_ = ReadCycles();
    NotePolled();
    idle_cycles_ += busy_since_ - std::exchange(idle_since_, 0);
  }

  // ---- Waking other loops takes a system call, so it waits until no lock is held
  void PostLater(uint32_t loop, std::function<void()> fn);
  void WakeLater(LoopSet loops) { wakes_ |= loops; }
  void NotifyProgressLater(LoopSet loops);
  bool has_wakes() const { return wakes_ != 0; }
  void FlushWakes() {
    if (wakes_ != 0) WakeOthers();
  }

  // For a command that blocks the event loop: runs the kImmediate messages, and leaves the others queued.
  void RunImmediateMessages();
  // Also for a command that blocks the event loop. Returns whether NotifyProgress has been called since the last check.
  bool TakeProgress() { return progress_.exchange(false, std::memory_order_acq_rel); }

 private:
  friend class Timer;

  bool Run();
  void NotePolled() { polled_ms_.store(static_cast<int64_t>(turn_began_ms_), std::memory_order_relaxed); }
  void OnMailbox();
  void RunHeldMessages();
  void WakeOthers();

  Loops* const loops_;
  const uint32_t index_;
  Handler* const handler_;
  Mailbox mailbox_;
  std::deque<std::unique_ptr<Message>> held_;  // messages that wait for locks or for a script, in order
  LoopThreads threads_{"loop-" + std::to_string(index_), [this] { return Run(); }};
  uv_loop_t uv_{};
  uv_poll_t mailbox_poll_{};
  uv_check_t check_{};
  uv_prepare_t prepare_{};
  std::vector<uv_timer_t*> timers_;
  uint64_t turn_began_ms_ = 0;  // uv_now
  std::atomic<int64_t> polled_ms_{INT64_MAX};
  LoopSet wakes_ = 0;

  ConfigPtr config_;
  uint64_t config_version_ = 0;
  std::vector<ConfigPtr> retired_configs_;
  LoopStats stats_;
  LatencyMonitor latency_monitor_;
  PauseState pause_;
  bool draining_ = false, stopped_ = false, finished_ = false;
  uint64_t idle_since_ = 0, idle_cycles_ = 0;  // idle_cycles_ is the total since load_read_ms_
  uint64_t busy_since_ = 0;
  int64_t load_read_ms_ = 0;

  alignas(64) std::atomic<bool> progress_{false}, in_script_{false};
  std::atomic<int64_t> alive_ms_{0};
  std::atomic<uint32_t> load_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_EVENT_LOOP_H_
