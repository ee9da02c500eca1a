// Whether a loop lets its clients' requests come together for a moment before it looks for them.
//
// Where many clients have a request under way each, being woken for every one costs more than to answer it. If they
// come some at a time, all are served sooner. A loop with few clients or few requests, or one that has found enough in
// its last turn, looks at once.
// Who sends many commands at a time feels a pause less, and comes less often: there it is longer.
//
// While every request waits for a sync of the AOF anyway, the pause is a small part of that wait.
#ifndef SKEIN_NODE_RUNTIME_GATHERING_H_
#define SKEIN_NODE_RUNTIME_GATHERING_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace skein::node {

class Gathering {
 public:
  static constexpr int64_t kPauseNanos = 50'000, kLongPauseNanos = 150'000, kMostSyncPauseNanos = 200'000;

  // A client has sent something. `seen` is the client's, 0 at first, for this class alone.
  void Count(uint32_t* seen) {
    ++turn_;
    ++unprobed_;
    ++reads_;
    if (*seen == window_) return;
    *seen = window_;
    ++clients_;
  }
  // What a client has sent held so many commands.
  void CountCommands(size_t commands) { commands_ += commands; }
  // A reply begins to wait for a sync, or has waited for so long.
  void CountSyncWait() { ++turn_sync_waits_; }
  void EndSyncWait(int64_t nanos) { sync_wait_nanos_ = nanos; }

  // Under write-commit quorum, when replies need a probe at the end of a turn: whether the loop first pauses for
  // kPauseNanos and reads again. A probe costs as much as several reads, so a busy loop lets half of its clients share
  // one.
  bool DelaysProbe() {
    if (unprobed_ < probe_share_ && probe_delays_++ < kMostProbeDelays) return true;
    unprobed_ = probe_delays_ = 0;
    return false;
  }
  bool delays_probe() const { return probe_delays_ != 0; }

  // At the end of a turn: how long to wait, or 0. `replies_wait`: for a log.
  int64_t PauseNanos(int64_t now_ms, bool replies_wait = false) {
    if (now_ms >= since_ms_ + kWindowMs) Judge(now_ms);
    const uint32_t found = turn_;
    if (turn_sync_waits_ < found) answered_at_once_ms_ = now_ms;
    turn_ = turn_sync_waits_ = 0;
    if (replies_wait) {
      const bool pays = many_unpipelined_ && found <= 2 * kEnough && now_ms >= answered_at_once_ms_ + kOnlyWritersMs;
      return pays ? std::min(sync_wait_nanos_ / kSyncWaitParts, kMostSyncPauseNanos) : 0;
    }
    return found != 0 && found <= kEnough ? pause_ : 0;
  }

 private:
  static constexpr int64_t kWindowMs = 4, kOnlyWritersMs = 16;
  static constexpr int64_t kSyncWaitParts = 6;
  static constexpr uint32_t kReadsPerMs = 30, kClients = 16;
  static constexpr uint32_t kEnough = 8;  // of a turn: more would save nothing
  static constexpr uint32_t kMostProbeDelays = 4;
  static constexpr uint32_t kManyAtOnce = 4;  // commands a read

  void Judge(int64_t now_ms) {
    const bool pays = clients_ >= kClients && reads_ >= kReadsPerMs * (now_ms - since_ms_);
    const bool pipelined = commands_ >= kManyAtOnce * uint64_t{reads_};
    many_unpipelined_ = clients_ >= kClients && !pipelined;
    pause_ = !pays ? 0 : pipelined ? kLongPauseNanos : kPauseNanos;
    probe_share_ = pays ? clients_ / 2 : 0;
    since_ms_ = now_ms;
    reads_ = clients_ = 0;
    commands_ = 0;
    if (++window_ == 0) window_ = 1;
  }

  int64_t since_ms_ = 0;
  uint32_t window_ = 1, turn_ = 0, reads_ = 0, clients_ = 0;
  uint32_t unprobed_ = 0, probe_share_ = 0, probe_delays_ = 0;
  uint64_t commands_ = 0;
  int64_t pause_ = 0;
  uint32_t turn_sync_waits_ = 0;
  int64_t sync_wait_nanos_ = 0, answered_at_once_ms_ = 0;
  bool many_unpipelined_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_GATHERING_H_
