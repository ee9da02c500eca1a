// EngineCore owns and connects the components, passes each event to them, and orders the work that ends a step.
#ifndef SKEIN_BUS_ENGINE_CORE_H_
#define SKEIN_BUS_ENGINE_CORE_H_

#include <cstdint>

#include "bus/api/engine.h"
#include "bus/elections/elections.h"
#include "bus/engine/mode_switch.h"
#include "bus/engine/persist.h"
#include "bus/engine/publish.h"
#include "bus/engine/reset.h"
#include "bus/engine/settings.h"
#include "bus/gossip/bootstrap_guard.h"
#include "bus/gossip/failure_detector.h"
#include "bus/gossip/gossip.h"
#include "bus/gossip/heartbeat.h"
#include "bus/gossip/identity.h"
#include "bus/gossip/inquiries.h"
#include "bus/gossip/links.h"
#include "bus/gossip/pinger.h"
#include "bus/gossip/relay.h"
#include "bus/gossip/reports.h"
#include "bus/gossip/seed_search.h"
#include "bus/gossip/seed_watch.h"
#include "bus/gossip/seeds.h"
#include "bus/ownership/held_commands.h"
#include "bus/ownership/key_migrations.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/ownership.h"
#include "bus/ownership/promises.h"
#include "bus/ownership/promotion.h"
#include "bus/ownership/roles.h"
#include "bus/ownership/set_slot_replies.h"
#include "bus/ownership/slot_commands.h"
#include "bus/ownership/voting_right.h"
#include "bus/placement/access_check.h"
#include "bus/placement/formation.h"
#include "bus/placement/lost_shards.h"
#include "bus/placement/migration.h"
#include "bus/placement/places.h"
#include "bus/placement/predecessor_cleanup.h"
#include "bus/placement/scaling.h"
#include "bus/placement/successors.h"
#include "bus/quorum_wiring/quorum_mode.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/ids.h"
#include "bus/state/limits.h"
#include "bus/state/node.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

class EngineCore final : public Engine, private MemberEvents, private OwnStatus {
 public:
  EngineCore(const EngineOptions& options, StatePtr state);

  void Step(const Event& event, Now now, Effects* effects) override;
  TopologyPtr topology() const override { return builder_.topology(); }
  const EngineStats& stats() const override { return stats_; }
  EngineSizes sizes() const override;
  int64_t calm_until_ms() const override { return calm_until_ms_; }

 private:
  friend class EngineAudit;

  int64_t now() const { return now_.mono_ms; }
  void Begin();
  void OnMessage(const MessageEvent& event);
  void OnTick();
  void OnOperator(const OperatorEvent& event);
  void RunHeldCommands();
  void RunPostponedCommands();
  void Finish();
  void AdvanceTransfers();
  bool MayChangeShard() const { return !elections_.FailoverInProgress() && quorum_.MayLeaveGroup(); }
  int64_t CalmUntil() const;

  // ---- MemberEvents and OwnStatus
  void OnRecord(const Record& record, const Node* known) override;
  void OnRestored() override;
  void OnForgotten(const Node& node) override;
  void OnLeaveCluster() override;
  uint64_t StalledMs() const override;
  void FillOwnStatus(proto::View* view) const override;

  EngineOptions options_;
  Random random_;
  EngineStats stats_;
  Now now_{0, 0};
  Outbox out_;
  bool first_step_ = true;
  bool heartbeat_only_ = false;  // this step, in a large cluster: what it did not change waits for a tick
  int64_t last_tick_ms_ = 0, calm_until_ms_ = 0;

  const Clock clock_{&now_, &options_};
  Dirty dirty_;
  NodeTable table_{&dirty_};
  const Component base_{&table_, clock_, &out_};
  const Pace pace_{&table_, options_.small_cluster, clock_};
  Electorate electorate_{&table_, &dirty_, options_.small_cluster};
  FailureDetector failures_{&table_, &electorate_, &pace_, clock_, &out_};
  SeedSearch seeds_{&table_, &options_, &random_, clock_, &out_};
  Inquiries inquiries_{&table_, clock_, &out_};
  Promises promises_{&table_, &electorate_, &dirty_, clock_};
  VotingRight right_{&dirty_};
  Lease lease_{&table_, &electorate_, &right_, &dirty_, clock_};

  OwnState own_{&dirty_};
  SlotMap slots_;
  DataState data_;
  DiskState disk_{&dirty_};
  ClusterStatus status_;
  Epochs epochs_{&table_, &own_, &dirty_, &options_, &stats_, &out_};
  Promotion promotion_{&table_, &promises_, &right_, &lease_, &own_, &dirty_, &epochs_, &stats_, clock_, &out_};

  // It comes first, because others refer to its parts.
  QuorumMode quorum_{{&table_, &own_, &slots_, &status_, &dirty_, &epochs_, &lease_, &promotion_, &right_, &elections_,
                      &formation_, &roles_, &links_, &options_, &stats_, &random_, clock_, &out_, &successors_}};

  // Gossip.
  BootstrapGuard bootstrap_{&table_, &own_, &dirty_, clock_, &out_};
  Pinger pinger_{{base_, random_, pace_, electorate_, data_, status_, epochs_, *this}};
  PeerLinks links_{{base_, options_, random_, stats_, pace_, electorate_, own_, disk_, dirty_, epochs_, failures_,
                    seeds_, bootstrap_, pinger_, records_, identity_, *this}};
  FailureReports reports_{{base_, stats_, failures_, pinger_}};
  RecordExchange records_{{base_, options_, random_, stats_, pace_, own_, slots_, disk_, dirty_, epochs_, links_,
                           pinger_, identity_, *this}};
  ClusterIdentity identity_{{base_, random_, electorate_, own_, slots_, status_, epochs_, bootstrap_, links_, records_,
                             quorum_.groups(), *this}};
  Discovery discovery_{{base_, options_, stats_, own_, slots_, seeds_, links_, identity_}};
  SeedWatch seed_watch_{{base_, options_, own_, slots_, dirty_, seeds_, links_}, Mix(~options_.seed)};
  ServiceRelay relay_{base_};

  // Roles and slots.
  Roles roles_{
      {base_, options_, random_, electorate_, own_, data_, right_, promotion_, identity_, ownership_, elections_}};
  SlotOwnership ownership_{
      {base_, pace_, own_, slots_, dirty_, epochs_, quorum_.groups(), identity_, roles_, elections_}};
  KeyMigrations key_migrations_{{base_, own_, slots_, ownership_}};
  SetSlotReplies set_slot_replies_{{base_, electorate_, own_, records_}};
  HeldCommands held_{{base_, own_, slots_, epochs_}};

  // Deciding who is a primary and who gets slots.
  Elections elections_{{base_,  options_,   random_,          stats_,  electorate_, own_,       slots_,
                        data_,  disk_,      status_,          dirty_,  epochs_,     promises_,  right_,
                        lease_, promotion_, quorum_.groups(), pinger_, records_,    ownership_, roles_}};
  Heartbeats heartbeats_{{base_, pace_, electorate_, status_, dirty_, epochs_, failures_, elections_.confirmations(),
                          links_, reports_, records_, pinger_}};

  // Forming and resizing a cluster.
  AccessCheck access_check_{{base_, options_, own_, inquiries_}};
  ReplicaMigration migration_{{base_, options_, pace_, own_, status_, dirty_, access_check_, roles_}};
  Scaling scaling_{&table_, &own_, &status_, &promotion_, &options_, clock_, &out_};
  Places places_{&table_,        &own_,   &status_,  &data_, &promotion_, &scaling_,
                 &access_check_, &roles_, &options_, clock_, &out_};
  Formation formation_{&table_,  &own_,   &slots_,   &dirty_, &epochs_, &promotion_, &scaling_,
                       &places_, &roles_, &options_, &stats_, &random_, clock_,      &out_};

  // Nodes that have lost their data directory.
  Successors successors_{&table_, &own_, &promotion_, &failures_, clock_, &out_};
  PredecessorCleanup cleanup_{&table_, &slots_, &status_, &successors_, &quorum_.groups(), &roles_, clock_};
  LostShards lost_shards_{{&table_, &own_, &slots_, &dirty_, &epochs_, &promotion_, &successors_, &quorum_.groups(),
                           &access_check_, clock_, &out_}};

  // The engine's own parts.
  ModeSwitch protocol_{&elections_, &quorum_};
  Persistence persistence_{{base_, options_, pace_, electorate_, own_, slots_, disk_, dirty_, epochs_, bootstrap_,
                            promises_, right_, lease_, promotion_, formation_, elections_, quorum_, records_,
                            set_slot_replies_}};
  TopologyBuilder builder_{{base_,        options_,   pace_,   electorate_, own_,   slots_,     data_,      disk_,
                            status_,      dirty_,     epochs_, bootstrap_,  lease_, protocol_,  formation_, successors_,
                            lost_shards_, elections_, quorum_, links_,      seeds_, seed_watch_}};
  SlotCommands slot_commands_{{base_, own_, slots_, epochs_, quorum_.groups(), ownership_, held_, protocol_}};
  EngineSettings settings_{{base_, options_, pace_, own_, dirty_, lease_, pinger_, heartbeats_}};
  NodeReset reset_{{base_, options_, random_, own_, slots_, status_, epochs_, failures_, promises_, promotion_, pinger_,
                    links_, records_, identity_, ownership_, held_, elections_, quorum_, persistence_}};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_CORE_H_
