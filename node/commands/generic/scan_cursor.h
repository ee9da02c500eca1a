// The cursors of SCAN, CLUSTERSCAN, HSCAN, SSCAN and ZSCAN.
//
// A scan goes in the order of hashes, whose seed each process chooses at random, so a position means nothing to another
// process. A cursor therefore names the process that issued it, and any other process restarts the scan. The cursor
// counts these restarts, because a client that alternates between nodes would otherwise never finish.
//
//     bits 0..13    the low bits of the position, which are the slot in a scan of keys
//     bits 14..32   a fingerprint, never 0, of the process and its number of storage shards, which a replica can change
//     bits 33..50   the rest of the position
//     bits 51..52   the number of restarts
//
// The higher bits stay clear, because some clients keep a cursor in a double. The fields that are usually small come
// last, because Lua prints only 14 digits of a number.
#ifndef SKEIN_NODE_COMMANDS_GENERIC_SCAN_CURSOR_H_
#define SKEIN_NODE_COMMANDS_GENERIC_SCAN_CURSOR_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "node/api/node.h"

namespace skein::node {

class ScanCursor {
 public:
  static constexpr int kPositionBits = 32;
  static constexpr std::string_view kTooManyRestarts =
      "ERR the scan has moved between nodes too often to finish; start again with cursor 0, and stay on one node";

  ScanCursor() = default;
  // `number` comes from a client. `known_foreign`: the caller knows that another process has issued it.
  ScanCursor(const Node& node, uint64_t number, bool known_foreign = false);

  // Where this call starts.
  uint64_t position() const { return position_; }
  // How many elements this call visits if the client asks for `count`. Each restart visits more, so that a scan
  // of up to a million elements ends however often it moves.
  int64_t Count(int64_t count) const;
  // The cursor for the position at which this call has stopped; 0 stays 0. If there is none, reply kTooManyRestarts.
  std::optional<uint64_t> Next(uint64_t position) const;
  // Call when the scan has passed a point that no restart goes back beyond.
  void ForgetRestarts() { restarts_ = 0; }

 private:
  uint64_t fingerprint_ = 0, position_ = 0, restarts_ = 0;
  bool restarted_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_GENERIC_SCAN_CURSOR_H_
