// The default ownership protocol: elections and leases (bus/ELECTIONS.md).
#ifndef SKEIN_BUS_ELECTIONS_ELECTIONS_H_
#define SKEIN_BUS_ELECTIONS_ELECTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/engine.h"
#include "bus/elections/candidacy.h"
#include "bus/elections/failover.h"
#include "bus/elections/record_commit.h"
#include "bus/elections/slot_transfers.h"
#include "bus/elections/voter.h"
#include "bus/elections/voting_rules.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/ownership.h"
#include "bus/ownership/ownership_protocol.h"
#include "bus/ownership/promotion.h"
#include "bus/ownership/roles.h"
#include "bus/ownership/voting_right.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

struct ElectionsParts : Component {
  const EngineOptions& options_;
  const Electorate& electorate_;
  OwnState& own_;
  const SlotMap& slots_;
  ClusterStatus& status_;
  Dirty& dirty_;
  Epochs& epochs_;
  VotingRight& right_;
  const Lease& lease_;
  const Promotion& promotion_;
  const VotingRules& rules_;
  const RecordCommit& commit_;
  Candidacy& candidacy_;
  ManualFailover& failover_;
  Voter& voter_;
  SlotTransfers& transfers_;
  SlotOwnership& ownership_;
  Roles& roles_;
};

class Elections final : public OwnershipProtocol, private ElectionsParts {
 public:
  explicit Elections(const ElectionsParts& parts) : ElectionsParts(parts) {}

  // In the first step.
  void Begin();

  // ---- OwnershipProtocol
  void Tend(Phase phase) override;
  bool Calm() const override;
  bool OnMessage(Node* from, const proto::BusMessage& message) override;
  bool OnOperator(const OperatorEvent& event) override;
  bool AddSlots(uint64_t request, const SlotSet& slots) override;
  std::vector<Waiting> DeleteSlots(uint64_t request, const SlotSet& slots) override;
  void OnForgotten(const Node& node) override;
  void OnLeaveCluster() override {}
  std::optional<int64_t> WritableUntil(bool outdated) override;
  std::string WhyNotServing() override;

 private:
  bool Synced() const;
  std::string Majority() const;  // why a majority of voters is out of reach, or ""
  void TendRole();
  void ResolveCollision();

  int64_t regained_ms_ = -1;  // since when a majority of voters is in reach; -1: it is not
  int64_t sync_delay_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_ELECTIONS_H_
