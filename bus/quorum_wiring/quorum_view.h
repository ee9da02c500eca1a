// Answers the questions of //bus/quorum from the member table.
#ifndef SKEIN_BUS_QUORUM_WIRING_QUORUM_VIEW_H_
#define SKEIN_BUS_QUORUM_WIRING_QUORUM_VIEW_H_

#include <optional>
#include <string>
#include <vector>

#include "bus/quorum/cluster_view.h"
#include "bus/quorum_wiring/liveness.h"
#include "bus/quorum_wiring/voter_departures.h"
#include "bus/state/clock.h"
#include "bus/state/epochs.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class QuorumView final : public quorum::ClusterView {
 public:
  // The pointers must outlive this object.
  QuorumView(const NodeTable* table, const SlotMap* slots, const Epochs* epochs, const Liveness* liveness,
             const VoterDepartures* departures, Clock clock)
      : table_(table), slots_(slots), epochs_(epochs), liveness_(liveness), departures_(departures), clock_(clock) {}

  int64_t now_ms() const override { return clock_.now(); }
  int64_t unix_ms() const override { return clock_.unix_ms(); }
  int64_t timeout_ms() const override { return clock_.timeout(); }
  bool Suspected(const NodeId& node) const override;
  quorum::Response ResponseOf(const NodeId& node) const override;
  bool AnsweredSince(const NodeId& node, int64_t ms) const override;
  std::optional<bool> PortIsOpen(const NodeId& node) const override { return liveness_->PortIsOpen(node); }
  bool Loading(const NodeId& node) const override;
  bool LogFails(const NodeId& node) const override;
  Handicaps HandicapsOf(const NodeId& node) const override;
  bool SeeksSuccessor(const NodeId& node) const override;
  int64_t QuorumTimeoutMs(const NodeId& node) const override;
  int64_t LagLimitMs(const NodeId& node) const override;
  bool Reported(const NodeId& node) const override;
  uint32_t PromotionOrder(const NodeId& node) const override;
  bool NeverPromoted(const NodeId& node) const override;
  bool InGroup(const NodeId& node, const NodeId& group) const override;
  bool HasNodes(const NodeId& group) const override;
  std::vector<NodeId> NodesOf(const NodeId& group) const override;
  std::vector<uint64_t> TokensOf(const std::vector<NodeId>& voters) const override;
  bool Announced(const quorum::Configuration& configuration) const override;
  std::vector<quorum::EligibleNode> EligibleVoters() const override;
  uint64_t MaxEpoch() const override { return epochs_->Max(); }
  uint64_t DistinctEpoch(const NodeId& group, uint64_t least) const override;
  uint64_t OwnerEpoch(uint16_t slot) const override;

  // Whether `node` has shown that it knows the same nodes as this one, with the same records.
  bool HasSameRecords(const NodeId& node) const;

 private:
  const NodeTable* table_;
  const SlotMap* slots_;
  const Epochs* epochs_;
  const Liveness* liveness_;
  const VoterDepartures* departures_;
  const Clock clock_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_QUORUM_VIEW_H_
