#include "bus/state/table.h"

#include <algorithm>

#include "bus/state/limits.h"

namespace skein::bus {
namespace {
bool IdLess(const std::unique_ptr<Node>& node, const NodeId& id) { return node->id() < id; }
}  // namespace

void NodeTable::Count(const Node& node, bool in) {
  uint64_t id = node.id().Hash(), both = Mix(id ^ Mix(node.record().version));
  members_ += in ? id : -id;
  digest_ += in ? both : -both;
  buckets_[node.id().bucket()] += in ? both : -both;
}

Node* NodeTable::Add(RecordPtr record) {
  if (nodes_.size() >= kMaxNodes) return nullptr;
  auto node = std::make_unique<Node>(std::move(record));
  Node* raw = node.get();
  if (free_.empty()) {
    raw->index = static_cast<uint16_t>(places_.size());
    places_.push_back(raw);
    confirmed_ms_.push_back(0);
    agreed_ms_.push_back(0);
    rank_.push_back(0);
  } else {
    raw->index = free_.back();
    free_.pop_back();
    places_[raw->index] = raw;
    confirmed_ms_[raw->index] = agreed_ms_[raw->index] = 0;
  }
  dues_.Add(raw->index);
  const auto rank = std::lower_bound(nodes_.begin(), nodes_.end(), raw->id(), IdLess) - nodes_.begin();
  order_.insert(order_.begin() + rank, raw->index);
  heard_.insert(heard_.begin() + rank, 0);
  nodes_.insert(nodes_.begin() + rank, std::move(node));
  RankFrom(static_cast<size_t>(rank));
  by_id_[raw->id()] = raw;
  Count(*raw, true);
  dirty_->Mark(Dirty::kSaveMembers | WorkForRecord(*raw, raw->record()));
  dirty_->groups = true;
  return raw;
}

Node* NodeTable::AddSelf(RecordPtr record) {
  self_ = Add(std::move(record));
  self_->self = true;
  dirty_->Mark(WorkForRecord(*self_, self_->record()));
  return self_;
}

void NodeTable::RankFrom(size_t rank) {
  for (; rank < order_.size(); ++rank) rank_[order_[rank]] = static_cast<uint16_t>(rank);
}

void NodeTable::Remove(Node* node) {
  dirty_->Mark(Dirty::kSaveMembers | Dirty::kPublish | Dirty::kOwners | Dirty::kLease);
  if (node == self_) self_ = nullptr;
  Count(*node, false);
  by_id_.erase(node->id());
  places_[node->index] = nullptr;
  free_.push_back(node->index);
  const auto rank = static_cast<std::ptrdiff_t>(rank_[node->index]);
  order_.erase(order_.begin() + rank);
  heard_.erase(heard_.begin() + rank);
  nodes_.erase(nodes_.begin() + rank);
  RankFrom(static_cast<size_t>(rank));
}

int64_t NodeTable::HastenSilent(int64_t before_ms) {
  int64_t earliest = INT64_MAX;
  for (size_t rank = 0; rank < heard_.size(); ++rank) {
    earliest = std::min(earliest, heard_[rank]);
    if (heard_[rank] < before_ms) dues_.SetNow(order_[rank]);
  }
  return earliest;
}

Dirty::Work NodeTable::WorkForRecord(const Node& node, const Record& next) const {
  if (node.self) return Dirty::kPublish | Dirty::kOwners | Dirty::kLease;  // OwnState saves this record
  const Record& known = node.record();
  Dirty::Work work = Dirty::kSaveLater | Dirty::kPublish;
  // The member relies on this node to remember its role and its voters.
  if (next.own_electorate != known.own_electorate || next.witnesses != known.witnesses ||
      next.primary_id != known.primary_id) {
    work |= Dirty::kSaveMembers | Dirty::kOwners;
  }
  // After a restart, this node must know who was elected, and where to find the member.
  if (next.elected_epoch > known.elected_epoch || next.ip != known.ip || next.bus_port != known.bus_port) {
    work |= Dirty::kSaveMembers;
  }
  if (next.moves_slots() || known.moves_slots()) work |= Dirty::kOwners;
  if (self_ == nullptr) return work;
  if (next.wants_commit() && self_->voter) work |= Dirty::kSaveSoon;
  // A replica redirects clients by its primary's migrations, and must find them after a restart.
  if ((next.migrates_keys() || known.migrates_keys()) && next.id == self_->record().primary_id) {
    work |= Dirty::kSaveMigrations | Dirty::kPublishNow;
  }
  return work;
}

void NodeTable::SetRecord(Node* node, RecordPtr record) {
  dirty_->Mark(WorkForRecord(*node, *record));
  Count(*node, false);
  node->record_ = std::move(record);
  Count(*node, true);
}

void NodeTable::SetLoading(Node* node, bool loading) {
  Set(&node->loading, loading, node->self ? Dirty::kPublishNow : node->record().primary() ? 0 : Dirty::kPublish);
}

void NodeTable::SetDiskFaults(Node* node, std::optional<DiskFaults> faults) {
  // The topology shows only kStateFileFails, and takes this node's own from DiskState.
  const bool shown = ((faults.value_or(0) ^ node->disk_faults->value_or(0)) & kStateFileFails) != 0 && !node->self;
  Set(&node->disk_faults, faults, shown ? Dirty::kPublish : 0);
}

bool NodeTable::SetTraits(Node* node, const ReplicaTraits& traits, int64_t unix_ms) {
  if (traits.link_down && !node->traits->link_down) node->link_down_unix_ms = unix_ms;
  return Set(&node->traits, traits, Dirty::kPublish);
}

void NodeTable::SetSeenIp(Node* node, Text ip, bool inbound) {
  if (ip.str() != node->seen_ip->str()) {
    // An address that this node has dialled was known before, and needs no write of its own.
    if (inbound) dirty_->Mark(Dirty::kSaveMembers);
    if (inbound || node->record().ip.empty()) dirty_->Mark(Dirty::kPublish);
  }
  node->seen_ip.value_ = std::move(ip);
}

void NodeTable::SetLinkState(OutLink* out, OutLink::State state) {
  Set(&out->state, state, out->state == OutLink::kBound || state == OutLink::kBound ? Dirty::kPublish : 0);
}

Node* NodeTable::Find(const NodeId& id) const {
  auto it = by_id_.find(id);
  return it == by_id_.end() ? nullptr : it->second;
}

Node* NodeTable::PrimaryOf(const Node& node) const {
  const NodeId& id = node.record().primary_id;
  if (id.empty()) return nullptr;
  if (Node* primary = At(node.primary_place_); primary != nullptr && primary->id() == id) return primary;
  Node* const primary = Find(id);
  if (primary != nullptr) node.primary_place_ = primary->index;
  return primary;
}

Node* NodeTable::FindHex(std::string_view hex) const {
  auto id = NodeId::FromHex(hex);
  return id ? Find(*id) : nullptr;
}

}  // namespace skein::bus
