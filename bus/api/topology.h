// What a node believes about the cluster, as an immutable snapshot.
//
// Made by the engine, published by the bus thread, read by every loop without a lock and without waiting. A loop keeps
// a `shared_ptr<const Topology>` of its own and swaps it when a new one arrives in its mailbox.
#ifndef SKEIN_BUS_API_TOPOLOGY_H_
#define SKEIN_BUS_API_TOPOLOGY_H_

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bus/api/capabilities.h"
#include "bus/api/copy_kind.h"
#include "bus/api/database_placement.h"
#include "bus/api/handicaps.h"
#include "bus/api/intact_history.h"
#include "bus/api/location.h"

namespace skein::bus {

inline constexpr uint32_t kSlots = 16384;
// Index of a node in Topology::nodes; 0 is always this node itself.
using NodeIndex = uint16_t;
inline constexpr NodeIndex kNobody = 0xffff;

struct SlotRange {
  uint16_t first;
  uint16_t last;  // inclusive
  bool operator==(const SlotRange&) const = default;
};

// cluster-announce-client-*: what clients are told instead of the address that nodes use. Empty or 0: no override.
struct ClientAddress {
  std::string ipv4 = "", ipv6 = "";
  uint16_t port = 0, tls_port = 0;
  uint16_t sentinel_port = 0;  // 0: it has none
  bool operator==(const ClientAddress&) const = default;
};

// Of a member what seldom changes. Snapshots share it.
struct MemberIdentity {
  std::string id = "";        // 40 hex digits
  std::string shard_id = "";  // 40 hex digits: the replica group (CLUSTER MYSHARDID)
  std::string ip = "";        // announced address; empty if not known yet (own address before the first MEET)
  std::string hostname = "";  // cluster-announce-hostname, or empty
  std::string zone = "";      // availability-zone, or empty
  ClientAddress client = {};
  std::string machine = "";  // cluster-announce-machine, or empty
  std::string name = "";     // cluster-announce-human-nodename, or empty
  // The public key of bus/trust/member_key.h. Release 0.5.0 has one only with tls-cluster.
  std::string member_key = "";
  bool operator==(const MemberIdentity&) const = default;
};

// Whether a replica group shall gain slots or lose them (engine/scaling.cc). The numbers are part of the protocol.
enum class GroupStage : uint8_t {
  kNone = 0,
  kForming = 1,   // new, and waits for its replicas
  kFilling = 2,   // new, and gets its share of the slots
  kSettled = 3,   // has had its share: it gets no second one if an operator empties it
  kDraining = 4,  // gives all its slots away
};
inline GroupStage ToGroupStage(uint32_t number) {
  return number <= static_cast<uint32_t>(GroupStage::kDraining) ? static_cast<GroupStage>(number) : GroupStage::kNone;
}
inline bool IsJoining(GroupStage stage) { return stage == GroupStage::kForming || stage == GroupStage::kFilling; }

// What a node's heartbeats say about it as a replica.
struct ReplicaTraits {
  static constexpr uint32_t kDefaultPriority = 100;

  uint32_t priority = kDefaultPriority;  // replica-priority
  bool announced = true;                 // replica-announced
  bool link_down = false;                // it has a primary, and master_link_status is down

  // Of equally safe copies, the one with the least is promoted. Priority 0 comes last.
  uint32_t order() const { return priority == 0 ? UINT32_MAX : priority - 1; }
  bool operator==(const ReplicaTraits&) const = default;
};

struct TopologyNode {
  std::shared_ptr<const MemberIdentity> identity;  // never null in a snapshot
  const std::string& id() const { return identity->id; }
  const std::string& shard_id() const { return identity->shard_id; }
  const std::string& ip() const { return identity->ip; }
  const std::string& hostname() const { return identity->hostname; }
  const std::string& name() const { return identity->name; }
  const std::string& zone() const { return identity->zone; }
  Location location() const { return Location::Of(zone(), identity->machine, ip()); }
  void SetIdentity(MemberIdentity is) { identity = std::make_shared<const MemberIdentity>(std::move(is)); }

  uint16_t port = 0;      // client port, plain
  uint16_t tls_port = 0;  // client port, TLS; 0 if none
  // The one that a client is told that came by TLS, or not; the other if there is no such.
  uint16_t client_port(bool tls) const { return (tls && tls_port != 0) || port == 0 ? tls_port : port; }
  // Address and ports for redirections and topology replies, with the overrides. `ipv6`: the client is connected by
  // IPv6.
  const std::string& announced_ip(bool ipv6) const {
    const std::string& special = ipv6 ? identity->client.ipv6 : identity->client.ipv4;
    return special.empty() ? ip() : special;
  }
  uint16_t announced_plain_port() const { return identity->client.port != 0 ? identity->client.port : port; }
  uint16_t announced_tls_port() const { return identity->client.tls_port != 0 ? identity->client.tls_port : tls_port; }
  uint16_t announced_port(bool tls) const {
    const uint16_t plain = announced_plain_port(), secure = announced_tls_port();
    return (tls && secure != 0) || plain == 0 ? secure : plain;
  }
  uint16_t bus_port = 0;
  uint32_t databases = 1;         // cluster-databases
  DatabasePlacements placements;  // as in its record
  bool primary = true;
  NodeIndex primary_index = kNobody;  // of a replica
  NodeIndex successor = kNobody;      // the new node that has its name (engine/successors.h)
  bool replaced_lost_shard = false;   // within the last day
  bool myself = false;
  bool pfail = false;      // suspected by this node ("fail?")
  bool fail = false;       // agreed by a quorum
  bool handshake = false;  // met, not yet proven
  bool no_address = false;
  bool forgot_us = false;  // it answers, but does not know this node
  bool no_failover = false;
  GroupStage stage = GroupStage::kNone;
  bool leaving = false;  // CLUSTER DRAIN NODE
  bool witness = false;  // cluster-witness
  Capabilities capabilities = Capabilities::OfThisRelease();
  bool takes_part = true;    // in automatic placement: it has cluster-primaries, and has started without keys
  bool loading = false;      // a replica whose data is not whole: it answers no reads
  bool link_up = false;      // outbound link connected
  bool cannot_save = false;  // its state file cannot be written, so it cannot vote
  bool reachable() const { return link_up && !pfail && !fail; }
  uint64_t config_epoch = 0;
  int64_t ping_sent_ms = 0;      // Unix time of the unanswered ping; 0 if none is pending
  int64_t pong_received_ms = 0;  // Unix time
  std::vector<SlotRange> slots;  // sorted; of a primary
  uint32_t slot_count = 0;
  uint64_t offset = 0;  // sum of the node's log positions
  ReplicaTraits traits;
  int64_t link_down_since_ms = 0;  // Unix time at which this node learned of traits.link_down
  bool operator==(const TopologyNode&) const = default;
};

struct SlotMove {
  uint16_t slot;
  std::string peer_id;  // 40 hex digits: migrating to / importing from

  // ---- The rest applies to a governed shard (node/migration/KEY_BY_KEY.md).
  enum class Phase : uint8_t {
    kUngoverned,
    kUnpaired,  // the other shard is not known to have opened the slot
    kOpen,
    kRecalled,  // neither shard serves the slot until the source has its keys again
  };
  Phase phase = Phase::kUngoverned;
  std::string transfer_id = "";  // 40 hex digits; the same in both shards once they are paired
  uint64_t session = 0;          // identifies the migration and this shard's term
  uint64_t fence = 0;            // the target accepts only requests that carry it; 0: none would be accepted
  bool inherited = false;        // source: the target may have copies of keys from before this session
  bool operator==(const SlotMove&) const = default;
};

// See bus/TRANSFERS.md. The numbers are those of proto::Transfer::Stage.
enum class TransferStage : uint8_t { kExpected = 1, kInDoubt, kTaken, kGiven, kLeftOver };

struct SlotTransfer {
  std::string id;  // 40 hex digits
  TransferStage stage;
  std::vector<SlotRange> slots;
  bool operator==(const SlotTransfer&) const = default;
};

// The voters of a primary that names its own (bus/ELECTIONS.md).
struct NamedElectorate {
  NodeIndex primary;
  std::vector<NodeIndex> voters;  // including the primary; kNobody for an unknown node
  bool operator==(const NamedElectorate&) const = default;
};

// A shard whose nodes all have successors (engine/lost_shards.h).
struct LostShardStatus {
  NodeIndex primary;
  std::string obstacle;  // why it cannot be replaced, or ""
  bool operator==(const LostShardStatus&) const = default;
};

// Whether the promise of write-commit quorum holds for all slots (kOn), or for none (kOff).
enum class QuorumState : uint8_t { kOff, kStarting, kOn, kStopping };
constexpr const char* QuorumStateName(QuorumState state) {
  constexpr const char* kNames[] = {"off", "starting", "on", "stopping"};
  return kNames[static_cast<size_t>(state)];
}

// The configuration of a replica group (bus/quorum/README.md). Unknown nodes are kNobody.
struct ShardConfiguration {
  std::string shard_id;
  uint64_t number = 0;
  uint32_t takeovers = 0;
  NodeIndex primary = kNobody;
  std::vector<NodeIndex> members;  // the in-sync copies, including the primary
  std::vector<NodeIndex> voters;
  std::vector<NodeIndex> abstaining = {};  // voters whose nodes.conf was restored, until they are admitted again
  bool operator==(const ShardConfiguration&) const = default;
};

// What has become of an RDB file that somebody had put into a node's directory. The numbers are part of the protocol.
enum class PlacedSnapshot : uint8_t { kNone = 0, kRestored = 1, kIgnored = 2 };

struct QuorumStatus {
  QuorumState state = QuorumState::kOff;
  std::string waiting_for;  // what keeps the state from becoming kOn or kOff
  std::vector<ShardConfiguration> groups;

  // ---- This node.
  bool governed = false;  // its group follows configurations
  bool leading = false;   // it is the elected primary of `term`
  uint64_t term = 0;      // only flows of this term count; 0 unless governed
  uint64_t copy = 0;      // the ID of its data; 0 if it has none
  CopyKind copy_kind = CopyKind::kDisk;
  std::vector<uint64_t> awaited;  // while leading: the other copies that every reply waits for
  uint32_t good_replicas = 0;     // while leading: how many of them respond
  std::string stopped;            // why it does not serve although it is a primary
  bool verified = false;          // its data is known to be complete (quorum/copy_check.h)
  struct RepairSource {
    std::string id;    // "": none
    uint64_t end = 0;  // of that node's log when it was compared
    bool operator==(const RepairSource&) const = default;
  };
  // By storage shard, the node from which it must fetch records before an election. Empty: from none.
  std::vector<RepairSource> repair_from;
  std::vector<std::string> slow;  // while leading: the IDs of replicas that have recently delayed replies
  // While leading: the IDs and handicaps of the in-sync replicas that could not take over.
  std::vector<std::pair<std::string, Handicaps>> unfit;
  bool unreachable = false;           // This node leads, but other nodes cannot connect to its client port.
  bool isolated = false;              // it has stopped because it is cut off, so waiting replies must fail
  uint64_t reconnects = 0;            // whenever this grows, a replica replaces its connections to the primary
  int64_t timeout_ms = 0;             // cluster-quorum-timeout, or its default
  IntactHistory intact_history = {};  // of its primary
  PlacedSnapshot placed_snapshot = PlacedSnapshot::kNone;
  bool operator==(const QuorumStatus&) const = default;
};

// A node of another cluster that expects one of its members at this node's address (engine/bootstrap_guard.h).
struct BootstrapConflict {
  std::string caller_id;
  std::string caller_address;  // ip:port
  bool operator==(const BootstrapConflict&) const = default;
};

// What automatic placement aims at on this node, and what it is waiting for.
struct PlacementStatus {
  uint32_t primaries = 0, replicas = 0;  // cluster-primaries and cluster-replicas
  bool auto_balance = false;
  // While a formation is pending: why, and what the operator can do.
  std::string formation_waits_for, formation_needs;
  std::string failing_seeds;  // while seeds are needed: those that lead to no member
  bool operator==(const PlacementStatus&) const = default;
};

struct Topology {
  uint64_t version = 0;                 // grows with each publication of this process
  std::vector<TopologyNode> nodes;      // [0] is this node
  std::array<NodeIndex, kSlots> owner;  // kNobody: not assigned
  std::vector<SlotMove> migrating;      // slots this node gives away (CLUSTER SETSLOT MIGRATING)
  std::vector<SlotMove> importing;      // slots this node takes over
  std::vector<SlotTransfer> transfers;  // of this node, or of its primary
  bool transfers_committed = false;     // any successor would inherit them, and no new epoch is pending
  bool ok = false;                      // cluster_state
  std::string why_not_ok;               // for the log, when !ok
  bool unsharded = false;               // cluster-sharding no
  uint64_t current_epoch = 0;
  std::string cluster_id;         // empty until the cluster has one
  bool cluster_restored = false;  // CLUSTER MARK-RESTORED
  uint32_t size = 0;              // primaries that own slots
  uint32_t slots_assigned = 0, slots_ok = 0, slots_pfail = 0, slots_fail = 0;
  std::vector<NamedElectorate> electorates;  // for any other primary, all slot owners vote
  std::string why_not_candidate;             // why this replica does not replace its failed primary
  // Of a replica: the slots that its primary gives away and takes over key by key, in ascending order.
  std::vector<SlotMove> primary_migrating, primary_importing;
  QuorumStatus quorum;
  PlacementStatus placement;
  std::vector<LostShardStatus> lost_shards;
  uint64_t lost_shards_replaced = 0;  // that this process has learned of
  std::string state_file_error;       // why the last write of nodes.conf has failed, or ""
  // Random, and new each time this node notices that its directory was restored or copied. 0: it never has.
  uint64_t restore_token = 0;
  std::string readmission_waits_for;  // the voters without which this restored node cannot vote in elections, or ""
  // If set, this node serves no keys, even with cluster-allow-reads-when-down.
  std::optional<BootstrapConflict> bootstrap_conflict;
  // The ip:port of a node of another cluster that cluster-seeds connects with this one, or "".
  std::string second_cluster_node;
  DatabasePlacements databases;  // the newest that any member has

  const TopologyNode& me() const { return nodes[0]; }
  bool Owns(uint16_t slot) const { return owner[slot] == 0; }
  // These search all nodes, and return null if there is none.
  const TopologyNode* Find(std::string_view id) const;
  const TopologyNode* LivePrimaryOf(std::string_view shard_id) const;
  NodeIndex IndexOf(const TopologyNode* node) const {
    return node == nullptr ? kNobody : static_cast<NodeIndex>(node - nodes.data());
  }
  bool operator==(const Topology&) const = default;
};

using TopologyPtr = std::shared_ptr<const Topology>;

// Whether `next` differs from `before` only in what every heartbeat changes: the nodes' offsets and ping times.
bool IsRefreshOf(const Topology& before, Topology next);

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_TOPOLOGY_H_
