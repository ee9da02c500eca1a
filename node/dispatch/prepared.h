// One parsed command of a pipelined batch, and what has been found out about it before it runs.
#ifndef SKEIN_NODE_DISPATCH_PREPARED_H_
#define SKEIN_NODE_DISPATCH_PREPARED_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "node/api/call.h"
#include "node/api/session.h"
#include "node/config/config.h"
#include "node/shards/shard_work.h"
#include "node/stats/command_infos.h"
#include "storage/shard/shard.h"

namespace skein::node {

struct Prepared {
  enum class Kind : uint8_t {
    // Errors that do not depend on the state of the node. kHostile is an HTTP request (POST or Host:).
    kUnknown,
    kArity,
    kNoAuth,
    kHostile,
    // The command names keys in several slots.
    kCrossSlot,
    kSession,  // also a data command whose arguments select no storage shard, and which only writes an error
    kAllShards,
    kShard,
  };

  bool recognized() const { return kind > Kind::kHostile; }
  const CommandSpec& spec() const { return *info->stats.spec; }
  ShardWork Work(const Caller& caller, Args argv) const {
    return {.spec = info->stats.spec,
            .judged_as = info->stats.spec,
            .caller = caller,
            .argv = argv,
            .first_key = key_index >= 0 ? &*key : nullptr,
            .slot = routed ? slot : storage::kNoSlot,
            .multiple_keys = multiple_keys,
            .further_keys = further_keys};
  }

  CommandInfo* info;  // null if the command is unknown, or must not be timed as a call
  uint32_t argv_begin, argc;
  size_t begin, end;  // bytes of the input
  Kind kind;
  bool multiple_keys;
  bool routed;    // Only the owner of `slot` may serve the command, which has keys or works on a whole database.
  uint16_t slot;  // selects the storage shard; may be kNoSlot
  uint32_t shard;
  int32_t key_index;  // of its first key; -1: none
  std::optional<storage::Key> key;
  std::span<const storage::Key> further_keys;  // see Call
};

// Fills in all fields of `p` except the positions in the input. `info` is null if the command is unknown. `positions`
// is scratch space.
void Prepare(Args argv, CommandInfo* info, bool authenticated, uint32_t db, const Config& config, uint32_t shards,
             std::vector<uint32_t>* positions, Prepared* p);

// Whether a replica sends this command to begin a flow.
bool IsReplicationHandshake(Args argv);

// The result of trying to execute a command.
enum class Outcome : uint8_t {
  kDone,
  kAgain,  // not executed; the session is parked and will retry
  kStop,   // executed; the session waits for a deferred reply
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_PREPARED_H_
