// When a primary's record is committed, so that no successor can be elected without knowing it (bus/TRANSFERS.md).
#include <algorithm>
#include <utility>

#include "bus/engine/core.h"

namespace skein::bus {

bool EngineCore::CommitRecord() {
  // Voters say when they have it (RecordKept). Asking is for lost messages and older releases.
  constexpr int64_t kAskAgainMs = 50;
  const Record& said = self_->record();
  if (said.transfers != transfers_ || said.reserved_epoch != own_.reserved_epoch() || Withheld(*self_)) return false;
  const bool ask = now() >= commit_.next_ask_ms;
  if (ask) commit_.next_ask_ms = now() + kAskAgainMs;
  NodeTable::Times confirmed = table_.confirmed_ms();
  std::vector<uint16_t> voters;
  for (const auto& node : table_.all()) {
    if (node->knows_version < said.version) confirmed[node->index] = 0;
    if (node->self || !electorate_.Decides(*node, self_)) continue;
    voters.push_back(node->index);
    const bool due = confirmed[node->index] == 0 || now() - confirmed[node->index] > timeout() / 3;
    if (!ask || !due || node->ping_sent_ms != 0) continue;
    if (node->knows_version < said.version) SendRecords(*node, {self_});
    Ping(node.get(), Tell::kNothing);
  }
  if (self_->owner()) return lease_.Count(LeaseTerms(), confirmed) > now();
  return said.claims.empty() && lease_.MajorityUntil(voters, voters.size(), confirmed) > now();
}

void EngineCore::SayRecordsKept() {
  if (commit_.to_tell.empty()) return;
  if (durable_ownership_ != ownership_) {
    vote_dirty_ |= self_->voter;
    return;
  }
  auto message = std::make_shared<proto::BusMessage>();
  message->mutable_record_kept();
  for (const NodeId& id : std::exchange(commit_.to_tell, {})) {
    if (const Node* node = table_.Find(id); node != nullptr && self_->voter) SendTo(*node, message);
  }
}

std::vector<const Node*> EngineCore::Transferring() const {
  std::vector<const Node*> nodes;
  for (const NodeId& id : commit_.transferring) {
    if (const Node* node = table_.Find(id)) nodes.push_back(node);
  }
  return nodes;
}

void EngineCore::ReserveEpoch() {
  if (own_.reserved_epoch() > own_.config_epoch()) return;
  own_.set_reserved_epoch(MaxEpoch() + 1);
  OwnChanged();
}

Node* EngineCore::SuccessorOf(const Node& primary) const {
  Node* latest = nullptr;
  for (const auto& node : table_.all()) {
    const Record& r = node->record();
    if (!r.primary() || r.shard_id != primary.record().shard_id) continue;
    if (r.elected_epoch > (latest != nullptr ? *latest : primary).record().elected_epoch) latest = node.get();
  }
  return latest;
}

bool EngineCore::Superseded(const Node& primary) const {
  const Node* const successor = primary.record().imports() ? SuccessorOf(primary) : nullptr;
  return successor != nullptr && Overlap(successor->record().stake(), primary.record().stake());
}

bool EngineCore::Replaceable(const Node& primary) const {
  if (primary.owner()) return true;
  return primary.record().imports() && primary.record().claims.empty() && SuccessorOf(primary) == nullptr;
}

}  // namespace skein::bus
