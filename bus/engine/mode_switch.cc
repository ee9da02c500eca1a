#include "bus/engine/mode_switch.h"

namespace skein::bus {

void ModeSwitch::Tend(Phase phase) {
  quorum_->Tend(phase);
  if (!quorum_->governed()) elections_->Tend(phase);
}

bool ModeSwitch::Calm() const { return elections_->Calm() && quorum_->Calm(); }

bool ModeSwitch::OnMessage(Node* from, const proto::BusMessage& message) {
  if (message.hand_over().step() == proto::HAND_OVER_REQUESTED)
    return OnOperator({/*request=*/0, FailoverCommand{FailoverKind::kAgreed}});  // nobody awaits the reply
  const bool about_own_group = message.has_hand_over() || message.has_transfer_verdict();
  if (about_own_group && quorum_->governed()) return true;
  return quorum_->OnMessage(from, message) || elections_->OnMessage(from, message);
}

bool ModeSwitch::OnOperator(const OperatorEvent& event) {
  return quorum_->OnOperator(event) || elections_->OnOperator(event);
}

bool ModeSwitch::AddSlots(uint64_t request, const SlotSet& slots) {
  return quorum_->AddSlots(request, slots) || elections_->AddSlots(request, slots);
}

std::vector<Waiting> ModeSwitch::DeleteSlots(uint64_t request, const SlotSet& slots) {
  return OfOwnGroup()->DeleteSlots(request, slots);
}

void ModeSwitch::OnForgotten(const Node& node) { OfOwnGroup()->OnForgotten(node); }

void ModeSwitch::OnLeaveCluster() { OfOwnGroup()->OnLeaveCluster(); }

std::optional<int64_t> ModeSwitch::WritableUntil(bool outdated) {
  const bool switched = quorum_->TakeLeaseChange();
  return quorum_->replaces_lease() ? quorum_->WritableUntil(switched) : elections_->WritableUntil(switched || outdated);
}

std::string ModeSwitch::WhyNotServing() {
  return quorum_->decides_service() ? quorum_->WhyNotServing() : elections_->WhyNotServing();
}

}  // namespace skein::bus
