// STANDBY TUNNEL: relays a connection to the ordinary port of a member, for a tool that can reach only proxy-port. The
// node adds no credentials, so the tool makes its own TLS handshake and login there.
#ifndef SKEIN_NODE_CHANGE_FEED_TUNNEL_CLIENT_H_
#define SKEIN_NODE_CHANGE_FEED_TUNNEL_CLIENT_H_

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "node/change_feed/export_client.h"

namespace skein::node {

struct TunnelTarget {
  std::string host;
  uint16_t port;
  bool tls;

  // Finds the member that the command names. The name has the form used in CLUSTER NODES, and an empty name stands for
  // this node. The message of an error is the reply to the client.
  static absl::StatusOr<TunnelTarget> Of(const Call& call);
};

class TunnelClient final : public ExportClient {
 public:
  TunnelClient(ReplicationHost* node, NewFlow connection, TunnelTarget target)
      : ExportClient(node, std::move(connection)), target_(std::move(target)) {}

  void End(std::string_view /*why*/) override { ended_ = true; }

 private:
  void ServeAndLogEnd() override;
  uint64_t unsent_bytes() const override { return 0; }
  absl::StatusOr<std::unique_ptr<FlowChannel>> Dial();
  void RelayTo(FlowChannel& member);

  const TunnelTarget target_;
  std::atomic<bool> ended_{false};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CHANGE_FEED_TUNNEL_CLIENT_H_
