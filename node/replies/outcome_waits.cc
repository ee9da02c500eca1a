#include "node/replies/outcome_waits.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string>

#include "node/api/refusals.h"
#include "node/shards/quorum_commit.h"
#include "storage/log/history.h"

namespace skein::node {
namespace {

// Clients can do better than to wait for a successor that this node cannot reach.
constexpr int64_t kSuccessorSilenceMs = 3000;

bool AllBarriersListed(ClientSession& s) {
  for (size_t i = 0; i < s.barriers.size(); ++i) {
    if (!s.barriers[i].listed) return false;
  }
  return !s.barriers.empty();
}

}  // namespace

void OutcomeWaits::Begin(uint64_t term, uint64_t answered_probe) {
  GiveUp();
  term_ = term;
  began_ms_ = heard_ms_ = loop_->now_mono_ms();
  awaited_.assign(shards_->count(), false);
  survived_.assign(shards_->count(), 0);
  // The logs are about to be truncated, and the sessions of other loops need their histories too.
  for (const ShardHost* host : home_->hosts()) {
    if (host->log() != nullptr) shards_->copies().SaveHistory(term, host->index, host->log()->history());
  }
  for (ClientSession* s : connections_->sessions()) {
    if (Suspend(*s, answered_probe)) sessions_.push_back(s->st.id);
  }
}

bool OutcomeWaits::Suspend(ClientSession& s, uint64_t answered_probe) {
  if (!AllBarriersListed(s)) return false;
  const std::span<HeldReply> replies(&s.held_replies.front(), s.held_replies.size());
  // Reads alone are redirected, whatever has survived.
  const bool writes = s.barriers.front().follows_write || std::ranges::any_of(replies, &HeldReply::write);
  for (HeldReply& reply : replies) {
    if (reply.probe <= answered_probe) reply.probe = 0;
    if (writes && !reply.refusal) awaited_[reply.shard] = true;
  }
  s.gate = Gate::kOutcome;
  return true;
}

const bus::TopologyNode* OutcomeWaits::successor() const {
  if (sessions_.empty()) return nullptr;
  const bus::Topology& topology = *home_->topology();
  const bus::NodeIndex index = topology.me().primary_index;
  return !topology.me().primary && index != 0 && index < topology.nodes.size() ? &topology.nodes[index] : nullptr;
}

void OutcomeWaits::OnAnswer(uint32_t shard, const std::vector<storage::Reign>& history, storage::Lsn committed) {
  if (sessions_.empty()) return;
  constexpr storage::Lsn kAnyEnd = UINT64_MAX;
  const std::optional<storage::Lsn> common =
      storage::CommonPoint(shards_->copies().SavedHistory(term_, shard), kAnyEnd, history, kAnyEnd);
  if (committed == 0 || !common.has_value()) return;  // it does not lead, or its data has another origin
  heard_ms_ = loop_->now_mono_ms();
  // Until the successor's reign record is committed, a copy with other records of this node can still be elected.
  if (committed <= *common) return;
  survived_[shard] = *common;
  Review();
}

void OutcomeWaits::Review() {
  if (sessions_.empty()) return;
  bool known = successor() != nullptr;
  for (uint32_t shard = 0; shard < awaited_.size(); ++shard) known = known && !Awaits(shard);
  const int64_t now = loop_->now_mono_ms();
  // The successor commits nothing until a failed copy has been removed, which can take as long as it does for a reply.
  const bool overdue =
      now - heard_ms_ > kSuccessorSilenceMs || now - began_ms_ > LongestWaitMs(loop_->config().cluster_node_timeout);
  if (!known) return overdue || loop_->draining() ? GiveUp() : void();
  for (const uint64_t id : std::exchange(sessions_, {})) {
    ClientSession* const s = connections_->Find(id);
    if (s == nullptr) continue;
    if (s->executing) {
      sessions_.push_back(id);  // its output must stay in place
    } else if (AllBarriersListed(*s)) {
      Resolve(*s);
    } else {
      give_up_(*s);
    }
  }
}

void OutcomeWaits::GiveUp() {
  for (const uint64_t id : std::exchange(sessions_, {})) {
    if (ClientSession* const s = connections_->Find(id)) give_up_(*s);
  }
}

void OutcomeWaits::WriteError(const ClientSession& s, const HeldReply& reply, ReplyOutcome outcome, Buffer* out) const {
  ReplyWriter writer(out, s.st.resp);
  const bool unsharded = home_->routing().unsharded();
  if (outcome != ReplyOutcome::kRedirect) {
    writer.Error(InDoubt(kDeposed, outcome == ReplyOutcome::kInDoubt ? kInDoubt : kPipelineInDoubt));
  } else if (!unsharded && reply.slot != storage::kNoSlot) {
    home_->routing().WriteRedirect(Verdict::kMoved, reply.slot, loop_->config(), s.caller(), &writer);
  } else if (reply.write) {
    writer.Error(kReadOnly);
  } else {
    writer.Error(unsharded ? WithCode("MASTERDOWN", kDeposed) : std::string(kDeposed));
  }
}

void OutcomeWaits::Resolve(ClientSession& s) {
  s.references.CopyInto(&s.out);
  const std::span<const HeldReply> replies(&s.held_replies.front(), s.held_replies.size());
  const std::vector<ReplyOutcome> outcomes = JudgeReplies(replies, survived_, s.barriers.front().follows_write);
  s.barriers.Clear();
  s.refusal_awaits.reset();
  s.gate = Gate::kNone;
  Buffer out, error;
  const uint64_t base = s.out_base + s.sent;
  uint64_t at = base;  // in the old stream
  const auto copy_to = [&](uint64_t position) {
    return s.Append(&out, s.out.view().substr(at - s.out_base, position - at));
  };
  bool whole = true;  // Otherwise the client has been dropped, and none of its replies will be sent.
  for (size_t i = 0; whole && i < replies.size(); ++i) {
    if (outcomes[i] == ReplyOutcome::kStands || replies[i].end <= at) continue;
    error.Truncate(0);
    WriteError(s, replies[i], outcomes[i], &error);
    whole = copy_to(replies[i].begin) && s.Append(&out, error.view());
    at = replies[i].end;
    if (replies[i].refusal) continue;
    loop_->stats().commit_failures += outcomes[i] != ReplyOutcome::kRedirect;
    meter_->CountUndelivered(error.view().substr(1), 1);
  }
  if (whole && copy_to(s.out_base + s.out.size())) {
    s.out = std::move(out);
    s.out_base = base;
    s.sent = 0;
  }
  s.held_replies.Clear();
  connections_->io().Touch(s);
}

}  // namespace skein::node
