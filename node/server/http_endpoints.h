// Binds http-port and https-port, and connects the HTTP server (node/http) to the node.
#ifndef SKEIN_NODE_SERVER_HTTP_ENDPOINTS_H_
#define SKEIN_NODE_SERVER_HTTP_ENDPOINTS_H_

#include <memory>

#include "absl/status/statusor.h"
#include "node/config/config.h"
#include "node/http/http_server.h"
#include "node/server/node_status.h"

namespace skein::node {

// The arguments must outlive the result.
HttpSources MakeHttpSources(const ReplicationHost* node, const LoopGroup* loops, const StatusReporter* status);

// Returns null if neither port is configured. `any_port`: uses free ports instead, for tests.
absl::StatusOr<std::unique_ptr<HttpServer>> StartHttpServer(const Config& config, bool any_port, HttpSources sources);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_HTTP_ENDPOINTS_H_
