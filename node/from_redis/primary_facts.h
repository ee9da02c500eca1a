// What a Redis or Valkey primary says about itself before PSYNC, and whether its data may replace this node's copy.
// README.md has the rule. No I/O.
#ifndef SKEIN_NODE_FROM_REDIS_PRIMARY_FACTS_H_
#define SKEIN_NODE_FROM_REDIS_PRIMARY_FACTS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "node/resp/psync_header.h"

namespace skein::node {

// The members keep their defaults if the primary refuses the commands.
struct PrimaryFacts {
  std::string run_id = {};
  std::string upstream = {};  // the address of its own primary, if it is a replica
  RedisPosition position = {};
  RedisPosition previous = {};  // how far its data follows the history before its present one
  int64_t backlog_start = -1;   // the offset after which its backlog begins; -1: it has none
  uint64_t keys = 0, expiring_keys = 0;
  bool loading = false, has_aof = false, is_replica = false, link_down = false;
  // Whether the top of the chain has neither an AOF nor save points. A replica that saves nothing leaves that open.
  std::optional<bool> transient = {};
};

// The encoded commands that ask for the facts.
std::string FactsRequest();
// Removes the replies to those commands from `in`. Returns nullopt if they are incomplete, and an error if they are
// malformed or too long.
absl::StatusOr<std::optional<PrimaryFacts>> TakeFacts(std::string_view* in);

struct CopyFacts {
  RedisPosition position = {};  // of the last write that is known
  bool exact = false;           // The copy has no later write. After a crash, it may have.
  uint64_t lasting_keys = 0;    // those without a TTL
  bool refusing = false;        // an earlier attempt has found a loss
  bool promoted = false;        // this node has been a primary since it followed that one
  bool failed_over = false;     // Sentinel has chosen this primary
  bool from_cache = false;      // both the copy and the primary's data come from a cache
  bool same_process = false;    // the copy has come from this process
  // The primary is a replica, and its own primary need not have restarted to give it a new history: it has been given
  // another one, or the stream has paused for long enough that the backlog may have expired.
  bool explains_new_history = false;
  // Whether more than this many keys have not expired. It may have to scan them.
  std::function<bool(uint64_t)> has_more_live_keys_than = {};
};
// Whether the primary may lack writes that the copy has. Without INFO, `primary.position` is that of FULLRESYNC.
bool MayHaveLostWrites(const PrimaryFacts& primary, const CopyFacts& copy);

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_PRIMARY_FACTS_H_
