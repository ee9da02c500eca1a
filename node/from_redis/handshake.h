// The replica's side of REPLCONF and PSYNC, without I/O.
#ifndef SKEIN_NODE_FROM_REDIS_HANDSHAKE_H_
#define SKEIN_NODE_FROM_REDIS_HANDSHAKE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/resp/psync_header.h"
#include "node/resp/rdb_transfer.h"

namespace skein::node {

// The longest line that a primary may send before the RDB file.
inline constexpr size_t kMaxPsyncLine = 4096;

// Removes the next line from `in`, after the newlines that a busy primary sends as keepalives. Nothing if it is
// incomplete; an error if it is too long.
absl::StatusOr<std::optional<std::string_view>> TakePsyncLine(std::string_view* in);

// Text from the primary, shortened and escaped for the log and INFO.
std::string PrintableText(std::string_view text);

// The REPLCONF commands to send first. Each gets a reply of one line, and errors can be ignored. `ip` may be empty.
// Only Valkey accepts the last one. Without `compressed`, they ask for an RDB file that is larger but faster to write.
std::vector<std::vector<std::string>> ReplconfCommands(const std::string& ip, uint16_t port, bool compressed);

// ParsePsyncHeader, with checks of the ID and the offset. Unavailable if the primary may accept the request soon.
absl::StatusOr<PsyncReply> ParsePsyncReply(std::string_view line, const RedisPosition& asked);

// RdbTransfer::Begin, but an empty file is an error too.
absl::StatusOr<RdbTransfer> BeginRdbTransfer(std::string_view line);

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_HANDSHAKE_H_
