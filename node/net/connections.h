// The sessions of one loop: adding, parking (suspending their input), moving and closing them. Loop thread only.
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
  // Any thread. Takes a new session that ClientPlacement has counted for this loop. `internal` marks a connection that
  // the node has made to itself.
  void Hand(std::unique_ptr<ClientSession> session, bool internal = false);
  // Takes a session that this loop has created for proxy-port. If the loop is stopping, ends the session and returns
  // null.
  ClientSession* AddRelayed(std::unique_ptr<ClientSession> session);
  void Close(ClientSession& s);
  // Checks the session's close flags at the end of the batch.
  void CloseLater(ClientSession& s);
  void CloseAll();
  // Call this after each change of the configuration. If the change has closed the plain port, it closes the
  // unencrypted connections that could no longer be opened, and returns true.
  bool CloseIfPlainPortHasClosed();

  // ---- Waiting
  void Park(ClientSession& s, node::Park why);
  // Runs the client's command again, if it has left a continuation and waits for nothing else.
  void Continue(uint64_t client);
  // Resumes the session at the end of the batch, to avoid reentering its own call stack.
  void ResumeLater(ClientSession& s) { resume_later_.Push(s.st.id); }
  ClientSession* NextToResume() const { return resume_later_.empty() ? nullptr : Find(resume_later_.front()); }
  // Lets the sessions that are parked for kProgress or kScript retry.
  void OnProgress();
  void ResumeSessions();
  size_t CountPaused() const;
  bool has_work() const { return !resume_later_.empty() || io_.has_touched(); }

  // Appends a push message to the session's output, never in the middle of a reply.
  void Push(ClientSession& s, std::string_view bytes);
  // Sends pushed messages and released replies, and closes the sessions that are marked for closing.
  void FlushPending();

  // ---- Moving to other loops
  // Whether the session can move to another loop instead of being parked for kScript.
  bool CanMove(const ClientSession& s) const {
    return s.movable() && placement_->LeastLoaded(loop_->index()).has_value();
  }
  void MoveScriptWaiters();
  // Must not be called while the session's input is being executed. Returns false if the session has not moved.
  bool Move(ClientSession& s, uint32_t target);

  // Applies timeouts and soft limits, and moves a session to another loop if this one is saturated.
  void Tick();

 private:
  // Takes ownership of the session. Returns false if it had to be closed instead.
  bool Attach(std::unique_ptr<ClientSession> session);
  // Unregisters the session and stops polling its descriptor.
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
  std::vector<std::unique_ptr<ClientSession>> ended_;  // closed sessions without a socket; freed at the next tick
  std::vector<uint64_t> close_later_, paused_, awaiting_progress_, awaiting_script_;
  Fifo<uint64_t> resume_later_;
  Timer pause_timer_;
  bool paused_writes_only_ = false;  // the CLIENT PAUSE mode when the last of paused_ was parked
  bool tls_only_ = false;            // The node had only a TLS port at the last change of the configuration.
  size_t scan_next_ = 0;
  int64_t rebalanced_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CONNECTIONS_H_
