// Decides when each TLS handshake may begin, so that a node begins no more of them than it can finish. It does no I/O,
// and the caller supplies all times.
//
// A handshake consists of steps, which use the CPU, and waits for the peer between them. Only its first step needs a
// turn, and each direction has its own turns:
//
// * An inbound handshake asks for a turn when its first bytes have arrived, and keeps it for one step, in which the
//   acceptor signs. It never holds a turn while it waits for a peer, so nodes cannot deadlock.
// * An outbound handshake keeps its turn from before it connects until it ends. If that takes much longer than this
//   node's own steps, the peer is dead, distant or busy. The turn then lapses, and the handshake continues without it.
#ifndef SKEIN_BUS_LINK_HANDSHAKE_TURNS_H_
#define SKEIN_BUS_LINK_HANDSHAKE_TURNS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <tuple>
#include <vector>

#include "bus/api/dial_priority.h"

namespace skein::bus {

// The caller's limits on connections bound the queues.
class HandshakeTurns {
 public:
  using Id = uint64_t;
  static constexpr size_t kTurnsPerWorker = 2;  // in each direction
  // Urgent dials may exceed the outbound turns by this number, and those within the shard by twice this number.
  static constexpr size_t kReservedTurns = 8;

  // Nodes need different seeds, or they would all dial the same peer at the same time.
  explicit HandshakeTurns(uint32_t seed) : random_(seed) {}

  // Sets the number of threads that run steps. Zero counts as one.
  void SetWorkers(size_t workers);

  void AddOutbound(Id id, DialPriority priority, int64_t now_ms);
  // Inbound handshakes begin in the order of their IDs.
  void AddInbound(Id id, int64_t now_ms);
  // Returns the handshakes that begin now.
  std::vector<Id> Grant(int64_t now_ms);
  // Returns when to call Grant if nothing else happens, or nothing if only another event can free a turn.
  std::optional<int64_t> NextGrantMs(int64_t now_ms) const;

  // Report every step. Its duration includes the wait for a worker and for a core.
  void OnStepBegun(Id id, int64_t now_ms) { steps_[id] = now_ms; }
  void OnStepDone(Id id, int64_t now_ms);
  // The handshake has succeeded, failed or been cancelled. Unknown IDs are ignored.
  void Remove(Id id);

  size_t waiting() const { return outbound_queue_.size() + inbound_queue_.size(); }
  size_t waiting_inbound() const { return inbound_queue_.size(); }
  // Returns for how long there have been waiting handshakes without a break.
  int64_t BacklogMs(int64_t now_ms) const { return waiting() == 0 ? 0 : now_ms - backlog_since_ms_; }

 private:
  using Place = std::tuple<DialPriority, int64_t, Id>;

  bool MayAccept() const { return !inbound_queue_.empty() && inbound_turns_.size() < turns_; }
  bool MayDial() const;
  // Returns how long an outbound handshake keeps its turn.
  int64_t TurnMs(int64_t now_ms) const;

  std::minstd_rand random_;
  size_t turns_ = kTurnsPerWorker;
  std::set<Place> outbound_queue_;
  std::map<Id, Place> places_;
  std::set<Id> inbound_queue_, inbound_turns_;
  std::map<Id, int64_t> outbound_turns_, steps_;  // with the times at which they began
  double slow_step_ms_ = 25;                      // the longest recent step, which decays with each step and lapse
  int64_t backlog_since_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_LINK_HANDSHAKE_TURNS_H_
