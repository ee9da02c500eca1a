#include "bus/elections/record_commit.h"

#include <algorithm>
#include <utility>

#include "bus/state/limits.h"

namespace skein::bus {

RecordCommit::RecordCommit(const NodeTable* table, const Electorate* electorate, const Promises* promises,
                           const Lease* lease, const OwnState* own, const DiskState* disk, Dirty* dirty,
                           const VotingRules* rules, Gossip* gossip, Clock clock, Outbox* out)
    : table_(table),
      electorate_(electorate),
      promises_(promises),
      lease_(lease),
      own_(own),
      disk_(disk),
      dirty_(dirty),
      rules_(rules),
      gossip_(gossip),
      clock_(clock),
      out_(out) {}

bool RecordCommit::CommitRecord() {
  const Record& said = table_->self()->record();
  if (said.transfers != own_->transfers() || said.reserved_epoch != own_->record().reserved_epoch()) return false;
  return CommitVersion(said.version);
}

bool RecordCommit::CommitGiven(const NodeId& transfer) {
  const Record& said = table_->self()->record();
  const Transfer* const given = FindTransfer(said.transfers, transfer);
  if (given == nullptr || given->stage != TransferStage::kGiven) return false;
  return CommitVersion(given_since_.try_emplace(transfer, said.version).first->second);
}

bool RecordCommit::CommitVersion(uint64_t version) {
  wanted_ = true;
  NodeTable::Times confirmed = table_->confirmed_ms();
  for (const auto& node : table_->all()) {
    if (node->committed_version < version) confirmed[node->index] = 0;
  }
  return EnoughToCommit(confirmed);
}

bool RecordCommit::MayCommit() const {
  NodeTable::Times confirmed = table_->confirmed_ms();
  for (const auto& node : table_->all()) {
    if (node->knows_rival) confirmed[node->index] = 0;
  }
  return EnoughToCommit(confirmed);
}

bool RecordCommit::EnoughToCommit(const NodeTable::Times& confirmed) const {
  if (rules_->Withheld(*table_->self()) || promises_->VotedForRival(*table_->self())) return false;
  if (table_->self()->owner()) return lease_->Count(rules_->LeaseTerms(), confirmed) > clock_.now();
  if (!table_->self()->record().claims.empty() || electorate_->owners() == 0) return false;
  std::vector<uint16_t> voters;
  for (const auto& node : table_->all()) {
    if (!node->self && electorate_->Decides(*node, table_->self())) voters.push_back(node->index);
  }
  // Among the owners it has no voice of its own yet.
  const size_t count = voters.size() + (table_->self()->record().own_electorate ? 0 : 1);
  return lease_->VotersUntil(voters, count, confirmed) > clock_.now();
}

// Voters are asked once for each version, and say by themselves when their disks have it. Asking again is for lost
// messages. Targets without slots are asked as well, by all owners: they may be voters at any
// moment, and then no lease must lack their answers. So are former owners that others may still count.
void RecordCommit::AskForCommit() {
  constexpr int64_t kAskAgainMs = 50;
  const bool wanted = std::exchange(wanted_, false);
  const Record& said = table_->self()->record();
  if (!wanted && (transferring_.empty() || (!table_->self()->owner() && !said.imports()))) return;
  // When quorum mode starts, all owners ask all others at once, so the pause grows with their number.
  const bool again = clock_.now() >= next_ask_ms_;
  if (again) next_ask_ms_ = clock_.now() + std::max<int64_t>(kAskAgainMs, electorate_->owners());
  if (!wanted && !again && electorate_->Many()) return;
  const auto ask = [&](Node* node) {
    if (node == nullptr || node->self) return;
    const int64_t confirmed = table_->confirmed_ms()[node->index];
    const bool lacks = wanted && node->committed_version < said.version;
    if (!lacks && confirmed != 0 && clock_.now() - confirmed <= clock_.timeout() / 3) return;
    // A second ping would void the answer to the first.
    if (node->ping_sent_ms != 0) return;
    if (std::exchange(node->asked_version, said.version) == said.version) {
      if (!again) return;
      if (node->knows_version < said.version) gossip_->SendOwnRecord(*node);
    }
    gossip_->Ping(node, Tell::kNothing);
  };
  for (const NodeId& id : transferring_) {
    if (Node* node = table_->Find(id); node != nullptr && !node->owner() && node->record().imports()) ask(node);
  }
  for (uint16_t place : electorate_->unsettled()) ask(table_->At(place));
  if (!wanted) return;
  for (const auto& node : table_->all()) {
    if (electorate_->Decides(*node, table_->self())) ask(node.get());
  }
  for (const PastElectorate& past : electorate_->past()) {
    for (const NodeId& id : past.others) ask(table_->Find(id));
  }
}

bool RecordCommit::RecordKept(const Node& of) {
  // Owners that do not know this node as a voter would elect a successor without asking it.
  const bool counts = !electorate_->Joins();
  if (!of.record().wants_commit()) return counts && disk_->durable_ownership == disk_->ownership;
  if (counts && disk_->durable_ownership >= of.taken_at) return true;
  if (std::ranges::find(to_tell_, of.id()) == to_tell_.end()) to_tell_.push_back(of.id());
  if (disk_->writing_ownership.value_or(disk_->durable_ownership) < of.taken_at) dirty_->SaveSoon();
  return false;
}

// A target may become a voter, or its source cease to be one. So it must know what the present voters have committed,
// and whom they have elected. The records go ahead of an answer on the same link: whoever counts that has them.
void RecordCommit::BriefTarget(const Node& target, LinkId link) {
  constexpr uint32_t kMostOwners = 128;  // the bytes grow with their square
  if (!target.record().imports() || !table_->self()->record().primary() || electorate_->owners() > kMostOwners) return;
  auto message = std::make_shared<proto::BusMessage>();
  size_t bytes = 0;
  for (const auto& node : table_->all()) {
    const Record& r = node->record();
    if (node.get() == &target || (r.stake().empty() && r.config_epoch == 0)) continue;
    if (bytes >= kMaxRecordsBytes) {
      out_->Send(link, std::exchange(message, std::make_shared<proto::BusMessage>()));
      bytes = 0;
    }
    message->mutable_records()->add_record(r.bytes);
    bytes += r.bytes.size();
  }
  if (bytes != 0) out_->Send(link, std::move(message));
}

void RecordCommit::SayRecordsKept() {
  for (const NodeId& id : std::exchange(to_tell_, {})) {
    const Node* const node = table_->Find(id);
    if (node == nullptr || !RecordKept(*node)) continue;
    auto message = std::make_shared<proto::BusMessage>();
    message->mutable_record_kept();
    out_->SendTo(*node, std::move(message));
  }
}

std::vector<const Node*> RecordCommit::Transferring() const {
  std::vector<const Node*> nodes;
  for (const NodeId& id : transferring_) {
    if (const Node* node = table_->Find(id)) nodes.push_back(node);
  }
  return nodes;
}

void RecordCommit::FindTransferring() {
  transferring_.clear();
  any_transfers_ = false;
  for (const auto& node : table_->all()) {
    if (node->record().wants_commit()) transferring_.push_back(node->id());
    any_transfers_ |= !node->record().transfers.empty();
  }
}

void RecordCommit::OnRecord(const Record& record) {
  const auto place = std::ranges::lower_bound(transferring_, record.id);
  const bool listed = place != transferring_.end() && *place == record.id;
  if (listed == record.wants_commit()) return;
  listed ? transferring_.erase(place) : transferring_.insert(place, record.id);
}

void RecordCommit::ForgetEndedTransfers() {
  std::erase_if(given_since_, [&](const auto& g) { return FindTransfer(own_->transfers(), g.first) == nullptr; });
}

}  // namespace skein::bus
