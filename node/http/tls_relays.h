// Terminates TLS for https-port. Each connection is relayed to a socket pair, whose other end the HTTP server treats as
// a plain connection. libmicrohttpd's own TLS is GnuTLS, which could not follow the tls-* directives.
//
// Used by the HTTP thread only. The server limits and times out the connections: a relay ends when the server has
// closed its end and the response has been sent.
#ifndef SKEIN_NODE_HTTP_TLS_RELAYS_H_
#define SKEIN_NODE_HTTP_TLS_RELAYS_H_

#include <poll.h>

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "bus/link/socket.h"
#include "bus/tls/tls.h"

namespace skein::node {

class TlsRelays {
 public:
  TlsRelays();
  ~TlsRelays();

  // Returns the plain end of a new connection, which the caller owns, or -1 if no descriptors are left.
  int Add(bus::Fd client, bus::TlsContextPtr context);
  // Whether `fd` was returned by Add, as opposed to being a plain TCP connection.
  static bool IsRelayed(int fd);

  // Appends what to poll for. Pass those entries to Pump before the next Add.
  void Watch(std::vector<pollfd>* watched) const;
  void Pump(std::span<const pollfd> polled, int64_t now_ms);

 private:
  class Relay;
  std::vector<std::unique_ptr<Relay>> relays_;  // oldest first
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_TLS_RELAYS_H_
