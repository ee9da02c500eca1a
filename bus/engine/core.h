// The engine's insides: EngineCore joins the parts that have a state of their own, and steps. README.md says what is
// where.
//
// How a change of this node becomes true: `own_` is what we want to say of ourselves; it is persisted; once durable its
// bytes become the self node's record, and only that is ever sent or counted. Slots we claim are open here when they
// are in both the durable record and `own_claims_` and not in `closing_`. Giving one up goes the other way: it is put
// into `closing_`, a topology without it is published, the data plane answers Fenced, and then `own_` drops it.
#ifndef SKEIN_BUS_ENGINE_CORE_H_
#define SKEIN_BUS_ENGINE_CORE_H_

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "bus/engine/elections.h"
#include "bus/engine/electorate.h"
#include "bus/engine/engine.h"
#include "bus/engine/failure_detector.h"
#include "bus/engine/formation.h"
#include "bus/engine/gone.h"
#include "bus/engine/ids.h"
#include "bus/engine/inquiries.h"
#include "bus/engine/lease.h"
#include "bus/engine/limits.h"
#include "bus/engine/node.h"
#include "bus/engine/outbox.h"
#include "bus/engine/pace.h"
#include "bus/engine/promises.h"
#include "bus/engine/seed_search.h"
#include "bus/engine/slots.h"
#include "bus/engine/table.h"
#include "bus/engine/void_claims.h"
#include "bus/engine/voting_right.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

class EngineCore final : public Engine {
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
  // Requests answered together when something is done.
  struct Waiting {
    uint64_t request;
    std::string text;
  };
  struct PendingPersist {
    uint64_t id;
    std::shared_ptr<const proto::NodeRecord> own;
    std::vector<Waiting> waiting;
    std::vector<std::pair<NodeId, uint64_t>> votes;  // to be sent when durable: candidate, epoch
    uint64_t ask_epoch;                              // of our own election that begins then; 0: none
    uint64_t promote_epoch;                          // of the election won that `own` tells of; 0: none
    uint64_t epoch;                                  // the current one
    uint64_t ownership;                              // see ownership_
    NodeId heir;                                     // see VotingRight
  };
  struct Closing {
    SlotSet slots;
    uint64_t version = 0;  // of the topology that closes them; 0: not yet published
    std::vector<Waiting> waiting;
  };
  struct HeldCommand {
    OperatorEvent event;
    int64_t until_ms;  // then it fails
  };
  // What an operator has said about the owner of a slot, until records say so or time passes.
  struct Override {
    NodeId target;  // empty: nobody
    uint64_t epoch;
    int64_t until_ms;
    int64_t since_ms;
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
  void Refuse(LinkId link, const char* why);  // counts; closes the link if `why` says so

  // links.cc
  void Close(LinkId link, const char* reason);
  void Dial(OutLink* out, Outbound whom, Text ip, uint16_t bus_port);
  void Greet(OutLink* out, const NodeId& expected, Introduction as);
  void OnLinkUp(LinkId link);
  void OnLinkDown(LinkId link);
  void ReachedSelf(LinkId link);
  void LostOut(OutLink* out);
  void OnHello(const MessageEvent& event, const proto::Hello& hello);
  void OnWelcome(const MessageEvent& event, const proto::Welcome& welcome);
  void WelcomeFromHandshake(Handshake* handshake, const NodeId& id, const proto::Welcome& welcome);
  void WelcomeFromNode(Node* node, const NodeId& id, const proto::Welcome& welcome);
  void Bound(Node* node);
  bool StartHandshake(const std::string& ip, uint16_t port, uint16_t bus_port, const NodeId& id, Introduction as);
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
  // What a ping carries: nothing, what we believe, or also how fresh others are.
  enum class Tell : uint8_t { kNothing, kDigest, kAll };
  void Ping(Node* node, Tell tell);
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
  bool EpochPlausible(uint64_t epoch);
  void SawOwnRecord(const Record& record);
  void StartSync(Node* peer);
  void OnSync(Node* from, const proto::Sync& sync);
  void OnRecords(Node* from, const proto::Records& records);
  void OnForgotten(Node* from, const proto::Forgotten& message);
  void SendRecords(const Node& peer, const std::vector<const Node*>& nodes);
  void PushOwnRecord();
  std::vector<const Node*> TakersAndSelf() const;
  void RelayNews();
  std::vector<Node*> PickPeers(size_t n);

  // ownership.cc
  void RebuildOwners();
  void RankGivenSlots(const VoidClaims& voided, SlotSet* lost);
  void ApplyOverrides();
  SlotSet OpenClaims() const { return durable_claims_ & own_claims_ & ~closing_; }
  void GiveUp(const SlotSet& slots, std::vector<Waiting> waiting);
  void OnFenced(uint64_t version);
  bool HoldForClosing(uint64_t request, OperatorCommand command);
  bool HoldForEpoch(uint64_t request, const SetSlotCommand& command);
  void RunHeld();
  void ExpireHeld();
  void ResolveCollision();
  uint64_t MaxEpoch() const;
  bool HasHighestEpoch() const { return own_.config_epoch() != 0 && own_.config_epoch() == MaxEpoch(); }
  bool MayHaveSuccessor() const;
  void RaiseEpoch(uint64_t by, const std::string& why);
  void SetConfigEpoch(uint64_t epoch, const std::string& why);
  void SetOverride(uint16_t slot, const NodeId& target, int64_t ms);
  void DropOverrides(const Node& node, const std::vector<SlotRange>& claims);

  // persist.cc
  void NewIdentity();
  void LoadState(const proto::NodeState& state);
  void SayOptions();    // into the own record
  bool AdoptOptions();  // true if they change the own record
  void OwnChanged() { own_dirty_ = true; }
  void PersistNow();
  void OnPersisted(uint64_t id);
  void TakeDurable(std::shared_ptr<const proto::NodeRecord> own);
  void OnPersistFailed(uint64_t id, const std::string& why);
  void RefreshSelf();
  void WaitDurable(uint64_t request, std::string text = "OK");
  bool started() const { return durable_own_ != nullptr; }

  // operator.cc
  void Reply(uint64_t request, std::string text = "OK");
  void Fail(uint64_t request, std::string text);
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
  Node* Primary() const;  // of this replica; null if unknown, or if this is a primary
  void Follow(Node* primary, const std::string& why);
  void TendRole();
  void StandDown();
  Node* GroupOwner() const;  // another node of our group that owns slots

  // election.cc
  void TendElection();
  std::string WhyNotStand(const Node& primary) const;  // "": may stand
  uint32_t Rank(const Node& primary) const;
  uint64_t SpreadEpoch(const Node& primary);
  void Stand(Node* primary);
  void AskForVotes(uint64_t epoch);
  void OnVoteReply(Node* from, const proto::VoteReply& reply);
  void Confirm(const Node& voter);
  void CountVotes();
  void LostElection(const std::string& why);
  void Win(uint64_t epoch, const SlotSet& claims, const Node& primary, const std::string& why);
  void OnPromoted(uint64_t epoch);

  // votes.cc
  void OnVoteRequest(Node* from, const proto::VoteRequest& request);
  proto::VoteRefusal Judge(const AskedVote& asked, bool* wait);
  void GrantVote(const AskedVote& asked);
  void SendVote(const NodeId& candidate, uint64_t epoch);
  void RefuseVote(const NodeId& candidate, uint64_t epoch, proto::VoteRefusal why);
  void RecheckAsked();
  // Whether another of its group, `but` aside, may write to `slots` because this node voted for it or confirmed it, or
  // is this node.
  bool BoundToAnother(const Node& node, const std::vector<SlotRange>& slots, const Node* but = nullptr) const;
  bool Withheld(const Node& primary) const;  // the confirmation of it
  uint64_t DecidedEpoch() const;             // see View.decided_epoch
  // Whether votes against `primary` must wait: it has not failed, or what was said before may still count.
  bool TooEarly(const Node& primary, const Node& candidate) const;

  // failover.cc
  void On(uint64_t request, const FailoverCommand& c);
  void On(uint64_t request, const HandOverCommand& c);
  void On(uint64_t request, const InquireCommand& c) { inquiries_.Ask(request, c.id, c.details); }
  void OnHandOver(Node* from, const proto::HandOver& message);
  void StandByHand(const Node& primary, bool agreed);
  void AskToFreeze(Node* primary);
  uint32_t ReachableVoters(const Node& primary) const;  // not counting it
  bool SuccessorCanWrite(const Node& primary, bool yields) const;
  void FreezeFor(Node* replica, uint64_t token);
  void Frozen();
  void SendHandOver(const Node& to, int step, uint64_t token);
  bool HasAllWrites() const;
  void TendHandOver();
  void HoldForLease();

  // record_commit.cc
  // Whether every successor of this primary will know its transfers and reserved epoch. Asks the voters if need be.
  bool CommitRecord();
  bool CommitGiven(const NodeId& transfer);  // the same for this one, whatever else has changed since
  bool CommitVersion(uint64_t version);
  bool MayCommit() const;  // false: a successor may have been elected already
  bool EnoughToCommit(const NodeTable::Times& confirmed) const;
  void AskForCommit();
  bool RecordKept(const Node& of);  // on our disk; if not, and its owner waits for that, it is written now
  void BriefTarget(const Node& target, LinkId link);
  void SayRecordsKept();
  std::vector<const Node*> Transferring() const;
  void ReserveEpoch(uint64_t by = 1);
  Node* SuccessorOf(const Node& primary) const;  // a primary of its group that was elected later
  bool Superseded(const Node& primary) const;    // a successor has inherited what it imports
  bool Replaceable(const Node& primary) const;   // by an election

  // transfers.cc
  void On(uint64_t request, const TransferCommand& c);
  // These return the error, or "".
  std::string WhyNoTransfer(const Transfer& transfer, const Node& owner) const;
  std::string Expect(Transfer transfer, const Node& source);
  std::string Give(Transfer transfer, const Node& target, bool only_ask);
  void OnTransferVerdict(const proto::TransferVerdict& verdict);
  void Take(Transfer* transfer, uint64_t above_epoch);
  void TendTransfers();
  bool Advance(Transfer* transfer, bool committed);  // false: it is over
  void SendVerdicts();
  void RevokeTransfersTo(const Node& forgotten);
  void DropTransfers();
  void TransfersChanged() { own_dirty_ = owners_dirty_ = publish_ = urgent_ = true; }

  // migration.cc
  void TendMigration();
  bool Orphaned(const Node& primary) const;

  // own_electorate.cc
  void TendElectorate();
  bool AnotherJoins(const Node& target) const;
  void CountElectorate();
  bool KeepPresentOwners(const SlotSet& taken);  // false: no room for that yet
  void NameWitnessesFor(const SlotSet& incoming);
  void LeaveElectorates(const NodeId& gone);
  bool Confirmed(const Electorate::Choice& by);
  void InheritElectorate(const Node& primary);

  // confirmation.cc
  void LeaseRound();
  void AskBack(Node* from, proto::Heartbeat* pong);
  void Answered(Node* from, const proto::Heartbeat& pong);
  void Answer(Node* from, uint64_t seq, proto::Heartbeat* pong);
  bool MayYieldTo(const Node& successor) const;  // our voting right
  void Establish();
  Lease::Terms LeaseTerms() const { return {self_->owner() && Withheld(*self_), closing_.any()}; }
  void UpdateLease();
  // Else another may decide in our place by now about that node.
  bool MayVoteAbout(const Node& about) const {
    const bool writes = about.owner() || about.record().imports();
    return !self_->owner() || !writes || about.self || about.record().own_electorate || lease_.MayVote();
  }

  // seeds.cc
  void On(uint64_t request, const SeedsCommand& c);
  void TendSeeds();
  void OnResolved(uint64_t id, const std::vector<std::string>& ips);
  void GreetSeed(const std::string& ip, uint16_t bus_port);
  // Whether this node knows of no slot that anybody owns, and has joined no cluster.
  bool Fresh() const;

  // identity.cc
  void JoinCluster(const ClusterId& cluster);
  void LeaveCluster(const char* reason);
  void FindCluster();
  void TendCluster();
  void TendNewcomer();
  Introduction IntroductionTo(const Node& node) const;
  bool Elsewhere(const Record& record) const {
    return !cluster_.empty() && !record.cluster.empty() && record.cluster != cluster_;
  }
  // Whether `record`, newer than that of `node` (null: of an unknown one), is a member's; `from` has sent it.
  bool IsMembers(const Record& record, const Node* node, const Node* from);
  // Whether `node`, which does not know us any more, says by its record that it is another cluster's.
  bool HasLeft(const Node& node, std::string_view record);
  void Stray(const Node& node);
  // Whether the unknown node at the other end becomes a member.
  bool MayAdopt(const Handshake& handshake, const Record& record, const proto::Welcome& welcome);

  // formation.cc
  bool MayForm() const;
  bool MayTakePart(const Node& node) const;
  bool IsIdle(const Node& node) const;
  std::vector<NodeId> Formable() const;
  void TendFormation();
  std::vector<NodeId> ChooseAmong(const std::vector<NodeId>& here, size_t wanted) const;
  void Propose();
  void OnFormation(Node* from, const proto::Formation& message);
  bool MayAgree(const Node& from, const FormationPlan& plan);
  bool WasDecided(const FormationPlan& plan) const;
  void Decide(const FormationPlan& plan);
  void SpreadDecision();
  void Substitute(NodeId* missing);
  void Abandon();

  // places.cc
  // The primary that this node shall follow, if it is of no use where it is, and how many replicas that one has.
  Node* PlaceToFill(uint32_t* has) const;
  void FillPlace();

  // scaling.cc
  void On(uint64_t request, const ScaleCommand& c);
  void On(uint64_t request, MarkCommand c);
  void SetStage(GroupStage stage, const char* why);
  void TendScaling();
  void TendNewGroup();
  void TakePartAgain();
  const Node* NextFounder() const;  // the node that shall start a new group now, or null

  // operator.cc
  bool ReadRanges(uint64_t request, const std::vector<SlotRange>& ranges, bool del, SlotSet* slots);
  bool SlotBusy(uint16_t slot) const;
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
  bool lease_dirty_ = true;
  bool lapsed_ = false;                           // the lease, when the state was last looked at
  std::vector<uint16_t> suspects_;                // Node::index of those suspected or failed, by then
  size_t pulse_cursor_ = 0, suspect_cursor_ = 0;  // where the next view goes on
  std::vector<uint64_t> positions_;
  int64_t stalled_since_ms_ = -1;

  // Ownership.
  std::vector<uint16_t> owner_;  // Node::index, or kNobody
  std::map<uint16_t, Override> overrides_;
  bool owners_dirty_ = true;
  uint32_t unassigned_ = kSlots;
  uint64_t current_epoch_ = 0;
  SlotSet own_claims_, durable_claims_, closing_;
  std::deque<Closing> closings_;
  // Commands that raise our epoch wait until no slot is on its way out: the record still names such a slot, and a
  // higher epoch would claim it anew from whoever has it now.
  std::vector<HeldCommand> held_;
  std::map<uint16_t, NodeId> migrating_, importing_;

  // Transfers.
  Transfers transfers_;  // as they are to be in `own_`
  GoneMemory<NodeId> refused_transfers_{kMaxRefusedTransfers};
  struct {
    std::vector<NodeId> transferring;        // members whose records want to be committed
    std::vector<NodeId> to_tell;             // of them, who is to hear when our disk has that
    std::map<NodeId, uint64_t> given_since;  // by transfer: a version of our record from which on all have it as given
    int64_t next_ask_ms = 0, next_verdicts_ms = 0;
    bool wanted = false;  // in this step: voters are to be asked
    bool shown = false;   // Topology::transfers_committed
  } commit_;

  // Persistence.
  proto::NodeRecord own_;
  std::shared_ptr<const proto::NodeRecord> durable_own_;
  // What is to be written: our own record at once; who the members are as soon as no write is under way, for without
  // it a restart would find nobody; others' records within a second.
  bool own_dirty_ = false, members_dirty_ = false, state_dirty_ = false;
  uint64_t next_persist_ = 1, persist_floor_ = 0;
  std::deque<PendingPersist> persists_;
  std::vector<Waiting> wait_next_persist_;
  int64_t last_persist_ms_ = 0, retry_persist_ms_ = 0;
  bool push_own_ = false, push_to_all_ = false;

  // Elections.
  Election election_;
  Victory victory_;
  uint32_t holds_unanswered_ = 0;  // by the data plane
  std::string why_not_stand_;
  ByHand by_hand_;
  Freeze freeze_;
  HandOver hand_over_;
  uint64_t primary_since_ = 0;  // version of our record: who does not know it confirms a replica
  std::vector<std::pair<NodeId, uint64_t>> unsent_votes_;  // for the next persist
  std::vector<AskedVote> asked_;
  bool vote_dirty_ = false;
  uint64_t ask_epoch_ = 0;  // for the next persist
  // An election won whose promotion is not yet done; the record that tells of it, once durable; and the epoch for
  // which the data plane has been asked.
  uint64_t promote_epoch_ = 0, promote_asked_ = 0;
  // What a restart would find.
  uint64_t promoting_on_disk_ = 0, durable_epoch_ = 0, durable_ownership_ = 0;
  bool names_checked_ = true;  // see NodeState
  uint64_t ownership_ = 0;     // grows with each new record
  std::shared_ptr<const proto::NodeRecord> held_own_;
  bool stand_down_ = false;   // when the last closing slot is gone: its new owner's replica
  bool confirm_now_ = false;  // ask the voters for their confirmation without waiting for the round
  bool lonely_ = false;       // has a replica, but too few for a failover
  int64_t data_age_ms_ = -1, data_age_at_ms_ = 0;
  int64_t next_migration_look_ms_ = 0;
  // Something changed in who follows whom, works and owns; and whether, by the last look, a primary had lost its
  // replicas.
  bool groups_changed_ = true, orphans_ = false;

  // Identity of the cluster.
  ClusterId cluster_;
  int64_t attached_until_ms_ = 0;  // has found a cluster without an id, and will soon be told of its slots
  bool newcomer_ = false;          // see NodeState
  GoneMemory<NodeId> strangers_{kMaxStrangers};  // of other clusters, that seeds have led to
  GoneMemory<NodeId> doubtful_{kMaxStrangers};   // perhaps of other clusters, since they were met
  GoneMemory<NodeId> departed_{kMaxStrangers};   // were told to us as members, and have joined other clusters
  std::vector<NodeId> strays_;                   // of them, those that this step has found out about

  Formation formation_;
  std::optional<ScaleCommand> scale_;
  int64_t next_scaling_look_ms_ = 0;

  // News to relay: ids of members whose record changed.
  std::vector<NodeId> news_;

  // Publication.
  TopologyPtr topology_;
  uint64_t version_ = 0;
  // publish_: something changed in this step; urgent_: and may not wait. times_old_: nothing but times would change.
  bool publish_ = true, publish_pending_ = false, urgent_ = true, check_state_ = true, times_old_ = false;
  std::vector<ReplyEffect> replies_;  // of this step
  int64_t last_publish_ms_ = 0;
  bool ok_ = false;
  std::string why_not_ok_;
  int64_t regained_ms_ = -1;  // since when a majority of voters is in reach; -1: it is not
  bool must_sync_ = false;    // after a restart or a minority: agree with a majority first
  int64_t must_sync_since_ms_ = 0, sync_delay_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_CORE_H_
