#include "bus/placement/witness.h"

#include <variant>

#include "absl/strings/str_cat.h"

namespace skein::bus {

std::string WhyNotForWitness(const NodeTable& table, const OperatorCommand& command) {
  bool needs_data =
      std::holds_alternative<AddSlotsCommand>(command) || std::holds_alternative<FailoverCommand>(command);
  const Node* peer = nullptr;
  if (const auto* replicate = std::get_if<ReplicateCommand>(&command)) {
    needs_data = true;
    peer = table.FindHex(replicate->id.value_or(""));
  } else if (const auto* set_slot = std::get_if<SetSlotCommand>(&command)) {
    // Resharding tools announce the new owner to every primary.
    needs_data = set_slot->kind == SetSlotKind::kImporting;
    peer = table.FindHex(set_slot->id);
  } else if (const auto* transfer = std::get_if<TransferCommand>(&command)) {
    needs_data = transfer->step == TransferStep::kExpect;
  } else if (const auto* mark = std::get_if<MarkCommand>(&command)) {
    if (*mark == MarkCommand::kDrainSlots && table.self()->record().witness) {
      return "ERR A witness has no slots: use CLUSTER DRAIN NODE";
    }
  }
  const Node* const node = needs_data && table.self()->record().witness ? table.self() : peer;
  if (node == nullptr || !node->record().witness) return "";
  return absl::StrCat("ERR Node ", Name(*node), " is a witness (cluster-witness yes) and cannot hold slots or data");
}

}  // namespace skein::bus
