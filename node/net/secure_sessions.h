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

namespace skein::node {

class LoopImpl;

class SecureSessions {
 public:
  explicit SecureSessions(LoopImpl* loop) : loop_(loop) {}

  // Its handshake can go on: it waits for its turn, once.
  void QueueHandshake(ClientSession& s);
  // It has input that its descriptor no longer tells of.
  void ReadLater(ClientSession& s);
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
  void ReadAhead();

  LoopImpl* const loop_;
  Fifo<uint64_t> handshakes_;
  std::vector<uint64_t> read_ahead_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_SECURE_SESSIONS_H_
