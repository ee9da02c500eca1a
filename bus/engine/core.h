// The engine's insides: EngineCore joins the parts that have a state of their own, and steps. README.md says what is
// where.
#ifndef SKEIN_BUS_ENGINE_CORE_H_
#define SKEIN_BUS_ENGINE_CORE_H_

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "bus/api/engine.h"
#include "bus/elections/candidacy.h"
#include "bus/elections/failover.h"
#include "bus/elections/own_electorate.h"
#include "bus/elections/record_commit.h"
#include "bus/elections/slot_transfers.h"
#include "bus/elections/voter.h"
#include "bus/elections/voting_rules.h"
#include "bus/gossip/bootstrap_guard.h"
#include "bus/gossip/failure_detector.h"
#include "bus/gossip/inquiries.h"
#include "bus/gossip/seed_search.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/promises.h"
#include "bus/ownership/promotion.h"
#include "bus/ownership/voting_right.h"
#include "bus/placement/formation.h"
#include "bus/placement/lost_shards.h"
#include "bus/placement/places.h"
#include "bus/placement/predecessor_cleanup.h"
#include "bus/placement/scaling.h"
#include "bus/placement/successors.h"
#include "bus/quorum_mode/quorum_mode.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/gone.h"
#include "bus/state/hosts.h"
#include "bus/state/ids.h"
#include "bus/state/limits.h"
#include "bus/state/node.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"
#include "bus/state/slots.h"
#include "bus/state/table.h"
#include "bus/state/void_claims.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

class EngineCore final : public Engine, private Gossip, private Membership, private TransferHost {
 public:
  EngineCore(const EngineOptions& options, StatePtr state);

  void Step(const Event& event, Now now, Effects* effects) override;
  TopologyPtr topology() const override { return topology_; }
  const EngineStats& stats() const override { return stats_; }
  EngineSizes sizes() const override;
  int64_t calm_until_ms() const override { return calm_until_ms_; }

 private:
  // An address that an operator or a stranger gave, until the node behind it has proven itself.
  struct Handshake {
    NodeId shown_id;  // for CLUSTER NODES until the real one is known
    NodeId id;        // as the stranger said; empty if an operator gave only the address
    std::string ip;
    uint16_t port = 0, bus_port = 0;
    int64_t until_ms = 0;
    bool meet = false;  // by an operator here
    bool seed = false;  // by a seed: adopted only if one of us is fresh (see seeds.cc)
    OutLink out;
  };
  // Whom an outbound link serves.
  struct Outbound {
    Node* node = nullptr;
    Handshake* handshake = nullptr;
  };
  struct PendingPersist {
    uint64_t id;
    std::shared_ptr<const proto::NodeRecord> own;
    std::vector<Waiting> waiting;
    std::vector<std::pair<NodeId, uint64_t>> votes;  // to be sent when durable: candidate, epoch
    uint64_t ask_epoch;                              // of our own election that begins then; 0: none
    uint64_t promote_epoch;                          // of the election won that `own` tells of; 0: none
    uint64_t epoch;                                  // the current one
    uint64_t ownership;                              // see DiskState
    NodeId heir;                                     // see VotingRight
  };
  struct HeldCommand {
    OperatorEvent event;
    int64_t until_ms;  // then it fails
  };

  int64_t now() const { return now_.mono_ms; }
  int64_t timeout() const { return options_.node_timeout_ms; }
  void Note(EventKind kind, std::string text) { out_.Note(kind, std::move(text)); }
  void Send(LinkId link, MessagePtr message) { out_.Send(link, std::move(message)); }
  void SendTo(const Node& node, MessagePtr message) { out_.SendTo(node, std::move(message)); }
  absl::StatusOr<RecordPtr> Read(std::string_view bytes);  // ReadRecord

  // engine.cc
  void Begin();
  void Finish();
  int64_t CalmUntil() const;
  void OnMessage(const MessageEvent& event);
  void Refuse(LinkId link, const char* why);  // counts the message and closes the link

  // links.cc
  void Close(LinkId link, const char* reason);
  void Dial(OutLink* out, Outbound whom, Text ip, uint16_t bus_port);
  void Greet(OutLink* out, const NodeId& expected, Greeting as);
  void OnLinkUp(LinkId link);
  void OnLinkDown(LinkId link);
  void ReachedSelf(LinkId link);
  void LostOut(OutLink* out);
  void OnHello(const MessageEvent& event, const proto::Hello& hello);
  void OnWelcome(const MessageEvent& event, const proto::Welcome& welcome);
  void WelcomeFromHandshake(Handshake* handshake, const NodeId& id, const proto::Welcome& welcome);
  void WelcomeFromNode(Node* node, const NodeId& id, const proto::Welcome& welcome);
  void Bound(Node* node);
  bool StartHandshake(const std::string& ip, uint16_t port, uint16_t bus_port, const NodeId& id, Greeting as);
  void DropHandshake(Handshake* handshake, const char* reason);
  void TendHandshakes();
  void TendLink(Node* node);
  void LearnOwnIp(const std::string& ip, const char* how);
  void Observe(Node* from, const std::string& ip);
  Node* Sender(LinkId link);  // null if it has not proven itself on this link
  void DropNode(Node* node, const char* reason);

  // heartbeat.cc
  void OnTick();
  int64_t TendNode(Node* node);
  void Ping(Node* node, Tell tell) override;
  uint64_t Asks(Node* node);
  // With many voters: how old an answer may become before another is asked for. Together with the time in which
  // others can be asked if that one does not come, less than the lease it gives.
  int64_t FreshOfMany() const { return lease_.renewal_ms() * 3 / 4; }
  // In large clusters how fresh others are is told by the rounds of pings alone.
  Tell TellIfSmall() const { return table_.size() <= options_.small_cluster ? Tell::kAll : Tell::kDigest; }
  void PingRound();
  void FillView(proto::View* view, Tell tell);
  void FillAges(proto::View* view);
  void OnPing(Node* from, LinkId link, const proto::Heartbeat& ping);
  void TakeStall(Node* from, uint64_t ms);
  void TakeLoading(Node* from, bool loading);
  void OnPong(Node* from, LinkId link, const proto::Heartbeat& pong);
  void OnView(Node* from, const proto::View& view, bool may_sync);
  void TakeAges(Node* from, const proto::View& view);
  void Heard(Node* node);
  uint64_t StalledMs() const;

  // reports.cc
  void TakeReport(Node* from, std::string_view suspect);
  void OnSuspicions(Node* from, const proto::Suspicions& message);
  void OnFailed(Node* from, const proto::Failed& message);

  // gossip.cc
  enum class Taken : uint8_t { kRefused, kOld, kNew };
  Taken TakeRecord(std::string_view bytes, Node* from);
  // Whether a member's record is known as new as `bytes`, told by their beginning alone; false: perhaps not.
  bool Known(std::string_view bytes) const;
  void LearnRecord(std::string_view bytes, Node* from) override;
  void SawOwnRecord(const Record& record);
  void StartSync(Node* peer);
  void OnSync(Node* from, const proto::Sync& sync);
  void OnRecords(Node* from, const proto::Records& records);
  void OnForgotten(Node* from, const proto::Forgotten& message);
  void SendRecords(const Node& peer, const std::vector<const Node*>& nodes) override;
  void SendOwnRecord(const Node& peer) override { SendRecords(peer, TakersAndSelf()); }
  void PushOwnRecord();
  std::vector<const Node*> TakersAndSelf() const;
  void RelayNews();
  std::vector<Node*> PickPeers(size_t n);

  // ownership.cc
  void RebuildOwners() override;
  void RankGivenSlots(const VoidClaims& voided, SlotSet* lost);
  void ApplyOverrides();
  SlotSet OpenClaims() const { return durable_claims_ & own_.claims & ~own_.closing; }
  void GiveUp(const SlotSet& slots, std::vector<Waiting> waiting) override;
  void OnFenced(uint64_t version);
  bool HoldForClosing(uint64_t request, OperatorCommand command);
  bool HoldForEpoch(uint64_t request, const SetSlotCommand& command);
  void RunHeld() override;
  void ExpireHeld();
  void ResolveCollision();
  void SetOverride(uint16_t slot, const NodeId& target, int64_t ms);
  void DropOverrides(const Node& node, const std::vector<SlotRange>& claims);

  // persist.cc
  void NewIdentity();
  void LoadState(const proto::NodeState& state);
  void SayOptions();    // into the own record
  bool AdoptOptions();  // true if they change the own record
  void PersistNow();
  void OnPersisted(uint64_t id);
  void TakeDurable(std::shared_ptr<const proto::NodeRecord> own);
  void OnPersistFailed(uint64_t id, const std::string& why);
  void RefreshSelf();
  uint64_t DecidedEpoch() const;  // see View.decided_epoch

  // operator.cc
  void OnOperator(const OperatorEvent& event);
  void On(uint64_t request, const MeetCommand& c);
  void On(uint64_t request, const ForgetCommand& c);
  void On(uint64_t request, const ResetCommand& c);
  void On(uint64_t request, const AddSlotsCommand& c);
  void On(uint64_t request, const DelSlotsCommand& c);
  void On(uint64_t request, const FlushSlotsCommand& c);
  void On(uint64_t request, const BumpEpochCommand& c);
  void On(uint64_t request, const SetConfigEpochCommand& c);
  void On(uint64_t request, const SaveConfigCommand& c);
  void On(uint64_t request, const CountFailureReportsCommand& c);
  void On(uint64_t request, const SetSlotCommand& c);
  void SetSlotToNode(uint64_t request, const SetSlotCommand& c);
  void On(uint64_t request, const AnnounceCommand& c);
  void On(uint64_t request, const SettingsCommand& c);

  // roles.cc
  void On(uint64_t request, const ReplicateCommand& c);
  Node* Primary() const { return own_.PrimaryIn(table_); }
  bool FailoverInProgress() const;
  bool MayChangeGroup() const override { return !FailoverInProgress() && quorum_.MayLeaveGroup(); }
  void Follow(Node* primary, const std::string& why) override;
  void TendRole();
  void StandDown();
  Node* GroupOwner() const;  // another node of our group that owns slots

  // migration.cc
  void TendMigration();
  bool Orphaned(const Node& primary) const;

  // confirmation.cc
  void LeaseRound();
  void AskBack(Node* from, proto::Heartbeat* pong);
  void Answered(Node* from, const proto::Heartbeat& pong);
  void Answer(Node* from, uint64_t seq, proto::Heartbeat* pong);
  bool MayYieldTo(const Node& successor) const;  // our voting right
  void Establish();
  void UpdateLease();

  // seeds.cc
  void On(uint64_t request, const SeedsCommand& c);
  void TendSeeds();
  void OnResolved(uint64_t id, const std::vector<std::string>& ips);
  void GreetSeed(const std::string& ip, uint16_t bus_port);
  bool Fresh() const override;

  // identity.cc
  void JoinCluster(const ClusterId& cluster) override;
  void LeaveCluster(const char* reason) override;
  void FindCluster();
  void TendCluster();
  void TendNewcomer();
  Greeting GreetingTo(const Node& node) const;
  bool Elsewhere(const Record& record) const {
    return !own_.cluster.empty() && !record.cluster.empty() && record.cluster != own_.cluster;
  }
  // Whether `record`, newer than that of `node` (null: of an unknown one), is a member's; `from` has sent it.
  bool IsMembers(const Record& record, const Node* node, const Node* from);
  // Whether `node`, which does not know us any more, says by its record that it is another cluster's.
  bool HasLeft(const Node& node, std::string_view record);
  bool InAnotherCluster(const NodeId& id) const override;
  void Stray(const Node& node);
  // Whether the unknown node at the other end becomes a member.
  bool MayAdopt(const Handshake& handshake, const Record& record, const proto::Welcome& welcome);

  // operator.cc
  bool ReadRanges(uint64_t request, const std::vector<SlotRange>& ranges, bool del, SlotSet* slots);
  bool SlotBusy(uint16_t slot) const;
  void Forget(Node* node, const std::string& why) override;
  void ForgetNode(Node* node, int64_t ms, const char* reason);

  // publish.cc
  void UpdateState();
  bool Synced() const;
  std::string Coverage() const;  // what is wrong with it, or ""
  std::string Majority() const;  // why a majority of voters is out of reach, or ""
  void Publish();
  TopologyNode Describe(const Node& node) const;

  EngineOptions options_;
  Random random_;
  EngineStats stats_;
  Now now_{0, 0};
  Outbox out_;
  bool first_step_ = true;
  bool heartbeat_only_ = false;  // this step, in a large cluster: what it did not change waits for a tick
  int64_t last_tick_ms_ = 0, calm_until_ms_ = 0;

  const Clock clock_{&now_, &options_};
  NodeTable table_;
  Node* self_ = nullptr;  // table_.self()
  const Pace pace_{&table_, options_.small_cluster, clock_};
  Electorate electorate_{&table_, options_.small_cluster};
  FailureDetector failures_{&table_, &electorate_, &pace_, clock_, &out_};
  SeedSearch seeds_{&table_, &options_, &random_, clock_, &out_};
  Inquiries inquiries_{&table_, clock_, &out_};
  Promises promises_{&table_, &electorate_, clock_};
  VotingRight right_;
  Lease lease_{&table_, &electorate_, &right_, clock_};

  OwnState own_;
  SlotMap slots_;
  DataState data_;
  DiskState disk_;
  ClusterStatus status_;
  Dirty dirty_;
  Epochs epochs_{&table_, &own_, &dirty_, &options_, &stats_, &out_};
  Promotion promotion_{&table_, &promises_, &right_, &lease_, &own_, &dirty_, &epochs_, &stats_, clock_, &out_};

  // Deciding who is a primary and who gets slots.
  VotingRules rules_{&table_, &electorate_, &promises_,  &lease_,          &own_,
                     &slots_, &promotion_,  &candidacy_, &quorum_.groups()};
  RecordCommit commit_{&table_, &electorate_, &promises_, &lease_, &own_, &disk_,
                       &dirty_, &rules_,      this,       clock_,  &out_};
  OwnElectorate own_electorate_{&table_,     &electorate_, &lease_,  &own_, &slots_, &dirty_,
                                &promotion_, &rules_,      &commit_, this,  clock_,  &out_};
  Candidacy candidacy_{&table_,     &electorate_, &promises_, &lease_,   &own_,   &slots_,  &data_, &dirty_, &epochs_,
                       &promotion_, &rules_,      this,       &options_, &stats_, &random_, clock_, &out_};
  ManualFailover failover_{&table_,     &electorate_,     &right_, &own_,    &data_, &promotion_,
                           &candidacy_, &own_electorate_, &stats_, &random_, clock_, &out_};
  Voter voter_{&table_, &electorate_, &promises_, &own_,    &slots_, &data_,  &disk_, &dirty_, &epochs_,
               &rules_, &candidacy_,  &failover_, &commit_, this,    &stats_, clock_, &out_};
  SlotTransfers transfers_{&table_,     &lease_, &own_,      &slots_,  &disk_,           &status_, &dirty_, &epochs_,
                           &promotion_, &rules_, &failover_, &commit_, &own_electorate_, this,     clock_,  &out_};

  // Forming and resizing a cluster.
  Scaling scaling_{&table_, &own_, &status_, &promotion_, &options_, clock_, &out_};
  Places places_{&table_, &own_, &status_, &promotion_, &scaling_, this, &options_, clock_};
  Formation formation_{&table_, &own_,     &slots_, &dirty_,  &epochs_, &promotion_, &places_,
                       this,    &options_, &stats_, &random_, clock_,   &out_};

  QuorumMode quorum_{{&table_, &own_, &slots_, &status_, &dirty_, &epochs_, &lease_, &promotion_, &right_,
                      [this] { return commit_.CommitRecord(); }, &formation_, this, &options_, &stats_, &random_,
                      clock_, &out_}};

  // Nodes that have lost their data directory.
  BootstrapGuard bootstrap_{&table_, &own_, &dirty_, clock_, &out_};
  Successors successors_{&table_, &own_, &promotion_, &failures_, clock_, &out_};
  PredecessorCleanup cleanup_{&table_, &slots_, &status_, &successors_, &quorum_.groups(), this, clock_};
  LostShards lost_shards_{
      {&table_, &own_, &slots_, &dirty_, &epochs_, &promotion_, &successors_, &quorum_.groups(), clock_, &out_}};

  // Links.
  std::vector<std::unique_ptr<Handshake>> handshakes_;
  absl::flat_hash_map<LinkId, Outbound> outbound_;
  absl::flat_hash_map<LinkId, Node*> inbound_;
  // What Sender has found in them, by the low bits of the link, whose member tells whether it is this one: one cache
  // line, where a map takes several. Whoever is here has the link in a map.
  std::vector<Node*> recent_ = std::vector<Node*>(64);
  LinkId next_link_ = 1;
  GoneMemory<NodeId> forgotten_{kMaxForgotten};
  GoneMemory<LinkId> gone_links_{kMaxGoneLinks};

  // Heartbeats.
  std::vector<uint16_t> round_;  // by Node::index: members in the order of this round, taken from the back
  int64_t next_ping_ms_ = 0, next_sweep_ms_ = 0, next_lease_ms_ = 0, next_fast_sync_ms_ = 0;
  uint64_t ping_seq_ = 0;
  size_t sync_cursor_ = 0;
  // In this tick: in all, and to members that have failed, which cost little however many they are.
  uint32_t dials_left_ = 0, dead_dials_left_ = 0;
  bool lapsed_ = false;                           // the lease, when the state was last looked at
  std::vector<uint16_t> suspects_;                // Node::index of those suspected or failed, by then
  size_t pulse_cursor_ = 0, suspect_cursor_ = 0;  // where the next view goes on
  int64_t stalled_since_ms_ = -1;

  // Ownership.
  SlotSet durable_claims_;
  // Commands that raise our epoch wait until no slot is on its way out: the record still names such a slot, and a
  // higher epoch would claim it anew from whoever has it now.
  std::vector<HeldCommand> held_;

  // Persistence.
  uint64_t next_persist_ = 1, persist_floor_ = 0;
  std::deque<PendingPersist> persists_;
  int64_t last_persist_ms_ = 0;
  bool push_own_ = false;
  uint64_t promoting_on_disk_ = 0, durable_epoch_ = 0;  // what a restart would find
  bool names_checked_ = true;                           // see NodeState

  // Replica migration.
  int64_t next_migration_look_ms_ = 0;
  // Something changed in who follows whom, works and owns; and whether, by the last look, a primary had lost its
  // replicas.
  bool groups_changed_ = true, orphans_ = false;

  // Identity of the cluster.
  int64_t attached_until_ms_ = 0;  // has found a cluster without an id, and will soon be told of its slots
  GoneMemory<NodeId> strangers_{kMaxStrangers};  // of other clusters, that seeds have led to
  GoneMemory<NodeId> doubtful_{kMaxStrangers};   // perhaps of other clusters, since they were met
  GoneMemory<NodeId> departed_{kMaxStrangers};   // were told to us as members, and have joined other clusters
  std::vector<NodeId> strays_;                   // of them, those that this step has found out about

  // News to relay: ids of members whose record changed.
  std::vector<NodeId> news_;

  // Publication.
  TopologyPtr topology_;
  uint64_t version_ = 0;
  bool publish_pending_ = false;
  bool times_old_ = false;  // nothing but times would change
  int64_t last_publish_ms_ = 0;
  std::string why_not_ok_;
  int64_t regained_ms_ = -1;  // since when a majority of voters is in reach; -1: it is not
  int64_t must_sync_since_ms_ = 0, sync_delay_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_CORE_H_
