// The client connection on which one DataQuery runs. It never blocks. Used by the HTTP thread only.
#ifndef SKEIN_NODE_HTTP_QUERY_CONNECTION_H_
#define SKEIN_NODE_HTTP_QUERY_CONNECTION_H_

#include <poll.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bus/api/topology.h"
#include "bus/tls/tls.h"
#include "node/http/data_query.h"
#include "node/replication/wire/dialer.h"

namespace skein::node {

class QueryConnection {
 public:
  // Queries this node. `serve` takes ownership of a descriptor, and serves it as a client that has not logged in.
  QueryConnection(DataQuery query, const std::function<void(int fd)>& serve);
  // Queries another member, with TLS if it has a TLS port. `tls` may be null.
  QueryConnection(DataQuery query, const bus::TopologyNode& member, bus::TlsContextPtr tls);

  bool finished() const { return dialer_ == nullptr && channel_ == nullptr; }
  // Appends to `watched` the descriptors that Advance is waiting for.
  void Watch(std::vector<pollfd>* watched) const;
  // May be called at any time.
  void Advance();
  // The JSON response. It is DeadlineExceeded if the query has not finished.
  absl::StatusOr<std::string> Result() const;

 private:
  void Dial();
  void Exchange();
  void End(absl::Status status);

  DataQuery query_;
  std::unique_ptr<Dialer> dialer_;
  std::unique_ptr<FlowChannel> channel_;
  pollfd awaited_{-1, 0, 0};
  absl::Status status_ = absl::DeadlineExceededError("it has not answered in time");
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_QUERY_CONNECTION_H_
