// Numeric SCAN cursors that a client may bring to another process, after a failover or a migration.
//
// A position in a table depends on the process's hash seed, so the cursor carries a fingerprint of the process above
// the position. Any other process scans the slot again from its start.
#ifndef SKEIN_NODE_COMMANDS_GENERIC_SCAN_CURSOR_H_
#define SKEIN_NODE_COMMANDS_GENERIC_SCAN_CURSOR_H_

#include <cstdint>
#include <functional>
#include <string_view>

#include "storage/keyspace/keyspace.h"

namespace skein::node {

// Some clients keep a cursor in a double, which holds integers of this many bits exactly.
inline constexpr int kClientCursorBits = 53;

class PortableCursors {
 public:
  explicit PortableCursors(std::string_view run_id)
      : fingerprint_(std::hash<std::string_view>()(run_id) % (uint64_t{1} << (kClientCursorBits - kPositionBits))) {}

  // `position` is a cursor of storage::Shard::Scan. 0 stays 0.
  uint64_t CursorOf(uint64_t position) const { return position == 0 ? 0 : fingerprint_ << kPositionBits | position; }
  uint64_t PositionOf(uint64_t cursor) const {
    return cursor >> kPositionBits == fingerprint_ ? cursor % (uint64_t{1} << kPositionBits) : 0;
  }

 private:
  static constexpr int kPositionBits = storage::Database::kScanCursorBits;

  uint64_t fingerprint_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_GENERIC_SCAN_CURSOR_H_
