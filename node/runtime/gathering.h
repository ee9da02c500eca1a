// Whether a loop lets its clients' requests come together for a moment before it looks for them.
//
// Where many clients have a request under way each, being woken for every one costs more than to answer it. If they
// come some at a time, all are served sooner. A loop with few clients or few requests, or one that has found enough in
// its last turn, looks at once.
// Who sends many commands at a time feels a pause less, and comes less often: there it is longer.
#ifndef SKEIN_NODE_RUNTIME_GATHERING_H_
#define SKEIN_NODE_RUNTIME_GATHERING_H_

#include <cstddef>
#include <cstdint>

namespace skein::node {

class Gathering {
 public:
  static constexpr int64_t kPauseNanos = 50'000, kLongPauseNanos = 150'000;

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

  // Under write-commit quorum, when replies need a probe at the end of a turn: whether the loop first pauses for
  // kPauseNanos and reads again. A probe costs as much as several reads, so a busy loop lets half of its clients share
  // one.
  bool DelaysProbe() {
    if (unprobed_ < probe_share_ && probe_delays_++ < kMostProbeDelays) return true;
    unprobed_ = probe_delays_ = 0;
    return false;
  }
  bool delays_probe() const { return probe_delays_ != 0; }

  // At the end of a turn: how long to wait, or 0.
  int64_t PauseNanos(int64_t now_ms) {
    if (now_ms >= since_ms_ + kWindowMs) Judge(now_ms);
    const uint32_t found = turn_;
    turn_ = 0;
    return found != 0 && found <= kEnough ? pause_ : 0;
  }

 private:
  static constexpr int64_t kWindowMs = 4;
  static constexpr uint32_t kReadsPerMs = 30, kClients = 16;
  static constexpr uint32_t kEnough = 8;  // of a turn: more would save nothing
  static constexpr uint32_t kMostProbeDelays = 4;
  static constexpr uint32_t kManyAtOnce = 4;  // commands a read

  void Judge(int64_t now_ms) {
    const bool pays = clients_ >= kClients && reads_ >= kReadsPerMs * (now_ms - since_ms_);
    pause_ = !pays ? 0 : commands_ >= kManyAtOnce * uint64_t{reads_} ? kLongPauseNanos : kPauseNanos;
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
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_GATHERING_H_
