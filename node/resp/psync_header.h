// PSYNC and the first line of its reply, without I/O. rdb_transfer.h reads what follows FULLRESYNC.
#ifndef SKEIN_NODE_RESP_PSYNC_HEADER_H_
#define SKEIN_NODE_RESP_PSYNC_HEADER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace skein::node {

// A position in the replication stream of a Redis or Valkey primary.
struct RedisPosition {
  std::string replid;  // empty: there has been no synchronization
  int64_t offset = 0;  // of the last byte that has been applied
};

// The replication IDs that Skein gives its Redis replicas begin with the same digits as long as its data only moves
// forward. The other digits are random.
inline constexpr size_t kSourceDigits = 24;

// Asks for the stream after `position`, or for a full synchronization if that has no ID.
std::vector<std::string> PsyncCommand(const RedisPosition& position);

struct PsyncReply {
  bool full = false;
  RedisPosition position;  // from which the stream continues
};

// Parses "+FULLRESYNC ID OFFSET" or "+CONTINUE [ID]". `asked` is what PsyncCommand was given. Returns nullopt for any
// other line, including an error reply.
std::optional<PsyncReply> ParsePsyncHeader(std::string_view line, const RedisPosition& asked);

}  // namespace skein::node

#endif  // SKEIN_NODE_RESP_PSYNC_HEADER_H_
