// Which loop serves a client. One for the node; any thread.
//
// New clients fill few loops first, so that light load wakes few threads. A session moves to another loop only when its
// own is saturated, or is running a long script.
#ifndef SKEIN_NODE_NET_CLIENT_PLACEMENT_H_
#define SKEIN_NODE_NET_CLIENT_PLACEMENT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "node/runtime/loops.h"
#include "storage/base/mutex.h"

namespace skein::node {

class Connections;

class ClientPlacement {
 public:
  explicit ClientPlacement(const Loops* loops) : loops_(loops), connections_(loops), counts_(loops->count()) {}

  PerLoop<Connections>& connections() { return connections_; }

  // Chooses the loop of a new client, and counts it there at once.
  uint32_t Place(uint32_t clients_per_loop);
  void Count(uint32_t loop, int change) { counts_[loop].fetch_add(change, std::memory_order_relaxed); }
  uint32_t count(uint32_t loop) const { return counts_[loop].load(std::memory_order_relaxed); }

  // The least loaded loop other than `from` that is not running a long script.
  std::optional<uint32_t> LeastLoaded(uint32_t from) const;
  // The loop that a saturated one should give a session to.
  std::optional<uint32_t> RebalanceTarget(uint32_t from) const;

  // A survey (a query of all loops, such as CLIENT LIST) must see each session exactly once. No session starts to move
  // during a survey, and if a move is in progress, the surveying loop queues its own part in its mailbox, behind the
  // session. Hold the token until the survey or move has finished.
  std::shared_ptr<void> BeginSurvey();
  // `post` puts the token into the message that carries the session. False: a survey is open.
  bool Move(absl::FunctionRef<void(std::shared_ptr<void>)> post);
  bool moving() const { return moves_.load(std::memory_order_acquire) != 0; }
  bool idle() const { return !moving() && surveys_.load(std::memory_order_acquire) == 0; }

 private:
  const Loops* const loops_;
  PerLoop<Connections> connections_;
  std::vector<std::atomic<uint32_t>> counts_;  // sessions, by loop
  storage::Mutex mutex_;                       // orders the start of a survey and the start of a move
  std::atomic<uint32_t> surveys_{0}, moves_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CLIENT_PLACEMENT_H_
