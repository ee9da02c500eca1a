#include "bus/quorum_wiring/shard_restart.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

namespace skein::bus {
namespace {

constexpr int64_t kAnnounceLossMs = 90;

}  // namespace

void ShardRestart::OnReport(const CopyReport& report) {
  emptied_ = report.emptied;
  if (report.logs.empty() && lost_ != nullptr && !emptied_) return;  // see Announce
  offset_ = epoch_ = 0;
  for (const LogTip& log : report.logs) {
    offset_ += log.end;
    epoch_ = std::max(epoch_, log.epoch);
  }
  // A restored backup has no position, but must outrank an empty node.
  if (offset_ == 0 && report.from_snapshot) offset_ = 1;
}

void ShardRestart::OnMessage(const Node& from, const proto::CopyState::Loss& loss) {
  if (from.record().shard_id != parts_.group->id() || !parts_.group->governed()) return;
  notices_[from.id()] = {loss, parts_.view->now_ms()};
}

bool ShardRestart::Tend() {
  const quorum::ConfigurationPtr newest = parts_.group->newest();
  const quorum::Member self = parts_.group->self();
  const bool governed = parts_.group->governed();
  const bool in_sync = governed && newest->HasMember(self) && !emptied_ && !parts_.group->lost_copy();
  if (in_sync) last_in_sync_ = self;
  const int64_t now = parts_.view->now_ms();
  std::erase_if(notices_, [&](const auto& entry) {
    const Notice& notice = entry.second;
    return !governed || notice.loss.term() != newest->term || notice.loss.number() != newest->version.number ||
           now - notice.at_ms > parts_.view->timeout_ms();
  });
  // write-commit quorum refuses the directive.
  const bool enabled = parts_.options->unattended || (automatic_ && parts_.options->quorum);
  const quorum::SnapshotRestore& restore = parts_.group->restore();
  const bool restores = restore.due() || (restore.offers() && governed && newest->primary == self.node);
  if (!enabled || !governed || in_sync || restores || self.copy == 0) {
    notices_.erase(self.node);
    lost_ = nullptr;
    return false;
  }
  if (now >= next_look_ms_) {
    next_look_ms_ = now + kAnnounceLossMs;
    Look(newest);
  }
  if (lost_ == newest) parts_.group->Restart(kept_);
  return lost_ == newest;
}

void ShardRestart::Look(const quorum::ConfigurationPtr& newest) {
  const quorum::ConfigurationPtr before = std::exchange(lost_, nullptr);
  const std::vector<NodeId> nodes = parts_.view->NodesOf(newest->group);
  Announce(*newest, nodes, /*fetching=*/before == newest);
  const bool kept_any = !std::exchange(kept_, newest->members).empty();
  std::erase_if(kept_, [this](const quorum::Member& member) { return IsLost(member); });
  if (kept_.empty() ? ChooseHeir(*newest, nodes) != parts_.group->self().node : !ContinuesFromKept(*newest)) return;
  lost_ = newest;
  if (before == newest && kept_any == !kept_.empty()) return;
  if (!kept_.empty()) {
    return parts_.out->Note(EventKind::kQuorum,
                            "no in-sync copy may be promoted: this primary continues once it has all their records");
  }
  parts_.out->Note(EventKind::kQuorum,
                   "every in-sync copy is lost: proposes to start the shard again with the best data that is left");
}

// No write can be acknowledged while this node does not lead, so the answers of the members stay valid.
bool ShardRestart::ContinuesFromKept(const quorum::Configuration& newest) const {
  const quorum::Member self = parts_.group->self();
  const auto never_promoted = [this](const quorum::Member& member) { return parts_.view->NeverPromoted(member.node); };
  const auto intact = [this](const quorum::Member& member) { return parts_.group->check().IsIntact(member); };
  return parts_.options->unattended && newest.primary == self.node && !newest.HasMember(self) &&
         std::ranges::all_of(kept_, never_promoted) && std::ranges::any_of(kept_, intact);
}

void ShardRestart::Announce(const quorum::Configuration& newest, const std::vector<NodeId>& nodes, bool fetching) {
  const quorum::Member self = parts_.group->self();
  auto message = std::make_shared<proto::BusMessage>();
  proto::CopyState::Loss& loss = *message->mutable_copy_state()->mutable_loss();
  loss.set_term(newest.term);
  loss.set_number(newest.version.number);
  // The data is incomplete for a moment while this node fetches logs for the restart.
  loss.set_may_lead((parts_.group->has_copy() || (fetching && !emptied_)) &&
                    (!parts_.options->no_failover || newest.primary == self.node));
  loss.set_was_in_sync(last_in_sync_ == self);
  loss.set_offset(offset_);
  loss.set_epoch(epoch_);
  notices_[self.node] = {loss, parts_.view->now_ms()};
  for (const NodeId& id : nodes) {
    const Node& node = *parts_.table->Find(id);
    if (!node.self && node.link() != 0) parts_.out->SendTo(node, message);
  }
}

// A node that has returned with an empty directory has a new ID, and cannot speak for its predecessor.
bool ShardRestart::IsLost(const quorum::Member& member) const {
  if (notices_.contains(member.node)) return true;
  const Node* const node = parts_.table->Find(member.node);
  if (node != nullptr) return node->pfail && parts_.successors->Of(*node) != nullptr;
  // The node has been forgotten, unless only its record has yet to arrive here.
  const quorum::ConfigurationPtr newest = parts_.group->newest();
  const auto agrees = [this](const NodeId& voter) { return parts_.view->HasSameRecords(voter); };
  return std::cmp_greater_equal(std::ranges::count_if(newest->voters, agrees), newest->majority());
}

NodeId ShardRestart::ChooseHeir(const quorum::Configuration& newest, const std::vector<NodeId>& nodes) const {
  // A shard that should have data on disk does not start empty while a node that may have it is down.
  const bool needs_all =
      parts_.group->copy_kind() != CopyKind::kMemory &&
      std::ranges::all_of(notices_, [](const auto& entry) { return entry.second.loss.offset() == 0; });
  std::vector<NodeId> able;
  for (const NodeId& id : nodes) {
    const auto notice = notices_.find(id);
    if (notice == notices_.end() && !IsLost({id}) && (needs_all || !parts_.view->Suspected(id))) return {};
    if (notice != notices_.end() && notice->second.loss.may_lead()) able.push_back(id);
  }
  if (able.empty()) return {};
  return std::ranges::max(able, {}, [&](const NodeId& id) {
    const proto::CopyState::Loss& loss = notices_.at(id).loss;
    // The data of a node that has never been a member may be another shard's.
    const bool named = std::ranges::count(newest.members, id, &quorum::Member::node) != 0;
    return std::tuple((named || loss.was_in_sync()) && loss.offset() != 0, loss.epoch(), loss.offset(),
                      id == newest.primary, id);
  });
}

}  // namespace skein::bus
