// Where a storage shard's data came from, and what a full synchronization would do to it. No I/O.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_DATA_ORIGIN_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_DATA_ORIGIN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/copies/log_version.h"
#include "node/replication/recovery/discard_policy.h"
#include "node/replication/replication.h"
#include "storage/log/position.h"
#include "storage/log/record.h"

namespace skein::node {

// The version of a log with this history that ends at `end`.
bus::copies::LogVersion VersionOf(const std::vector<storage::Reign>& history, storage::Lsn end);

// These take the place of the run ID of a standalone node that may have the only copy of some writes: it has been a
// primary, or has refused a primary that lacks them, or both.
inline constexpr char kPromotedRunId[] = "promoted", kKeptRunId[] = "kept", kPromotedAndKeptRunId[] = "promoted-kept";
// Precedes the run ID of a Redis or Valkey server.
inline constexpr char kRedisRunIdPrefix[] = "redis-";

// The top of a chain of standalone replicas. Each link of the chain passes it on.
struct ChainSource {
  // It is a cache, which is expected to restart empty. nullopt: it does not say.
  std::optional<bool> transient = {};
  // If it is Redis or Valkey: an ID under which its data only moves forward, so a later copy has every write.
  std::string redis_id = {};
};

// Whether a copy has come from a cache, and a cache offers to replace it. Both must hold, because a replica that saves
// nothing may restart as an empty primary. A source that does not say is taken to be configured like this node.
inline bool StaysCache(const ChainSource& copy, const ChainSource& offer, bool own_transient) {
  return copy.transient.value_or(own_transient) && offer.transient.value_or(own_transient);
}

// How far the stream of a Redis or Valkey primary had been applied at the last write.
struct RedisMark {
  std::string replid = {};
  int64_t offset = 0;
  storage::Lsn lsn = 0;  // A log that has data beyond this LSN has come further.
};

struct DataOrigin {
  std::string shard_id;    // as in CLUSTER MYSHARDID; empty outside a cluster
  std::string primary_id;  // the Upstream::name of the node that served the data, which may be this one
  std::string run_id;      // of that node's process
  std::vector<storage::Reign> history;
  int64_t current_ms = 0;  // when the data was last known to be current; CLOCK_MONOTONIC, negative before a reboot
  storage::UnixMillis changed_ms = 0;  // of the last write received, by the primary's clock; 0: unknown
  // Standalone: the operator has chosen the present primary since, and so accepts whatever data it has.
  bool waived = false;
  bool failed_over = false;  // Sentinel has chosen the present primary since.
  bool from_file = false;    // The node has not replicated since it started, so its data may be of any age.
  ChainSource source = {};
  RedisMark redis = {};

  bool known() const { return !run_id.empty(); }
  bool kept() const { return run_id.ends_with(kKeptRunId); }
  bool promoted() const { return run_id.starts_with(kPromotedRunId); }
  bool may_be_unique() const { return kept() || promoted(); }
  // In hexadecimal; empty without a history.
  std::string first_reign() const { return history.empty() ? std::string() : history.front().IdHex(); }
};

// Classifies a full synchronization from process `run_id` of `primary`. Returns nullopt if the logs must decide.
std::optional<Replacement> JudgeByIdentity(const DataOrigin& origin, const Upstream& primary,
                                           const std::string& run_id);
// Judges the remaining cases in a cluster. `history` is the primary's.
Replacement JudgeByHistory(const DataOrigin& origin, const Upstream& primary,
                           const std::vector<storage::Reign>& history);

// Moves a position back over the reign and time records at the end of the log. Another log that reaches the result
// lacks no write.
storage::LogPosition PositionOfData(storage::LogPosition position);
// A promotion raises the epoch. A restart begins a reign that has epoch 0, or is marked as restored.
bool IsPromotion(const storage::Reign& reign);
// Whether a standalone primary lacks records that its replica has, other than by the promotion of a lagging node.
bool HasLostRecords(const storage::LogPosition& primary, const storage::LogPosition& replica);

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_DATA_ORIGIN_H_
