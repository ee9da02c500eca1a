// The inputs, events and effects of RoleMachine. RoleDriver and the simulator drive it.
#ifndef SKEIN_NODE_REPLICATION_ROLE_ROLE_MESSAGES_H_
#define SKEIN_NODE_REPLICATION_ROLE_ROLE_MESSAGES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "bus/api/topology.h"
#include "bus/copies/log_version.h"
#include "node/replication/wire/upstream.h"

namespace skein::node::role {

struct Settings {
  int64_t node_timeout_ms = 0;
  bool tls_replication = false;
};

// A storage shard of this node.
struct LocalLog {
  bus::copies::LogVersion version = {};
  bool confirmed = false;  // the primary has accepted it as a prefix of its own
  bool connected = false;  // its flow is past the handshake
  uint64_t progress = 0;   // changes whenever records or snapshot bytes arrive
};

// This node's data, as of the call.
class CopyView {
 public:
  virtual std::vector<LocalLog> Logs() const = 0;
  // An error for the operator if the data is partly replaced, so that the node must not become a primary.
  virtual absl::Status CheckComplete() const = 0;
  // Whether this replica refuses its primary, which has lost the shard's data.
  virtual bool holds_last_copy() const = 0;
  // The Unix time of the RDB file that the node has started from; 0: none.
  virtual int64_t snapshot_ms() const = 0;

 protected:
  ~CopyView() = default;
};

// ---- Events. One that has a `turn` answers the effect with that number, and is ignored if it is outdated.

// Ten times a second, and whenever the state of a flow has changed.
struct Tick {};
struct TopologyChanged {
  bus::TopologyPtr topology;
};
// REPLICAOF. `restart`: even if the node already follows that primary.
struct Follow {
  Upstream primary;
  bool restart = false;
};
struct Promote {
  enum class Cause : uint8_t {
    kCommand,   // tried once
    kElection,  // retried until another node is elected
    kTopology,  // retried while the topology shows this node as a primary
  };
  uint64_t epoch = 0;  // 0: one above the last of each log
  Cause cause = Cause::kCommand;
  bool recover = false;  // other copies may have records that this one lacks
};
struct Detached {
  uint64_t turn;
};
// A peer's reply to Ask, for one storage shard.
struct Answered {
  uint64_t turn = 0;
  size_t peer = 0;
  uint32_t shard = 0;
  std::optional<bus::copies::LogVersion> log = {};  // none: this attempt has failed
  std::string follows = {};                         // the ID of its primary, if it has one
  int64_t snapshot_ms = 0;                          // see CopyView; 0 once it has reached a primary
  uint64_t end = 0;                                 // the LSN at which `log` ends
};
struct ReignsBegun {
  uint64_t turn;
  absl::Status status;
};
// The data set is being exchanged for an empty one with another storage shard count, or that has ended.
struct Reshaping {
  bool active;
};
using Event = std::variant<Tick, TopologyChanged, Follow, Promote, Detached, Answered, ReignsBegun, Reshaping>;

// ---- Effects, which each loop carries out in order.

// Stop writes, close the incoming flows, prepare the logs for another node's records, and report Detached.
struct Detach {
  uint64_t turn;
  bool drain = false;        // first apply the records that have arrived
  bool new_primary = false;  // reset the time of the last contact with the primary
};
struct Connect {
  Upstream primary;
};
// Query every log of these nodes until they answer, or until the next Ask, Detach or BeginReigns.
struct Ask {
  uint64_t turn;
  std::vector<Upstream> peers;
};
struct Source {
  Upstream peer;
  bool may_truncate = false;  // divergent local records may be discarded
  bool abandonable = false;   // the local data must stay usable throughout
  uint64_t end = 0;           // later records have not been compared, and may be the flush of a CLUSTER RESET

  bool operator==(const Source&) const = default;
};
using Sources = std::vector<std::optional<Source>>;  // by storage shard
// Replicate each log from its source, if it has one.
struct Fetch {
  Sources sources;
};
// Apply the records that have arrived, close the incoming flows, begin a durable reign in every log, and report
// ReignsBegun.
struct BeginReigns {
  uint64_t turn, epoch;
  uint64_t first_epoch;  // for a log without a history; see LogVersion
  bool unconfirmed;      // the node has restarted, and no running replica has completed the data from its files
};
// The outcome of Promote. After a success, the loops accept writes before the outcome is reported.
struct PromotionEnded {
  Promote promotion;
  absl::Status status;
};
// Send a Tick at this time.
struct Wake {
  int64_t at_ms;
};
// A line for the log.
struct Note {
  enum class Level : uint8_t { kInfo, kWarning, kError };
  Level level;
  std::string text;
};
using Effect = std::variant<Detach, Connect, Ask, Fetch, BeginReigns, PromotionEnded, Wake, Note>;

// The inputs and outputs of one step.
struct Step {
  int64_t now_ms;  // monotonic
  Settings settings;
  const CopyView* copy;
  int64_t promised_until_ms = INT64_MIN;  // see bus::LeasePromise
  std::vector<Effect> effects = {};

  void Log(Note::Level level, const std::string& text) { effects.emplace_back(Note{level, text}); }
};

}  // namespace skein::node::role

#endif  // SKEIN_NODE_REPLICATION_ROLE_ROLE_MESSAGES_H_
