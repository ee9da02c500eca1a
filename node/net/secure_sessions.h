// Sessions of a loop that speak TLS and have something to do that their descriptors do not tell of. The loop's thread.
//
// A handshake costs as much as thousands of commands. The sessions whose handshake can go on stand in a queue, each at
// most once, and a turn of the loop serves a slice of it; so a storm of connections does not hold up the clients that
// are there. Those for which OpenSSL has read ahead stand in a list, and are read from once a turn.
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

  // Its handshake can go on: it waits for its turn, once.
  void QueueHandshake(ClientSession& s);
  // What its descriptor is watched for, if a plain one's would be for `events`. Input that has been read ahead, which
  // the descriptor no longer tells of, is remembered.
  uint8_t Events(ClientSession& s, uint8_t events);
  // Once a turn.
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
