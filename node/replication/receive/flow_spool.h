// The bytes that follow a snapshot on a replica's flow, until they can be applied. Reading them early keeps the primary
// below its output buffer limit while other snapshots arrive and all are loaded. The flow's loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FLOW_SPOOL_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FLOW_SPOOL_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/replication/send/spill_file.h"
#include "node/replication/wire/flow_channel.h"
#include "node/util/buffer.h"

namespace skein::node {

class FlowSpool {
 public:
  // All but the last piece is stored in a SpillFile in `dir`. If that cannot be written, the spool buffers up to
  // kMemoryBytes / `flows` in memory and then stops reading from the primary.
  FlowSpool(std::string dir, uint32_t flows)
      : file_(std::move(dir)), tail_limit_(std::max(kPieceBytes, kMemoryBytes / flows)) {}

  // Reads up to one piece from the connection, and returns its size.
  size_t Fill(FlowChannel& channel);
  // Moves the oldest piece to `out`, or all that is in memory.
  absl::Status Take(Buffer* out);
  // Copies up to one piece, from `skip` bytes after the oldest.
  absl::StatusOr<std::string> Peek(uint64_t skip) const;

  bool empty() const { return read_ == written_ && tail_.empty(); }
  bool wants_input() const { return !closed_ && tail_.size() < tail_limit_; }
  // Whether the connection has ended.
  bool closed() const { return closed_; }

 private:
  static constexpr size_t kPieceBytes = size_t{256} << 10;
  static constexpr size_t kMemoryBytes = size_t{16} << 20;

  SpillFile file_;
  const size_t tail_limit_;
  uint64_t read_ = 0, written_ = 0;  // offsets in the file
  Buffer tail_;                      // follows the file
  std::vector<char> piece_;
  bool closed_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FLOW_SPOOL_H_
