// A blocking connection to the other end of MIGRATE or of a slot flow. Never use it on an event loop.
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
  bus::TlsContextPtr tls;         // null: plain TCP
  bool verifies_address = false;  // see Dialer::VerifyAddress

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
  // Reads an error, or a reply of type `sign` ('+' or ':'). The result includes the type byte but not the CRLF.
  // DataLoss if the target has sent anything else.
  absl::StatusOr<std::string> ReadReply(Patience patience, char sign = '+');
  // Reads exactly `size` bytes. Resident memory grows only as they arrive.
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
