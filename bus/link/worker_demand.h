// Chooses the number of I/O workers for bus-io-threads auto. It uses the I/O time of all threads, so adding workers
// does not hide the load. The caller supplies all times. Workers start at once if I/O delays the bus thread (a burst of
// TLS handshakes), or under sustained load. They stop after an idle period, which grows if they were needed again soon
// after the last stop.
#ifndef SKEIN_BUS_LINK_WORKER_DEMAND_H_
#define SKEIN_BUS_LINK_WORKER_DEMAND_H_

#include <cstddef>
#include <cstdint>

namespace skein::bus {

class WorkerDemand {
 public:
  // The I/O time in one iteration of the bus thread that noticeably delays other work.
  static constexpr int64_t kLongTurnNs = 5'000'000;
  // Fractions of a core: the load that starts workers, the load that keeps them, and the load per worker.
  static constexpr double kComes = 0.15, kStays = 0.04, kEach = 0.6;
  static constexpr int kLasts = 3;  // consecutive ticks that count as sustained load
  static constexpr int64_t kLongestPatienceMs = 300'000;

  // Uses at most `most` workers, and stops them after `patience_ms` without demand.
  WorkerDemand(size_t most, int64_t patience_ms)
      : most_(most), least_patience_ms_(patience_ms), patience_ms_(patience_ms) {}

  // The current iteration has exceeded kLongTurnNs. Returns the number of workers needed.
  size_t LongTurn(int64_t now_ms);
  // Every 100 ms or so: the CPU time that I/O has taken since the last call, on all threads.
  size_t Tick(int64_t now_ms, int64_t io_ns);

 private:
  void Raise(size_t to, int64_t now_ms);

  const size_t most_;
  const int64_t least_patience_ms_;
  int64_t patience_ms_;
  size_t wanted_ = 0;
  size_t needed_ = 0;     // the most that a tick has needed since until_ms_ was set
  int64_t until_ms_ = 0;  // no worker stops before this time
  int64_t last_ms_ = -1;  // the time of the last tick
  int64_t left_ms_ = -1;  // when the last worker stopped
  int lasts_ = 0;         // ticks in a row that asked for more
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_LINK_WORKER_DEMAND_H_
