#include "bus/quorum_mode/quorum_admission.h"

#include "absl/strings/str_cat.h"

namespace skein::bus {

std::string QuorumAdmission::WhyNotAdopt(const Record& record) const {
  if (!census_->any_governed()) return "";
  if (!record.knows_quorum) return "runs a release without write-commit quorum: upgrade it, then it can join";
  // With a higher epoch it would take the slots, without their keys. A real owner becomes known through gossip.
  for (const auto& node : table_->all()) {
    const Record& owner = node->record();
    if (node->owner() && owner.shard_id != record.shard_id && Governed(*groups_, owner.shard_id) &&
        Overlap(owner.claims, record.claims)) {
      return absl::StrCat("claims slots of ", Name(*node), ": it can join after CLUSTER RESET");
    }
  }
  return "";
}

}  // namespace skein::bus
