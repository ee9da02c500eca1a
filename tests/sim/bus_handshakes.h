// TLS handshakes, which the real HandshakeTurns admits as in bus/link/links_turns.cc. Each node has one worker. A
// handshake occupies that of the acceptor, and then that of the dialer.
#ifndef SKEIN_TESTS_SIM_BUS_HANDSHAKES_H_
#define SKEIN_TESTS_SIM_BUS_HANDSHAKES_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "bus/link/handshake_turns.h"
#include "tests/sim/world.h"

namespace skein::sim {

class SimHandshakes {
 public:
  // `world` must outlive this. `cost_us` is the CPU time at each end.
  SimHandshakes(World* world, int nodes, int64_t cost_us);

  // Calls `done` later. Its argument is false after a timeout or a crash, and true also if nobody listens at `ip`.
  void Connect(int from, const std::string& ip, bus::DialPriority priority, std::function<void(bool)> done);
  void Crash(int n);

  uint64_t completed() const { return completed_; }
  // Those that have timed out although both nodes were running.
  uint64_t abandoned() const { return abandoned_; }

 private:
  using Id = bus::HandshakeTurns::Id;
  struct Attempt {
    int from, to;  // `to` is -1 until the dialer has its turn
    std::string ip;
    std::function<void(bool)> done;
  };
  struct Worker {
    bus::HandshakeTurns turns;
    int64_t busy_until_us = 0, grant_ms = INT64_MAX;
  };

  Worker NewWorker();
  void ScheduleGrant(int n);
  void Dial(Id id);
  void Accept(Id id);
  // These two skip `next` if the attempt has ended by then.
  void Compute(int n, Id id, std::function<void()> next);
  void After(int64_t ms, Id id, std::function<void()> next);
  void End(Id id, bool answered);

  World& world_;
  const int64_t cost_us_;
  std::vector<Worker> workers_;
  absl::node_hash_map<Id, Attempt> attempts_;
  Id last_id_ = 0;
  uint64_t completed_ = 0, abandoned_ = 0;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_BUS_HANDSHAKES_H_
