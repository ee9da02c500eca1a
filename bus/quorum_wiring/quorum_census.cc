#include "bus/quorum_wiring/quorum_census.h"

#include "absl/strings/str_cat.h"
#include "bus/api/quorum_reasons.h"

namespace skein::bus {

QuorumCensus::QuorumCensus(const NodeTable& table, const quorum::Acceptor& groups) {
  for (const auto& node : table.all()) {
    const Record& record = node->record();
    const auto note = [&](std::string& name) {
      if (name.empty()) name = Name(*node);
    };
    if (!node->fail) note(record.wants_quorum ? with_ : without_);
    if (!node->owner()) continue;
    const bool governed = Governed(groups, record.shard_id);
    governed_ += governed;
    note(governed ? governed_owner_ : other_owner_);
  }
}

QuorumState QuorumCensus::state() const {
  if (with_.empty()) return governed_ == 0 ? QuorumState::kOff : QuorumState::kStopping;
  return governed_ != 0 && other_owner_.empty() ? QuorumState::kOn : QuorumState::kStarting;
}

std::string QuorumCensus::WaitingFor() const {
  if (state() == QuorumState::kStopping) {
    return absl::StrCat("the shard of ", governed_owner_, " must end its migrations and reach a majority");
  }
  if (state() != QuorumState::kStarting) return "";
  if (!without_.empty()) return absl::StrCat("node ", without_, " does not have write-commit quorum or in-sync");
  if (other_owner_.empty()) return "no slots are assigned";
  return absl::StrCat("primary ", other_owner_, " must end its migrations and reach a majority");
}

}  // namespace skein::bus
