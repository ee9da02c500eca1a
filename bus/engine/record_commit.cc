// When a primary's record is committed, so that no successor can be elected without knowing it (bus/TRANSFERS.md).
#include <algorithm>
#include <utility>

#include "bus/engine/core.h"

namespace skein::bus {

bool EngineCore::CommitRecord() {
  const Record& said = self_->record();
  if (said.transfers != transfers_ || said.reserved_epoch != own_.reserved_epoch()) return false;
  return CommitVersion(said.version);
}

bool EngineCore::CommitGiven(const NodeId& transfer) {
  const Record& said = self_->record();
  const Transfer* const given = FindTransfer(said.transfers, transfer);
  if (given == nullptr || given->stage != TransferStage::kGiven) return false;
  return CommitVersion(commit_.given_since.try_emplace(transfer, said.version).first->second);
}

bool EngineCore::CommitVersion(uint64_t version) {
  commit_.wanted = true;
  NodeTable::Times confirmed = table_.confirmed_ms();
  for (const auto& node : table_.all()) {
    if (node->committed_version < version) confirmed[node->index] = 0;
  }
  return EnoughToCommit(confirmed);
}

bool EngineCore::MayCommit() const {
  NodeTable::Times confirmed = table_.confirmed_ms();
  for (const auto& node : table_.all()) {
    if (node->knows_rival) confirmed[node->index] = 0;
  }
  return EnoughToCommit(confirmed);
}

bool EngineCore::EnoughToCommit(const NodeTable::Times& confirmed) const {
  if (Withheld(*self_) || promises_.VotedForRival(*self_)) return false;
  if (self_->owner()) return lease_.Count(LeaseTerms(), confirmed) > now();
  if (!self_->record().claims.empty() || electorate_.owners() == 0) return false;
  std::vector<uint16_t> voters;
  for (const auto& node : table_.all()) {
    if (!node->self && electorate_.Decides(*node, self_)) voters.push_back(node->index);
  }
  // Among the owners it has no voice of its own yet.
  const size_t count = voters.size() + (self_->record().own_electorate ? 0 : 1);
  return lease_.VotersUntil(voters, count, confirmed) > now();
}

// Voters are asked once for each version, and say by themselves when their disks have it. Asking again is for lost
// messages and older releases. Targets without slots are asked as well, by all owners: they may be voters at any
// moment, and then no lease must lack their answers. So are former owners that others may still count.
void EngineCore::AskForCommit() {
  constexpr int64_t kAskAgainMs = 50;
  const bool wanted = std::exchange(commit_.wanted, false);
  const Record& said = self_->record();
  if (!wanted && (commit_.transferring.empty() || (!self_->owner() && !said.imports()))) return;
  const bool again = now() >= commit_.next_ask_ms;
  if (again) commit_.next_ask_ms = now() + kAskAgainMs;
  const auto ask = [&](Node* node) {
    if (node == nullptr || node->self) return;
    const int64_t confirmed = table_.confirmed_ms(*node);
    const bool lacks = wanted && node->committed_version < said.version;
    if (!lacks && confirmed != 0 && now() - confirmed <= timeout() / 3) return;
    // A second ping would void the answer to the first.
    if (node->ping_sent_ms != 0) return;
    if (std::exchange(node->asked_version, said.version) == said.version) {
      if (!again) return;
      if (node->knows_version < said.version) SendRecords(*node, TakersAndSelf());
    }
    Ping(node, Tell::kNothing);
  };
  for (const NodeId& id : commit_.transferring) {
    if (Node* node = table_.Find(id); node != nullptr && !node->owner() && node->record().imports()) ask(node);
  }
  for (uint16_t place : electorate_.unsettled()) ask(table_.At(place));
  if (!wanted) return;
  for (const auto& node : table_.all()) {
    if (electorate_.Decides(*node, self_)) ask(node.get());
  }
  for (const PastElectorate& past : electorate_.past()) {
    for (const NodeId& id : past.others) ask(table_.Find(id));
  }
}

bool EngineCore::RecordKept(const Node& of) {
  // Owners that do not know this node as a voter would elect a successor without asking it.
  const bool counts = !electorate_.Joins();
  if (!of.record().wants_commit()) return counts && durable_ownership_ == ownership_;
  if (counts && durable_ownership_ >= of.taken_at) return true;
  if (std::ranges::find(commit_.to_tell, of.id()) == commit_.to_tell.end()) commit_.to_tell.push_back(of.id());
  vote_dirty_ |= (persists_.empty() ? durable_ownership_ : persists_.back().ownership) < of.taken_at;
  return false;
}

// A target may become a voter, or its source cease to be one. So it must know what the present voters have committed,
// and whom they have elected. The records go ahead of an answer on the same link: whoever counts that has them.
void EngineCore::BriefTarget(const Node& target, LinkId link) {
  constexpr uint32_t kMostOwners = 128;  // the bytes grow with their square
  if (!target.record().imports() || !self_->record().primary() || electorate_.owners() > kMostOwners) return;
  auto message = std::make_shared<proto::BusMessage>();
  size_t bytes = 0;
  for (const auto& node : table_.all()) {
    const Record& r = node->record();
    if (node.get() == &target || (r.stake().empty() && r.config_epoch == 0)) continue;
    if (bytes >= kMaxRecordsBytes) {
      Send(link, std::exchange(message, std::make_shared<proto::BusMessage>()));
      bytes = 0;
    }
    message->mutable_records()->add_record(r.bytes);
    bytes += r.bytes.size();
  }
  if (bytes != 0) Send(link, std::move(message));
}

void EngineCore::SayRecordsKept() {
  for (const NodeId& id : std::exchange(commit_.to_tell, {})) {
    const Node* const node = table_.Find(id);
    if (node == nullptr || !RecordKept(*node)) continue;
    auto message = std::make_shared<proto::BusMessage>();
    message->mutable_record_kept();
    SendTo(*node, std::move(message));
  }
}

std::vector<const Node*> EngineCore::Transferring() const {
  std::vector<const Node*> nodes;
  for (const NodeId& id : commit_.transferring) {
    if (const Node* node = table_.Find(id)) nodes.push_back(node);
  }
  return nodes;
}

void EngineCore::ReserveEpoch(uint64_t by) {
  if (own_.reserved_epoch() > own_.config_epoch()) return;
  own_.set_reserved_epoch(MaxEpoch() + by);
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
  const Record& r = primary.record();
  if (!r.imports()) return false;
  const bool may_win = election_.open() || promote_epoch_ != 0;
  if (!primary.self && may_win && own_.shard_id() == r.shard_id.bytes()) return true;
  const Node* const successor = SuccessorOf(primary);
  return successor != nullptr && (r.claims.empty() || Overlap(successor->record().stake(), r.stake()));
}

bool EngineCore::Replaceable(const Node& primary) const {
  if (primary.owner()) return true;
  const Record& r = primary.record();
  // Without a known owner of what it imports, the record is old and the owners cannot be counted.
  const auto owned = [&](SlotRange slots) { return owner_[slots.first] != kNobody; };
  return r.imports() && r.claims.empty() && std::ranges::all_of(r.stake(), owned) && SuccessorOf(primary) == nullptr;
}

}  // namespace skein::bus
