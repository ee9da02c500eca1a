// The data plane under write-commit quorum, as node/shards and node/replication implement it: logs, flows,
// confirmations and probes. A group that is not governed replicates asynchronously over the same flows. Roles are
// decided by the real RoleMachine, which plane_roles.cc drives. The replica's end of each flow is the real
// FlowMachine, which plane_receiver.cc drives.
#ifndef SKEIN_TESTS_SIM_QUORUM_PLANE_H_
#define SKEIN_TESTS_SIM_QUORUM_PLANE_H_

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "bus/api/read_lease.h"
#include "node/replication/receive/flow_messages.h"
#include "node/replication/role/role_machine.h"
#include "tests/sim/data_plane.h"
#include "tests/sim/quorum_oracle.h"
#include "tests/sim/quorum_plants.h"

namespace skein::sim {

namespace flow = node::flow;
namespace role = node::role;

inline constexpr int kStorageShards = 2;
inline int ShardOf(int part) { return part % kStorageShards; }
using Lsns = std::array<size_t, kStorageShards>;

class QuorumPlane final : public DataPlane {
 public:
  // `world` must outlive this.
  QuorumPlane(World* world, int nodes, QuorumPlant plant);
  ~QuorumPlane();

  void Apply(int n, const bus::TopologyPtr& topology) override;
  void Promote(int n, const bus::PromoteEffect& effect) override;
  void Start(int n, const proto::NodeState* state) override;
  void Crash(int n) override;
  void Report(int n, bus::DataPlaneEvent* event) const override;
  void OnProbeAnswered(int n, const bus::ProbeAnsweredEffect& answer) override;
  void GiveLeasePromise(int n) override;

  // Syncs logs, and moves records, probes and confirmations.
  void Step();
  // For so long, nothing reaches node `n` on its connections to `peer` for this storage shard. They stay open.
  void Stall(int n, int peer, int shard, int64_t ms) { stalled_until_[{n, peer, shard}] = world_.now() + ms; }
  void EndStalls() { stalled_until_.clear(); }
  // Called when a node has won an election. It may change what the role machine is told.
  std::function<void(int n, role::Promote*)> on_elected;
  // A replica tells its primary that it is shutting down.
  void SayGoodbye(int n);
  // The node must be down.
  void LoseFolder(int n);
  // The node, which must be down, loses synced records but keeps its copy ID. `rolled_back`: it also forgets that it
  // had synced them.
  void Shorten(int n, bool rolled_back);
  // The node, which must be down, loses the ends of its logs and its copy ID, as an unsynced copy does with its host.
  void LoseUnsynced(int n);
  // The node, which must be down, replaces its logs with a snapshot that it has saved when they ended at `saved`.
  void PlaceSnapshot(int n, const Lsns& saved);
  // It has been shortened, and the engine has not verified it since.
  bool damaged(int n) const { return nodes_[n].damaged; }

  Value Read(int n, int part) const { return ValueAt(n, part, nodes_[n].logs[ShardOf(part)].end()); }
  Value OnDisk(int n, int part) const { return ValueAt(n, part, nodes_[n].logs[ShardOf(part)].durable); }
  // A few writes, chosen at random, are transactions.
  void Write(int n, int part, Value value);
  // The write also gets a record in the other storage shard's log.
  void WriteTransaction(int n, int part, Value value);
  // What must be committed before a reply about `part` is sent.
  size_t Needed(int n, int part) const;
  size_t Committed(int n, int shard) const;
  Lsns Ends(int n) const;
  bool AllCommitted(int n, const Lsns& ends) const;
  // Returns the probe that a read must wait for.
  uint64_t RequestProbe(int n) { return nodes_[n].last_read = NextProbe(n); }
  // Selects quorum-reads lease. Call it before any node starts.
  void UseLeases(LeasePlant plant = LeasePlant::kNone) {
    leases_ = true;
    lease_plant_ = plant;
  }
  // Leases and promises last so many times as long, which lets a node restart within one. Call it before any read.
  void StretchLeases(int factor) { lease_stretch_ = factor; }
  // From now on, a replica's flows keep running for so long after it has begun to close them.
  void DelayClosing(int64_t ms) { closing_ms_ = ms; }
  // Whether a read needs no probe. Also renews the lease.
  bool CheckLease(int n);
  bool Probed(int n, uint64_t probe) const;

  bool governs(int n) const { return nodes_[n].governs; }
  bool deposed(int n) const { return nodes_[n].deposed; }
  // Grows whenever waiting replies can no longer be confirmed.
  uint32_t depositions(int n) const { return nodes_[n].depositions; }
  bool following(int n) const { return nodes_[n].machine == nullptr || nodes_[n].machine->role().following(); }
  bool connected(int n) const;
  // The ID that the node's present data has had in its present group; 0: none.
  uint64_t copy(int n) const { return nodes_[n].copy; }
  // From now on, a replica that could continue its log is never given a full synchronization by chance.
  void KeepBacklogs() { keeps_backlogs_ = true; }
  // From now on, node `n` is given a full synchronization whenever it connects to its primary.
  void LoseBacklog(int n) { lost_backlog_ = n; }
  uint64_t full_syncs() const { return full_syncs_; }
  uint64_t truncations() const { return truncations_; }

 private:
  struct Record {
    uint32_t id;                                        // logs with the same record are equal up to it
    std::array<Value, kParts / kStorageShards> values;  // of the storage shard, after it
    uint64_t epoch, reign;                              // see bus::LogTip
    size_t reign_start;                                 // the index of the record that began the reign
    uint64_t reign_epoch;
    bool in_transaction;
    // The last transaction up to this record has its other part there, in the other log; 0: there is none.
    size_t partner_end;
    uint32_t partner_id;
  };
  struct Log {
    std::vector<Record> records;
    size_t durable = 0, syncing = 0;
    int64_t synced_ms = 0;   // when `syncing` is durable
    size_t inherited = 0;    // the end at the start or promotion
    size_t missing = 0;      // see node::SyncedOffsets
    bool reigns = false;     // this process has begun a reign
    bool confirmed = false;  // see role::LocalLog
    size_t end() const { return records.size(); }
    bool HasPartnerOf(const Record& other) const {
      return other.partner_end == 0 ||
             (other.partner_end <= end() && records[other.partner_end - 1].id == other.partner_id);
    }
  };
  // See node::CopyProgress.
  struct Progress {
    uint64_t term = 0, copy = 0, probe = 0, promised = 0;
    std::string node_id;
    Lsns durable{};
    bool left = false;
    int64_t heard_ms = 0;
    std::array<bool, kStorageShards> connected{};
    std::array<int64_t, kStorageShards> owes_since_ms{-1, -1};
  };
  struct Frame {
    int64_t at_ms;
    size_t lsn;
    uint64_t probe;
    bool promise = false;  // is asked for, or given
  };
  // A connection, with the primary's end of it.
  struct Flow {
    int primary = -1;  // -1: not connected
    uint32_t primary_life = 0;
    std::shared_ptr<Progress> progress;  // null: it names no term
    int64_t loaded_ms = 0;               // when its snapshot arrives; 0: there is none, or it is installed
    size_t sent = 0;
    uint64_t sent_probe = 0;
    std::deque<Frame> down, up;
  };
  class Receiver;
  struct Node {
    uint64_t folder = 0, copy = 0;
    std::string group;
    std::array<Log, kStorageShards> logs;
    bool damaged = false;
    std::vector<bus::LogTip> replaced;  // by PlaceSnapshot
    std::shared_ptr<const bus::LoadedCopy> loaded;
    std::unique_ptr<role::RoleMachine> machine;                     // null while the node is down
    std::multimap<int64_t, role::Event> events;                     // by the time at which they reach the machine
    std::vector<std::pair<std::string, role::Answered>> inquiries;  // with the ID of the peer
    std::vector<uint64_t> opened;                                   // epochs that the engine has yet to hear of
    int64_t tick_ms = 0;
    // As a replica.
    bool has_primary = false;
    std::array<Flow, kStorageShards> flows;
    std::array<std::unique_ptr<Receiver>, kStorageShards> receivers;  // null unless it follows or fetches
    int64_t heard_ms = -1;
    std::unique_ptr<bus::LeasePromise> promise = std::make_unique<bus::LeasePromise>();
    std::optional<int64_t> early_deadline;                    // only for a plant
    std::optional<std::pair<int64_t, role::Detach>> closing;  // when its flows will be closed
    // As a primary.
    uint64_t lease_checked = 0;  // only for a plant
    std::unique_ptr<bus::ReadLease> lease = std::make_unique<bus::ReadLease>();
    std::array<size_t, kParts> last_write{};
    uint64_t last_read = 0;  // its probe
    std::vector<std::weak_ptr<Progress>> board;
    std::vector<std::shared_ptr<Progress>> awaited;
    uint64_t term = 0, probe = 0;
    uint32_t depositions = 0;
    bool governed = false, governs = false, deposed = false;
  };

  Value ValueAt(int n, int part, size_t lsn) const;
  Record& Append(Log* log);
  void BeginReign(Log* log, uint64_t epoch);
  void AppendWrite(int n, int part, Value value);
  static bus::LoadedCopy DescribeLoaded(const Node& node);
  // Whether the node has both parts of each of its transactions.
  static bool Complete(const Node& node);
  // Shortens the logs until that holds, as a start does.
  static void DropPartialTransactions(Node* node);
  std::shared_ptr<Progress> FindProgress(int n, uint64_t term, uint64_t copy);
  bool IsSilent(const Progress& progress) const;
  bool IsKnownMember(int n, const Progress& progress) const;
  bool Awaits(int n, const Progress& progress) const;
  void OnAnswer(int n, uint64_t probe, bool promise, Progress* progress) const;
  void KeepPromise(int n);
  void Sync(int n, Log* log);
  uint64_t ClockNanos(int n) const { return static_cast<uint64_t>(world_.clock(n)) * 1'000'000 / lease_stretch_; }
  uint64_t NextProbe(int n) { return nodes_[n].probe = nodes_[n].lease->NextProbe(ClockNanos(n)); }
  bool AsksForPromise(int n) const { return leases_ && nodes_[n].lease->AsksForPromise(nodes_[n].probe); }

  // plane_flows.cc
  bool Stalled(int n, int peer, int shard) const;
  void Follow(int n, const std::optional<node::Upstream>& primary);
  void SetSources(int n, const role::Sources& sources);
  void EndReceiver(int n, int shard);
  void Disconnect(int n, int shard);
  // The reply of node `p` to the handshake: Answered, without the run ID, or Failed. CONTINUE and FULL open the flow.
  flow::Event Answer(int n, int shard, int p, const flow::Request& request);
  void Send(int n, int shard);

  // plane_roles.cc
  class Copy;
  void Handle(int n, const role::Event& event);
  void Do(int n, const role::Effect& effect);
  void CloseFlows(int n, const role::Detach& detach);
  void StepRole(int n);
  bool Reaches(int n, int peer, int shard) const;
  // Returns whether the peer has answered.
  bool Inquire(int n, const std::string& peer_id, role::Answered answer);

  World& world_;
  const QuorumPlant plant_;
  std::vector<Node> nodes_;
  std::map<std::tuple<int, int, int>, int64_t> stalled_until_;
  uint32_t next_record_ = 1;
  uint64_t full_syncs_ = 0, truncations_ = 0;
  bool keeps_backlogs_ = false, leases_ = false;
  LeasePlant lease_plant_ = LeasePlant::kNone;
  int lease_stretch_ = 1;
  int64_t closing_ms_ = 0;
  int lost_backlog_ = -1;  // see LoseBacklog
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_QUORUM_PLANE_H_
