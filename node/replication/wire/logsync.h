// The handshake of a flow: the words of LOGSYNC and of its answer. Pure. node/replication/PROTOCOL.md has the words.
#ifndef SKEIN_NODE_REPLICATION_WIRE_LOGSYNC_H_
#define SKEIN_NODE_REPLICATION_WIRE_LOGSYNC_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bus/api/capabilities.h"
#include "node/api/call.h"
#include "node/replication/wire/flow_types.h"
#include "storage/base/types.h"
#include "storage/log/effect.h"
#include "storage/log/record.h"

namespace skein::node {

inline constexpr uint32_t kFlowVersion = 9;
inline constexpr uint32_t kOldestFlowVersion = 8;
// From this version on, a replica accepts Pub/Sub messages, and is told whether its primary is transient.
inline constexpr uint32_t kMessagesFlowVersion = 9;
// From this version on, a replica gives promises for read leases, and is told the commit point when it asks.
inline constexpr uint32_t kLeaseFlowVersion = 9;

// The highest record level (storage/log/effect.h) that a replica of this flow version, or a member with these
// capabilities, can read.
static_assert(storage::kEffectLevel == 6, "a new record level needs a new flow version and a capability");
inline uint8_t LevelOf(uint32_t /*flow_version*/) { return storage::kEffectLevel; }
inline uint8_t LevelOf(bus::Capabilities) { return storage::kEffectLevel; }

inline std::string ReplicaTooOld(uint8_t needed_level) {
  return "ERR LOGSYNC: upgrade this replica first: it cannot read records of level " + std::to_string(needed_level);
}

// LOGSYNC GRAPH asks for one piece of the graph of a search index.
struct GraphRequest {
  std::string index;
  uint16_t field = 0;
  uint32_t cursor = UINT32_MAX;
};

// What a replica says of itself and of one of its shards.
struct LogsyncRequest {
  uint32_t version = kFlowVersion;
  std::string replica_id;  // 40 hex digits: the same for all flows of a replica
  std::string ip;          // announced; empty: where the connection comes from
  uint16_t port = 0;       // of its clients
  uint32_t shard = 0, shards = 1, databases = 16;
  using Kind = LogsyncRequestKind;
  Kind kind = Kind::kWhole;
  // Under write-commit quorum: the term of the replica's configuration, and the ID of its data. Else 0.
  uint64_t term = 0, copy = 0;
  storage::Lsn end = 0;
  std::vector<storage::Reign> history;
  std::optional<GraphRequest> graph;  // If it is set, only `replica_id` applies besides.
};

// argv[0] included. Not more words than a client may send before AUTH, so that it is told what is missing.
std::vector<std::string> EncodeLogsync(const LogsyncRequest& request);
// The error's message is the error reply's text, code included.
absl::StatusOr<LogsyncRequest> DecodeLogsync(Args argv);

struct LogsyncAnswer {
  using Kind = LogsyncAnswerKind;
  Kind kind = Kind::kContinue;
  uint32_t version = kFlowVersion;
  storage::Lsn common = 0;             // kParted
  uint32_t shards = 0, databases = 0;  // kShape
  storage::Lsn end = 0;                // kKnows, and the history
  std::vector<storage::Reign> history;
  std::string follows;  // kKnows: the node in the cluster that it follows, 40 hex digits; empty: none
  // kKnows: when the RDB file was saved from which the node started without a history; 0: none.
  storage::UnixMillis snapshot_ms = 0;
  storage::Lsn committed = 0;             // kKnows, from version 9: the commit point of an elected primary; otherwise 0
  std::optional<bool> transient = false;  // from version 9: see ChainSource
  std::string redis_id;                   // likewise
  bool guessed = false;                   // from version 9: see OriginBoard::NoteGuess
  std::string primary_id;                 // 40 hex digits
};
// A line without its end, as a status reply holds it.
std::string EncodeAnswer(const LogsyncAnswer& answer);
absl::StatusOr<LogsyncAnswer> DecodeAnswer(std::string_view line);

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_WIRE_LOGSYNC_H_
