// What the engine knows of one member: the owner's record, how to reach it, when it was heard of, who suspects it.
#ifndef SKEIN_BUS_STATE_NODE_H_
#define SKEIN_BUS_STATE_NODE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "bus/api/capabilities.h"
#include "bus/api/disk_report.h"
#include "bus/api/engine.h"
#include "bus/api/fact.h"
#include "bus/api/handicaps.h"
#include "bus/api/location.h"
#include "bus/api/topology.h"
#include "bus/state/announced.h"
#include "bus/state/configuration.h"
#include "bus/state/ids.h"
#include "bus/state/migrating_slots.h"
#include "bus/state/slots.h"
#include "bus/state/transfer.h"
#include "bus/state/voter_reports.h"

namespace skein::bus {

// Identity of a cluster. Of two that members of one cluster have, the lesser one stays.
struct ClusterId {
  uint64_t epoch = 0;  // when it was made
  NodeId id;

  bool empty() const { return id.empty(); }
  auto operator<=>(const ClusterId&) const = default;
};

// A NodeRecord taken apart and checked.
struct Record {
  std::string bytes;  // as the owner serialized it
  NodeId id;
  uint64_t version = 0;
  NodeId shard_id;
  NodeId primary_id;  // empty: it is a primary
  uint64_t config_epoch = 0, elected_epoch = 0;
  std::vector<SlotRange> claims;
  std::string ip, hostname, name, zone, machine, member_key;
  std::shared_ptr<const MemberIdentity> identity;  // of it all, as snapshots show it; made by Share
  bool ip_fixed = false;
  uint16_t port = 0, tls_port = 0, bus_port = 0;
  ClientAddress client;
  uint32_t databases = 1;
  DatabasePlacements placements;
  bool no_failover = false;
  bool own_electorate = false;  // of a primary: itself and `witnesses` decide about it, nobody else
  std::vector<NodeId> witnesses;
  ClusterId cluster;      // empty: none that has an id
  bool may_form = false;  // see NodeRecord
  bool brings_data = false;
  GroupStage stage = GroupStage::kNone;
  bool leaving = false;
  bool cluster_restored = false;  // CLUSTER MARK-RESTORED
  bool witness = false;           // cluster-witness
  Transfers transfers;
  std::vector<MigratingSlots> migrating, importing;
  uint64_t unassigned_version = 0;  // see NodeRecord
  uint64_t reserved_epoch = 0;
  uint32_t lease_ms = 0;  // see NodeRecord
  bool wants_quorum = false, founding = false;
  Capabilities capabilities = Capabilities::Of("");
  IntactHistory intact_history;
  uint64_t voter_token = 0;
  quorum::ConfigurationPtr configuration;  // null: none
  std::vector<NodeId> predecessors;        // see successors.h
  NodeId replaced_shard;                   // see lost_shards.h; empty: none
  // The claims and the slots on their way to it, if there are such; made by Share. Key-by-key imports count
  // only while it has no claims, so that it can be replaced.
  std::vector<SlotRange> with_incoming;

  bool imports() const { return !with_incoming.empty(); }
  // The slots that it may write to, now or before anybody has its next record.
  const std::vector<SlotRange>& stake() const { return imports() ? with_incoming : claims; }
  // Its owner waits until voters have it on their disks.
  bool wants_commit() const { return moves_slots() || founding; }
  bool moves_slots() const { return !transfers.empty() || reserved_epoch > config_epoch; }
  bool migrates_keys() const { return !migrating.empty() || !importing.empty(); }
  bool primary() const { return primary_id.empty(); }
};
// Never changed once it is shared: engines of one process (the simulator) hold equal records together.
using RecordPtr = std::shared_ptr<const Record>;
RecordPtr Share(Record record);

// Checks everything that can be checked without knowing other nodes. InvalidArgument names what is wrong.
absl::StatusOr<Record> ReadRecord(std::string_view bytes);

// Copies the fields that concern clients only, unchecked.
void ReadClientFields(const proto::NodeRecord& in, Record* out);
DatabasePlacements ReadPlacements(const proto::NodeRecord& in);
// Copies the zone and the machine, unchecked.
void ReadLocation(const proto::NodeRecord& in, Record* out);
// Copies the fields of write-commit quorum and cluster-witness. False: the configuration is malformed, or another
// group's.
bool ReadQuorumFields(const proto::NodeRecord& in, Record* out);
// Copies what the node has replaced. False: an ID is malformed, or there are too many.
bool ReadReplacements(const proto::NodeRecord& in, Record* out);

ReplicaTraits ReadTraits(const proto::View& view);
void WriteTraits(const ReplicaTraits& traits, proto::View* view);

// Records by their bytes, while anybody holds them. Not safe for threads.
class RecordPool {
 public:
  absl::StatusOr<RecordPtr> Read(std::string_view bytes);

 private:
  absl::flat_hash_map<size_t, std::weak_ptr<const Record>> records_;  // by the hash of their bytes
  size_t purge_at_ = 64;
};

// A text that several members have in common, nearly always the address in a record: then it is that record's.
class Text {
 public:
  Text() = default;
  Text(const std::string& text, const RecordPtr& like)
      : text_(text == like->ip ? std::shared_ptr<const std::string>(like, &like->ip)
                               : std::make_shared<const std::string>(text)) {}
  const std::string& str() const { return text_ != nullptr ? *text_ : kNone; }
  bool empty() const { return str().empty(); }

 private:
  static const std::string kNone;
  std::shared_ptr<const std::string> text_;
};

// How a node is greeted that may not know us: not at all, as an operator asked (CLUSTER MEET), or as a seed gave its
// address.
enum class Greeting : uint8_t { kNone, kMeet, kSeed };

// A field of a member that is saved or published. Only NodeTable sets it, and schedules that work. Unlike Tracked, it
// takes no extra space, which matters to walks over the members of a large cluster.
template <typename T>
class TableField {
 public:
  operator const T&() const { return value_; }  // NOLINT(google-explicit-constructor)
  const T& operator*() const { return value_; }
  const T* operator->() const { return &value_; }

 private:
  friend class NodeTable;
  T value_{};
};

// An outbound link as the engine drives it.
struct OutLink {
  enum State : uint8_t { kNone, kDialing, kGreeting, kBound };
  LinkId id = 0;
  int64_t asked_ms = 0;     // when the first of the pings that it has not answered was sent; 0: none
  int64_t answered_ms = 0;  // when it last answered one
  TableField<State> state;
  bool refused = false;        // the last dial was refused, and nothing has been heard from the node since
  uint16_t round_trip_ms = 0;  // a moving average
  uint32_t failures = 0;       // dials in a row that came to nothing
  int64_t since_ms = 0;        // of the state
  int64_t next_try_ms = 0;     // kNone: dial; kGreeting: say Hello again
  Text ip;                     // dialled
};

// What is known of a member only while something is wrong.
struct Trouble {
  int64_t fail_ms = 0;
  int64_t unheard_ms = 0;       // while it is failed: when nobody had last heard from it for a node timeout
  int64_t reported_ms = 0;      // when we last sent our suspicion to the voters
  int64_t orphan_since_ms = 0;  // 0: it is not one
  VoterReports reports;
};

struct Node {
 private:
  // It shares a cache line with the flags below, because nearly every walk over the members reads both.
  RecordPtr record_;                    // changed by NodeTable::SetRecord
  mutable uint16_t primary_place_ = 0;  // where NodeTable::PrimaryOf found it last

 public:
  explicit Node(RecordPtr record) : record_(std::move(record)) {}

  // What most messages need comes first, in as few cache lines as can be: in large clusters each costs a miss.
  uint16_t index = 0;  // stable while it is a member; see NodeTable
  bool self = false;
  TableField<bool> pfail, fail;
  bool voter = false;                    // an owner of slots, or a witness of one
  bool watched = false;                  // see FailureDetector::watched_
  TableField<bool> loading;              // its data is not whole, as it says
  bool lasting = false;                  // has said so (Heartbeat.lasting) since we are a primary
  uint32_t owned = 0;                    // slots it owns in our view
  TableField<bool> no_address;           // another node answers at its address
  bool had_replicas = false;             // so that its loss of them all is noticed
  bool knows_rival = false;              // it has voted for a successor of ours that may have won
  TableField<bool> forgot_us;            // it keeps answering that it does not know us
  bool saved_us = false;                 // it has reported that our record is on its disk
  Greeting introduce = Greeting::kNone;  // until it knows us
  int64_t direct_ms = 0;                 // last message from it itself
  uint64_t stalled_ms = 0;               // for how long its data plane has, as it says
  uint64_t ping_seq = 0;                 // of our newest ping
  int64_t ping_sent_ms = 0;              // of that ping, while it is not answered; 0: answered
  int64_t unanswered_ms = 0;             // since when it owes us an answer; 0: it does not
  OutLink out;
  LinkId in = 0;               // its newest accepted link to us
  uint64_t knows_version = 0;  // of our record: with that it has agreed to us as a primary, and its disk has it

  int64_t synced_ms = 0;  // when it last believed what we believe
  uint64_t members = 0;   // its NodeTable::members(), as last reported
  // Its latest reply that had this node's view and no undecided election. Readmission counts these.
  struct {
    int64_t asked_ms = -1;
    uint64_t digest = 0;
    bool restored = false;  // it was waiting for readmission itself
  } agreement;
  bool awaits_readmission = false;  // according to its latest view
  int64_t last_sync_ms = -1000;
  uint64_t decided_epoch = 0;  // its elections up to this epoch are over, and we know what it has won
  uint64_t offset = 0;         // sum of its log positions
  // In which Promises::rivals_version_ a heartbeat found that no vote of ours was for a rival of this primary.
  mutable uint64_t no_rival_version = 0;
  // For committed records (record_commit.cc).
  uint64_t taken_at = 0;           // DiskState::ownership when its record came
  uint64_t lease_raised_at = 0;    // the same for the record that last lengthened its leases
  uint64_t elected_at = 0;         // DiskState::ownership when its latest election became known
  uint64_t committed_version = 0;  // of our record: it will vote for no successor that lacks it
  uint64_t asked_version = 0;      // of our record, when it was last asked for that
  uint64_t received_version = 0;   // of our record, when it last agreed to us as a primary; perhaps not on its disk
  int64_t unanswered_unix_ms = 0;
  // Known of this node, of the nodes of its shard that report them, and of any node with kStateFileFails.
  TableField<std::optional<DiskFaults>> disk_faults;
  // As its last heartbeat has said; see bus/quorum_wiring/fitness.h.
  Handicaps handicaps = 0;
  bool seeks_successor = false;
  std::optional<FailoverCause> stop_cause;  // see Heartbeat.stop_cause
  TableField<ReplicaTraits> traits;
  int64_t link_down_unix_ms = 0;  // when traits.link_down became known
  TableField<Text> seen_ip;       // where it was reached, or came from
  Text observed_me;               // the address it says our link comes from
  uint64_t process = 0;           // Welcome.process on the outbound link

  const Record& record() const { return *record_; }
  const RecordPtr& shared_record() const { return record_; }
  const NodeId& id() const { return record_->id; }
  Location location() const {
    return Location::Of(record_->zone, record_->machine, record_->ip.empty() ? seen_ip->str() : record_->ip);
  }
  bool owner() const { return owned > 0 && record_->primary(); }
  // Clients write to it: it has slots, or imports its first one key by key.
  bool serves_keys() const { return owner() || (record_->imports() && !record_->importing.empty()); }
  // The primary of a group that is to have slots in the end.
  bool keeps_slots() const {
    return owner() ? record_->stage != GroupStage::kDraining : IsJoining(record_->stage) && !fail;
  }
  // An open link to it, preferring ours; 0: none.
  LinkId link() const { return out.state == OutLink::kBound ? out.id : in; }
  bool has_disk_fault(DiskFaults any) const { return (disk_faults->value_or(0) & any) != 0; }
  bool reachable() const { return self || (link() != 0 && !pfail); }

  const Trouble& trouble() const { return trouble_ != nullptr ? *trouble_ : kNoTrouble; }
  Trouble& change_trouble() {
    if (trouble_ == nullptr) trouble_ = std::make_unique<Trouble>();
    return *trouble_;
  }
  bool troubled() const { return trouble_ != nullptr; }
  void ForgetTrouble() { trouble_ = nullptr; }

 private:
  friend class NodeTable;
  static const Trouble kNoTrouble;

  std::unique_ptr<Trouble> trouble_;
};

// As people are told of it: id, name, address.
std::string Name(const Node& node);

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_NODE_H_
