// A connection to the other end of MIGRATE or of a slot flow. Its calls wait, so it never belongs to a loop.
#ifndef SKEIN_NODE_MIGRATION_TARGET_LINK_H_
#define SKEIN_NODE_MIGRATION_TARGET_LINK_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bus/tls/tls.h"
#include "node/replication/wire/flow_channel.h"

namespace skein::node {

struct MigrateTarget {
  std::string host, port;
  bus::TlsContextPtr tls;  // null: plain TCP

  bool operator==(const MigrateTarget&) const = default;
};

// A wait ends with DeadlineExceeded after `timeout_ms` without progress, and with Cancelled soon after `cancel` is set.
struct Patience {
  int64_t timeout_ms;
  const std::atomic<bool>* cancel;
};

class TargetLink {
 public:
  explicit TargetLink(std::unique_ptr<FlowChannel> accepted = nullptr) : channel_(std::move(accepted)) {}
  // Tries the addresses of the host in turn. Unavailable: the last one has refused the connection.
  static absl::StatusOr<TargetLink> Dial(const MigrateTarget& target, Patience patience);

  // These give Unavailable when the connection has broken.
  absl::Status Write(std::string_view bytes, Patience patience);
  // A status or an error reply with its sign, without the line end. DataLoss: the target has sent something else.
  // With the `sign` ':', an integer is expected instead of a status.
  absl::StatusOr<std::string> ReadReply(Patience patience, char sign = '+');
  // Exactly so many bytes. Memory is taken as they arrive.
  absl::Status Read(size_t size, Patience patience, std::string* bytes);

 private:
  absl::StatusOr<size_t> ReadSome(char* to, size_t room, Patience patience);
  absl::Status Connect(const std::string& ip, const MigrateTarget& target, Patience patience);
  absl::Status Await(bool writing, Patience patience) const;

  std::unique_ptr<FlowChannel> channel_;
  std::string in_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_TARGET_LINK_H_
