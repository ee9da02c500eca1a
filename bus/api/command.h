// What an operator asks of the cluster (the CLUSTER subcommands that change or query engine state), as data. The node
// parses the client's words into one of these; the engine decides and answers with the reply or error that Redis gives.
#ifndef SKEIN_BUS_API_COMMAND_H_
#define SKEIN_BUS_API_COMMAND_H_

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "bus/api/fact.h"
#include "bus/api/topology.h"

namespace skein::bus {

// A host name or address, and the bus port there.
struct Seed {
  std::string host;
  uint16_t bus_port;
  friend bool operator==(const Seed&, const Seed&) = default;
};

struct MeetCommand {
  std::string ip;
  uint16_t port;
  uint16_t bus_port;     // 0: port + 10000
  bool invites = false;  // an administrator has sent it, so the node at `ip` and a nonzero `bus_port` is admitted
};
struct ForgetCommand {
  std::string id;
};
// `has_keys`: filled by the node (RESET is refused by a primary that holds keys). Answered after the effects are
// durable.
struct ResetCommand {
  bool hard;
  bool has_keys;
};
struct AddSlotsCommand {
  std::vector<SlotRange> ranges;
};
struct DelSlotsCommand {
  std::vector<SlotRange> ranges;
};
struct FlushSlotsCommand {
  bool has_keys;
};
struct BumpEpochCommand {};
struct SetConfigEpochCommand {
  uint64_t epoch;
};
struct SaveConfigCommand {};
struct CountFailureReportsCommand {
  std::string id;
};
enum class SetSlotKind : uint8_t { kMigrating, kImporting, kStable, kNode };
// `keys_in_slot`: filled by the node, for NODE ("I still hold keys for hash slot") and in a governed shard for STABLE.
struct SetSlotCommand {
  uint16_t slot;
  SetSlotKind kind;
  std::string id;
  uint64_t keys_in_slot;
  int64_t timeout_ms = kDefaultTimeoutMs;  // of the wait for replicas or voters; 0: none
  // The SlotMove::session in which the source has synced the empty slot (NODE) or the recalled keys (STABLE), or 0.
  uint64_t session = 0;

  static constexpr int64_t kDefaultTimeoutMs = 2000;
};
// cluster-preferred-endpoint-type: how clients should be told to reach this node.
enum class EndpointPreference : uint8_t { kIp, kHostname, kUnknown };
// What peers are told from now on: announced addresses and the like, from CONFIG SET. Replaces everything: an empty
// address is learnt again, ports of 0 are none. A bus_port of 0 keeps what was announced.
struct AnnounceCommand {
  std::string ip;
  std::string hostname;
  uint16_t port;
  uint16_t tls_port;
  uint16_t bus_port;
  std::string name = "";  // cluster-announce-human-nodename
  EndpointPreference preferred_endpoint = EndpointPreference::kIp;
  std::string availability_zone = "";
  ClientAddress client = {};
  std::string machine = "";  // cluster-announce-machine
};
// Run-time settings of the engine (CONFIG SET cluster-node-timeout, cluster-require-full-coverage, …).
struct SettingsCommand {
  int64_t node_timeout_ms;
  bool require_full_coverage;
  bool no_failover;
  uint32_t replica_validity_factor = 10;
  uint32_t migration_barrier = 1;
  bool allow_replica_migration = true;
  bool quorum = false;            // write-commit quorum
  uint32_t min_replicas = 0;      // min-replicas-to-write
  int64_t quorum_timeout_ms = 0;  // as in EngineOptions
  bool unattended = false;        // as in EngineOptions
};
// cluster-primaries, cluster-replicas, cluster-auto-balance and cluster-replace-lost-shards: said after the start, and
// when they change.
struct ScaleCommand {
  uint32_t primaries = 0, replicas = 0;
  bool auto_balance = false, replace_lost_shards = false;
  friend bool operator==(const ScaleCommand&, const ScaleCommand&) = default;
};
// CLUSTER DRAIN [SLOTS | NODE | CANCEL]; kFilled is the balancer's word that this group has its share.
enum class MarkCommand : uint8_t { kDrainSlots, kDrainNode, kCancelDrain, kFilled };
struct ReplaceLostShardsCommand {};
// cluster-seeds: replaces those there were.
struct SeedsCommand {
  std::vector<Seed> seeds;
};
// CLUSTER REPLICATE. `has_keys`: filled by the node (a primary must be empty and without slots).
struct ReplicateCommand {
  std::optional<std::string> id;  // none: NO ONE, which makes a replica the primary of a new, empty shard
  bool has_keys;
};
// CLUSTER FAILOVER [FORCE | TAKEOVER], said to a replica.
// kPrimaryLostData is not an operator's: a replica has found that its primary restarted without the shard's data. It
// is coordinated like kAgreed, but does not wait for the primary's writes. It may be repeated while it is in progress.
enum class FailoverKind : uint8_t { kAgreed, kForce, kTakeover, kPrimaryLostData };
struct FailoverCommand {
  FailoverKind kind;
  bool accept_data_loss = false;  // kTakeover needs it under write-commit quorum
  FailoverCause agreed_cause = FailoverCause::kRequested;

  FailoverCause cause() const {
    if (kind == FailoverKind::kAgreed) return agreed_cause;
    if (kind == FailoverKind::kForce) return FailoverCause::kForced;
    return kind == FailoverKind::kTakeover ? FailoverCause::kTakeover : FailoverCause::kLostData;
  }
};

// SENTINEL FAILOVER: another node is to act as on FailoverCommand kAgreed. Answered once the request has been sent.
struct RequestFailoverCommand {
  std::string replica_id;
};

// Said to a primary that is about to stop (SIGTERM, SHUTDOWN): its best replica takes over as by FailoverCommand
// kAgreed. Answered "OK" once this node is its replica and that is durable, else with an error within a bounded time.
struct HandOverCommand {
  std::string successor = {};  // the only replica to consider, by node ID; empty: any
  FailoverCause cause = FailoverCause::kRequested;
};

// What a member says of itself (the console). The reply's text is a proto::NodeStatus, serialized; an error if the
// member cannot be asked or does not answer in time.
struct InquireCommand {
  std::string id;
  bool details = false;
};

// Records in the state file which shared state this node has saved (NodeState.shared_state_round). The reply does not
// wait for the disk.
struct NoteSharedStateCommand {
  uint64_t round = 0;
};

// Records that a backup has been loaded into this cluster. The reply waits for the disk.
struct MarkRestoredCommand {};

// Sends a message of bus/catalog to a member, if there is a link. Answered at once.
struct CatalogCommand {
  std::string id;
  std::string message;
};

// The same for bus/timeline, to several members.
struct TimelineCommand {
  std::vector<std::string> ids;
  std::string message;
};

// What an atomic migration tells the engine (bus/TRANSFERS.md). Answered at once, after a topology that shows it. An
// error that begins with TRYAGAIN may pass by itself.
enum class TransferStep : uint8_t {
  kExpect,   // target, before any key arrives; said again, it takes another epoch if the source's has risen
  kDoubt,    // target: its job has ended without the slots
  kMayGive,  // source: whether kGive would be accepted now
  kGive,     // source: the target has everything, and no command runs on the slots
  kSwept,    // either: the keys that were left over are deleted
};
struct TransferCommand {
  TransferStep step;
  std::string id;
  std::string peer_id = "";
  std::vector<SlotRange> slots = {};
  uint64_t term = 0;  // QuorumStatus::term when the job began; kMayGive, kGive and kSwept fail in any other
};

// Changes the database placements in this node's record. The reply waits for the disk if anything has changed.
struct PlaceDatabasesCommand {
  std::vector<DatabasePlacement> entries = {};  // proposals and outcomes
  std::vector<DatabasePlacement> votes = {};

  // Returns whether anything has changed.
  bool ApplyTo(DatabasePlacements* own) const {
    bool changed = false;
    for (const DatabasePlacement& entry : entries) changed |= own->Merge(entry);
    for (const DatabasePlacement& vote : votes) changed |= own->Vote(vote);
    return changed;
  }
};

using OperatorCommand =
    std::variant<MeetCommand, ForgetCommand, ResetCommand, AddSlotsCommand, DelSlotsCommand, FlushSlotsCommand,
                 BumpEpochCommand, SetConfigEpochCommand, SaveConfigCommand, CountFailureReportsCommand, SetSlotCommand,
                 AnnounceCommand, SettingsCommand, SeedsCommand, ReplicateCommand, FailoverCommand, HandOverCommand,
                 InquireCommand, ScaleCommand, MarkCommand, TransferCommand, ReplaceLostShardsCommand,
                 RequestFailoverCommand, CatalogCommand, TimelineCommand, NoteSharedStateCommand, PlaceDatabasesCommand,
                 MarkRestoredCommand>;

// The reply, RESP-neutral: an error text (with its code: "ERR Slot 5 is already busy"), a status ("OK", "BUMPED 3"), or
// a number.
struct OperatorReply {
  enum class Kind : uint8_t { kStatus, kError, kInteger } kind = Kind::kStatus;
  std::string text = "OK";
  int64_t number = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_COMMAND_H_
