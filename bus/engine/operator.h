// Runs the CLUSTER subcommands, or passes them to the component that is responsible.
#ifndef SKEIN_BUS_ENGINE_OPERATOR_H_
#define SKEIN_BUS_ENGINE_OPERATOR_H_

#include <cstdint>
#include <vector>

#include "bus/api/engine.h"
#include "bus/elections/candidacy.h"
#include "bus/elections/failover.h"
#include "bus/elections/slot_transfers.h"
#include "bus/elections/voter.h"
#include "bus/engine/persist.h"
#include "bus/gossip/bootstrap_guard.h"
#include "bus/gossip/failure_detector.h"
#include "bus/gossip/gossip.h"
#include "bus/gossip/heartbeat.h"
#include "bus/gossip/identity.h"
#include "bus/gossip/inquiries.h"
#include "bus/gossip/links.h"
#include "bus/gossip/seeds.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/ownership.h"
#include "bus/ownership/ownership_protocol.h"
#include "bus/ownership/promises.h"
#include "bus/ownership/promotion.h"
#include "bus/ownership/roles.h"
#include "bus/ownership/voting_right.h"
#include "bus/placement/lost_shards.h"
#include "bus/placement/scaling.h"
#include "bus/quorum_mode/quorum_mode.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/ids.h"
#include "bus/state/own_state.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"

namespace skein::bus {

struct OperatorCommandsParts : Component {
  EngineOptions& options_;
  Random& random_;
  const Pace& pace_;
  Electorate& electorate_;
  OwnState& own_;
  SlotMap& slots_;
  ClusterStatus& status_;
  Dirty& dirty_;
  Epochs& epochs_;
  FailureDetector& failures_;
  Inquiries& inquiries_;
  BootstrapGuard& bootstrap_;
  Promises& promises_;
  VotingRight& right_;
  Lease& lease_;
  Promotion& promotion_;
  OwnershipProtocol& protocol_;
  Scaling& scaling_;
  LostShards& lost_shards_;
  Candidacy& candidacy_;
  ManualFailover& failover_;
  Voter& voter_;
  SlotTransfers& transfers_;
  QuorumMode& quorum_;
  PeerLinks& links_;
  Heartbeats& heartbeats_;
  RecordExchange& records_;
  ClusterIdentity& identity_;
  Discovery& discovery_;
  SlotOwnership& ownership_;
  Roles& roles_;
  Persistence& persistence_;
};

class OperatorCommands : private OperatorCommandsParts {
 public:
  explicit OperatorCommands(const OperatorCommandsParts& parts) : OperatorCommandsParts(parts) {}

  // The request gets one reply, possibly in a later step.
  void OnOperator(const OperatorEvent& event);

 private:
  void On(uint64_t request, const CatalogCommand& c);
  void On(uint64_t request, const TimelineCommand& c);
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
  bool ReadRanges(uint64_t request, const std::vector<SlotRange>& ranges, bool del, SlotSet* slots);
  bool SlotBusy(uint16_t slot) const;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_OPERATOR_H_
