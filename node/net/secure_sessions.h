// Schedules the TLS work of a loop's sessions that polling does not report. Loop thread only.
//
// A handshake costs as much as thousands of commands. Sessions whose handshake can proceed are queued, and each loop
// iteration serves only part of the queue, so a connection storm does not stall established clients. Sessions with
// input that OpenSSL has read ahead are read once per iteration.
#ifndef SKEIN_NODE_NET_SECURE_SESSIONS_H_
#define SKEIN_NODE_NET_SECURE_SESSIONS_H_

#include <cstdint>
#include <vector>

#include "node/net/client_session.h"
#include "node/runtime/event_loop.h"

namespace skein::node {

class SecureSessions {
 public:
  SecureSessions(EventLoop* loop, Connections* connections) : loop_(loop), connections_(connections) {}

  // Queues a session whose handshake can proceed, unless it is already queued.
  void QueueHandshake(ClientSession& s);
  // Translates the poll events of a plain connection into those that TLS needs. Also schedules input that has been read
  // ahead, which polling no longer reports.
  uint8_t Events(ClientSession& s, uint8_t events);
  // Call once per loop iteration.
  void Serve() {
    if (!handshakes_.empty()) ShakeHands();
    if (!read_ahead_.empty()) ReadAhead();
  }
  // Whether its handshake has taken longer than tls-handshake-timeout.
  bool HandshakeOverdue(const ClientSession& s) const;

 private:
  void ShakeHands();
  void ShakeHands(ClientSession& s);
  void ReadLater(ClientSession& s);
  void ReadAhead();

  EventLoop* const loop_;
  Connections* const connections_;
  Fifo<uint64_t> handshakes_;
  std::vector<uint64_t> read_ahead_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_SECURE_SESSIONS_H_
