// What a Redis or Valkey primary says about itself before PSYNC, and whether its data may replace the copy that this
// node has from an earlier process at the same address. No I/O.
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
  RedisPosition position = {};
  RedisPosition previous = {};  // how far its data follows the history before its present one
  uint64_t keys = 0, expiring_keys = 0;
  bool loading = false, has_aof = false, is_replica = false;
  bool transient = false;  // it has neither an AOF nor save points
};

// The encoded commands that ask for the facts.
std::string FactsRequest();
// Removes the replies to those commands from `in`. Returns nullopt if they are incomplete, and an error if they are
// malformed or too long.
absl::StatusOr<std::optional<PrimaryFacts>> TakeFacts(std::string_view* in);

struct CopyFacts {
  RedisPosition position = {};  // unknown after a restart of this node
  uint64_t lasting_keys = 0;    // those without a TTL
  bool refusing = false;        // an earlier attempt has found a loss
  bool promoted = false;        // this node has been a primary since it followed that one
  // The primary has not restarted, but may have other data: Sentinel has promoted it, or it has synchronized itself.
  bool replaced = false;
  // Whether more than this many keys have not expired. It may have to scan them.
  std::function<bool(uint64_t)> has_more_live_keys_than = {};
};
// Whether a restarted or replaced primary may lack writes that the copy has.
bool MayHaveLostWrites(const PrimaryFacts& primary, const CopyFacts& copy);

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_PRIMARY_FACTS_H_
