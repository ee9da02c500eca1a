// The sessions of one loop: how they begin, wait, move and end. The loop's thread.
#ifndef SKEIN_NODE_NET_CONNECTIONS_H_
#define SKEIN_NODE_NET_CONNECTIONS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "bus/tls/tls.h"
#include "node/net/client_placement.h"
#include "node/net/client_session.h"
#include "node/net/connection_handler.h"
#include "node/net/secure_sessions.h"
#include "node/net/session_io.h"
#include "node/net/session_limits.h"
#include "node/runtime/event_loop.h"
#include "node/runtime/timer.h"
#include "node/util/fifo.h"

namespace skein::node {

class Connections {
 public:
  Connections(EventLoop* loop, ClientPlacement* placement, ClientMemory* memory, ConnectionHandler* handler);

  SessionIo& io() { return io_; }
  SessionLimits& limits() { return limits_; }
  SecureSessions& secure() { return secure_; }
  ClientPlacement& placement() { return *placement_; }
  const std::vector<ClientSession*>& sessions() const { return sessions_; }
  ClientSession* Find(uint64_t id) const {
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : found->second;
  }

  // ---- Beginning and end
  // Any thread. Takes a new session that ClientPlacement has counted for this loop. `internal`: this node itself.
  void Hand(std::unique_ptr<ClientSession> session, bool internal = false);
  // Takes a session that this loop has made for proxy-port. Null: the loop is stopping, and the session has ended.
  ClientSession* AddRelayed(std::unique_ptr<ClientSession> session);
  void Close(ClientSession& s);
  // Looks at its close flags at the end of the batch.
  void CloseLater(ClientSession& s);
  void CloseAll();

  // ---- Waiting
  void Park(ClientSession& s, node::Park why);
  // At the end of the batch, not inside its own call stack.
  void ResumeLater(ClientSession& s) { resume_later_.Push(s.st.id); }
  ClientSession* NextToResume() const { return resume_later_.empty() ? nullptr : Find(resume_later_.front()); }
  // Those that are parked for kProgress, or for kScript, try again.
  void OnProgress();
  void ResumeSessions();
  size_t CountPaused() const;
  bool has_work() const { return !resume_later_.empty() || io_.has_touched(); }

  // Appends to what the session gets, outside of any reply.
  void Push(ClientSession& s, std::string_view bytes);
  // Sends what has been pushed or released, and closes what is to be closed.
  void FlushPending();

  // ---- Moving to other loops
  // Whether a session that would be parked for kScript has somewhere to go.
  bool CanMove(const ClientSession& s) const {
    return s.movable() && placement_->LeastLoaded(loop_->index()).has_value();
  }
  void MoveScriptWaiters();
  // Not while its input is being executed. False: it stays.
  bool Move(ClientSession& s, uint32_t target);

  // Applies timeouts and soft limits, and gives a session away if the loop is saturated.
  void Tick();

 private:
  // Takes ownership. False: the session has been closed instead.
  bool Attach(std::unique_ptr<ClientSession> session);
  // Takes it out of the lists. Its descriptor is no longer watched.
  void Remove(ClientSession& s, bool destroy);
  void Rebalance();
  void ScanSessions();
  // Updates the memory statistics of the loop.
  void Measure(ClientSession& s);
  void OnPauseTimer();

  EventLoop* const loop_;
  ClientPlacement* const placement_;
  ConnectionHandler* const handler_;
  SessionIo io_;
  SessionLimits limits_;
  SecureSessions secure_;

  std::vector<ClientSession*> sessions_;
  std::unordered_map<uint64_t, ClientSession*> by_id_;
  std::vector<std::unique_ptr<ClientSession>> ended_;  // without a socket; freed with the next tick
  std::vector<uint64_t> close_later_, paused_, awaiting_progress_, awaiting_script_;
  Fifo<uint64_t> resume_later_;
  Timer pause_timer_;
  bool paused_writes_only_ = false;  // when the last of paused_ was parked
  size_t scan_next_ = 0;
  int64_t rebalanced_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CONNECTIONS_H_
