// Opens a TCP connection, with TLS if asked, without ever blocking. Replication drives it from an event loop, and
// migration from a thread that waits.
#ifndef SKEIN_NODE_REPLICATION_WIRE_DIALER_H_
#define SKEIN_NODE_REPLICATION_WIRE_DIALER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "bus/tls/tls.h"
#include "node/replication/wire/flow_channel.h"

namespace skein::node {

class Dialer {
 public:
  // What to wait for before the next Advance.
  enum class Next : uint8_t { kDone, kReadable, kWritable };

  static bool IsAddress(const std::string& host);

  // `ip` is the numeric address of `host`, and `tls` null for plain TCP. `source` is the local address to connect
  // from. If it is empty or cannot be used, the routing table chooses one.
  Dialer(std::string host, std::string ip, std::string port, bus::TlsContextPtr tls, std::string source = {})
      : host_(std::move(host)),
        ip_(std::move(ip)),
        port_(std::move(port)),
        source_(std::move(source)),
        tls_(std::move(tls)) {}

  // Requires a certificate for `host` even if that is an IP address. A host name is always verified.
  void VerifyAddress() { verifies_address_ = true; }

  // Returns Unavailable if the address cannot be reached or refuses the connection.
  absl::StatusOr<Next> Advance();
  // Valid only after the first Advance.
  int fd() const { return channel_->fd(); }
  // Call only after Advance has returned kDone.
  std::unique_ptr<FlowChannel> TakeChannel() { return std::move(channel_); }

 private:
  absl::StatusOr<Next> Connect();

  const std::string host_, ip_, port_, source_;
  const bus::TlsContextPtr tls_;
  bool verifies_address_ = false;
  std::unique_ptr<FlowChannel> channel_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_WIRE_DIALER_H_
