#include "bus/quorum_wiring/stalled_flows.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::bus {
namespace {

constexpr int64_t kRemindEveryMs = 90;
// A longer gap between two reminders or reports ends the observation.
constexpr int64_t kObservationGapMs = 350;
constexpr int64_t kBusyLoopMs = 50;
constexpr int kMaxReconnectDoublings = 8;

}  // namespace

void StalledFlows::OnReport(const DataPlaneEvent& event) {
  if (!group_->governed()) return;
  const quorum::Leader* const leader = group_->leader();
  if (leader == nullptr) NoteActivity(event);
  // A primary that is held up itself may not have sent the records.
  if (leader == nullptr || !event.healthy || event.copies.unread_ms >= kBusyLoopMs) return confirmed_.clear();
  if (clock_.now() - compared_ms_ >= kRemindEveryMs) RemindReplicas(leader->saved(), event.copies);
}

// ---- The primary

void StalledFlows::RemindReplicas(const quorum::Configuration& saved, const CopyReport& own) {
  std::map<NodeId, std::vector<uint64_t>> confirmed;
  // A node that has lost its data can have two reports, and only the connected one counts. A reminder about the lost
  // copy would make the node report its new copy as starved.
  for (const bool connected : {true, false}) {
    for (const ReplicaReport& report : own.replicas) {
      if (report.term != saved.term || report.connected != connected) continue;
      const NodeId node = NodeId::FromHex(report.node_id).value_or(NodeId());
      if (!connected && !saved.HasMember({node, report.copy})) continue;
      if (confirmed.emplace(node, report.durable).second) Remind(node, connected, report.durable);
    }
  }
  for (const quorum::Member& member : saved.members) {
    const auto [entry, never_connected] = confirmed.try_emplace(member.node, own.durable.size(), 0);
    if (never_connected) Remind(member.node, /*connected=*/false, entry->second);
  }
  compared_ms_ = clock_.now();
  confirmed_ = std::move(confirmed);
  synced_ = own.durable;
}

void StalledFlows::Remind(const NodeId& replica, bool connected, const std::vector<uint64_t>& confirmed) {
  const Node* const to = table_->Find(replica);
  const auto before = confirmed_.find(replica);
  if (to == nullptr || to->self || before == confirmed_.end() ||
      liveness_->ResponseOf(*to) == quorum::Response::kNone) {
    return;
  }
  proto::CopyQuery query;
  for (uint32_t shard = 0; shard < std::min({confirmed.size(), before->second.size(), synced_.size()}); ++shard) {
    if (confirmed[shard] < synced_[shard] && confirmed[shard] == before->second[shard]) query.add_awaited_shards(shard);
  }
  if (query.awaited_shards().empty()) return;
  query.set_connected(connected);
  auto message = std::make_shared<proto::BusMessage>();
  *message->mutable_copy_query() = std::move(query);
  out_->SendTo(*to, std::move(message));
}

void StalledFlows::OnAnswer(const Node& from, const proto::CopyState& answer) {
  quorum::Leader* const leader = group_->leader();
  if (leader == nullptr || answer.follows_term() != leader->saved().term) return;
  leader->in_sync().OnStarved({from.id(), answer.copy()}, answer.starved_ms());
}

// ---- The replica

void StalledFlows::NoteActivity(const DataPlaneEvent& event) {
  const CopyReport& report = event.copies;
  const int64_t now = clock_.now();
  const size_t shards = std::min({report.input.size(), report.logs.size(), report.durable.size()});
  const bool paused = now - std::exchange(reported_ms_, now) > kObservationGapMs;
  const bool held_up = paused || !event.healthy || report.unread_ms >= kBusyLoopMs || input_.size() < shards;
  active_ms_.resize(shards, now);
  for (size_t i = 0; i < shards; ++i) {
    if (held_up || report.input[i] != input_[i] || report.durable[i] < report.logs[i].end) active_ms_[i] = now;
  }
  input_ = report.input;
  linked_ = !event.traits.link_down;
}

void StalledFlows::OnQuery(const Node& from, const proto::CopyQuery& query, const QuorumStatus& status) {
  // A replica cannot connect before it has saved the term.
  const quorum::ConfigurationPtr newest = group_->newest();
  if (!group_->governed() || newest->primary != from.id() || newest->term != status.term ||
      table_->self()->record().primary_id != from.id()) {
    return;
  }
  const int64_t now = clock_.now();
  if (now - std::exchange(reminded_ms_, now) > kObservationGapMs) reminded_since_ms_ = now;
  int64_t since_ms = reminded_since_ms_;
  for (const uint32_t shard : query.awaited_shards()) {
    since_ms = std::max(since_ms, shard < active_ms_.size() ? active_ms_[shard] : now);
  }
  const int64_t starved_ms = reported_ms_ - since_ms;
  const int64_t limit_ms = liveness_->SilenceLimitMs(from);
  if (starved_ms < limit_ms / 2) return;

  auto message = std::make_shared<proto::BusMessage>();
  message->mutable_copy_state()->set_copy(status.copy);
  message->mutable_copy_state()->set_follows_term(status.term);
  message->mutable_copy_state()->set_starved_ms(static_cast<uint32_t>(std::clamp<int64_t>(starved_ms, 1, INT32_MAX)));
  out_->SendTo(from, std::move(message));

  // A new connection starts a synchronization or a large record again. The former is never interrupted, and the latter
  // gets more time with each attempt.
  if (now - reconnected_ms_ > clock_.timeout() + (2 * limit_ms << recent_reconnects_)) recent_reconnects_ = 0;
  if (!linked_ || !query.connected() || std::min(starved_ms, now - reconnected_ms_) < limit_ms << recent_reconnects_) {
    return;
  }
  ++reconnects_;
  reconnected_ms_ = now;
  recent_reconnects_ = std::min(recent_reconnects_ + 1, kMaxReconnectDoublings);
  out_->Note(EventKind::kQuorum, absl::StrCat("the records of ", Name(from), " do not arrive: reconnecting"));
}

}  // namespace skein::bus
