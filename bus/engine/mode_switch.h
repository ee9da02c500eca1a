// Routes each decision to the protocol that is responsible for it. Both run at once: a node of a governed group still
// votes for other groups and renews its lease. While the mode is being switched, the group, the write deadline and
// cluster_state change hands at different moments.
#ifndef SKEIN_BUS_ENGINE_MODE_SWITCH_H_
#define SKEIN_BUS_ENGINE_MODE_SWITCH_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/ownership/ownership_protocol.h"
#include "bus/quorum_wiring/quorum_mode.h"

namespace skein::bus {

class ModeSwitch final : public OwnershipProtocol {
 public:
  // The pointers must outlive this object.
  ModeSwitch(OwnershipProtocol* elections, QuorumMode* quorum) : elections_(elections), quorum_(quorum) {}

  void Tend(Phase phase) override;
  bool Calm() const override;
  bool OnMessage(Node* from, const proto::BusMessage& message) override;
  bool OnOperator(const OperatorEvent& event) override;
  bool AddSlots(uint64_t request, const SlotSet& slots) override;
  std::vector<Waiting> DeleteSlots(uint64_t request, const SlotSet& slots) override;
  void OnForgotten(const Node& node) override;
  void OnLeaveCluster() override;
  std::optional<int64_t> WritableUntil(bool outdated) override;
  std::string WhyNotServing() override;

 private:
  OwnershipProtocol* OfOwnGroup() const { return quorum_->governed() ? quorum_ : elections_; }

  OwnershipProtocol* elections_;
  QuorumMode* quorum_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_MODE_SWITCH_H_
