#include "node/forward/transaction_recovery.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_split.h"
#include "glog/logging.h"
#include "node/forward/reply_scanner.h"
#include "node/shards/shard_set.h"
#include "storage/base/utf8.h"

namespace skein::node {
namespace {

// Only the coordinator can deliver the replies of a part, so it gets this long to run one that has been committed.
constexpr int64_t kCoordinatorFirstMs = 500;
constexpr int64_t kLongestCallMs = 5000, kReportAfterMs = 3000;

std::string DescribeListedKeys(std::string_view array) {
  std::string text;
  for (int64_t left = TakeReplyHeader(&array); left > 0; --left)
    text.append(" '").append(storage::VisibleExcerpt(TakeBulkReply(&array))).append("'");
  return text.empty() ? "all keys" : "the keys" + text + ", among others";
}

}  // namespace

bool TransactionRecovery::has_work() const {
  return !calls_.empty() || !prepared_.empty() || !awaited_.empty() ||
         std::ranges::any_of(context_.node->shards().hosts(), &ShardHost::has_transactions);
}

void TransactionRecovery::Tick() {
  if (!context_.peers->topology().me().primary) {
    context_.node->shards().overdue_parts() = {0, 0};
    calls_.clear();
    prepared_.clear();
    return awaited_.clear();
  }
  const int64_t now = context_.loop->now_mono_ms();
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto current = next++;
    if (!current->call->ended() && now - current->began_ms < kLongestCallMs) continue;
    const Call ended = std::move(*current);
    calls_.erase(current);
    if (ended.call->ended() && ended.call->error().empty() && ended.on_reply != nullptr)
      ended.on_reply(ended.call->reply());
  }
  std::vector<std::string_view> finished;
  for (const auto& [id, participants] : awaited_) {
    if (participants.empty()) finished.push_back(id);
  }
  if (!finished.empty()) Ask(0, "forget", {.verb = PartVerb::kForget, .words = finished});
  if (!prepared_.empty() || !awaited_.empty() ||
      std::ranges::any_of(context_.node->shards().hosts(), &ShardHost::has_transactions)) {
    Ask(0, "list", {.verb = PartVerb::kList}, [this](std::string_view reply) { OnList(reply); });
  }
}

void TransactionRecovery::Ask(bus::NodeIndex node, std::string subject, const PartRequest& request,
                              std::function<void(std::string_view)> on_reply) {
  if (node == bus::kNobody || std::ranges::count(calls_, subject, &Call::subject) != 0) return;
  OutboundLink* const link = context_.peers->LinkTo(node);
  if (link == nullptr) return;
  std::string head;
  auto call = std::make_unique<PeerCall>(&context_, *link, ChannelIdentity(), /*client=*/0, request.Encode(&head),
                                         &free_bytes_);
  calls_.push_back({std::move(call), std::move(on_reply), std::move(subject), context_.loop->now_mono_ms()});
}

void TransactionRecovery::OnList(std::string_view reply) {
  const int64_t now = context_.loop->now_mono_ms();
  TakeReplyHeader(&reply);
  auto before = std::exchange(prepared_, {});
  ShardSet::OverdueParts overdue{0, 0};
  for (int64_t left = TakeReplyHeader(&reply); left >= 5; left -= 5) {
    const std::string id(TakeBulkReply(&reply));
    const std::string_view decider = TakeBulkReply(&reply);
    const int64_t patience_ms = TakeReplyHeader(&reply);
    const auto slot = static_cast<uint32_t>(TakeReplyHeader(&reply));
    const std::string_view keys = TakeReply(&reply);
    const auto known = before.find(id);
    const auto [part, added] = prepared_.try_emplace(id, known != before.end() ? known->second : Prepared{now});
    if (!added) continue;
    Tend(id, part->second, decider, patience_ms);
    if (now - part->second.seen_ms < 2 * patience_ms + kReportAfterMs) continue;
    overdue = {overdue.count + 1, slot};
    LOG_IF(WARNING, !std::exchange(part->second.reported, true))
        << "transaction " << id << " waits for the decision of the shard " << decider << ", and locks "
        << DescribeListedKeys(keys);
  }
  context_.node->shards().overdue_parts() = overdue;

  auto awaited_before = std::exchange(awaited_, {});
  std::map<std::string, std::vector<std::string>> by_shard;
  for (int64_t left = TakeReplyHeader(&reply); left >= 2; left -= 2) {
    const std::string id(TakeBulkReply(&reply)), participants(TakeBulkReply(&reply));
    const auto known = awaited_before.find(id);
    auto& awaited = awaited_[id];
    if (known != awaited_before.end()) {
      awaited = std::move(known->second);
    } else {
      for (const absl::string_view shard : absl::StrSplit(participants, ',')) awaited.emplace(shard);
    }
    for (const std::string& shard : awaited) by_shard[shard].push_back(id);
  }
  for (auto& [shard, ids] : by_shard) {
    if (IsGone(shard)) {
      OnPending(shard, ids, "");
      continue;
    }
    Ask(PrimaryOf(shard), "pending " + shard,
        {.verb = PartVerb::kPending, .about = context_.peers->topology().me().shard_id()},
        [this, of = shard, asked = std::move(ids)](std::string_view answer) { OnPending(of, asked, answer); });
  }
  if (prepared_.empty() && awaited_.empty()) unknown_since_ms_.clear();
}

void TransactionRecovery::Tend(const std::string& id, Prepared& part, std::string_view decider, int64_t patience_ms) {
  const int64_t now = context_.loop->now_mono_ms();
  if (part.committed_ms != 0) {
    if (now - part.committed_ms >= kCoordinatorFirstMs)
      Ask(0, "end " + id, {.verb = PartVerb::kRun, .id = id, .skipped = part.skipped});
    return;
  }
  // Asking is always safe, but ends a transaction that is still under way.
  if (now - part.seen_ms < 2 * patience_ms) return;
  if (IsGone(decider)) {
    LOG(WARNING) << "transaction " << id << " is aborted, because the shard " << decider
                 << " that decides it has left the cluster";
    return OnOutcome(id, "");
  }
  Ask(PrimaryOf(decider), "outcome " + id, {.verb = PartVerb::kOutcome, .id = id},
      [this, id](std::string_view reply) { OnOutcome(id, reply); });
}

void TransactionRecovery::OnOutcome(const std::string& id, std::string_view reply) {
  const auto part = prepared_.find(id);
  if (part == prepared_.end()) return;
  LOG(INFO) << "transaction " << id << " has not been finished by its entry, so this node ends its part";
  if (reply.empty() || reply.starts_with("$-1")) return Ask(0, "end " + id, {.verb = PartVerb::kAbort, .id = id});
  part->second.committed_ms = context_.loop->now_mono_ms();
  part->second.skipped = TakeBulkReply(&reply);
}

// A part is committed before its decision is made. If it is missing now, it has therefore run.
void TransactionRecovery::OnPending(const std::string& shard, const std::vector<std::string>& ids,
                                    std::string_view reply) {
  std::set<std::string_view> pending;
  for (int64_t left = TakeReplyHeader(&reply); left > 0; --left) pending.insert(TakeBulkReply(&reply));
  for (const std::string& id : ids) {
    if (const auto found = awaited_.find(id); found != awaited_.end() && !pending.contains(id))
      found->second.erase(shard);
  }
}

// A decider need not own a slot.
bus::NodeIndex TransactionRecovery::PrimaryOf(std::string_view shard) const {
  if (const bus::NodeIndex owner = context_.peers->PrimaryOf(shard); owner != bus::kNobody) return owner;
  const bus::Topology& topology = context_.peers->topology();
  return topology.IndexOf(topology.LivePrimaryOf(shard));
}

bool TransactionRecovery::IsGone(std::string_view shard) {
  const int64_t now = context_.loop->now_mono_ms();
  if (std::ranges::count(context_.peers->topology().nodes, shard, &bus::TopologyNode::shard_id) != 0) {
    unknown_since_ms_.erase(std::string(shard));
    return false;
  }
  // The part was prepared by a node that knew the shard, but this one may be its successor.
  const int64_t since_ms = unknown_since_ms_.try_emplace(std::string(shard), now).first->second;
  return now - since_ms > context_.loop->config().cluster_node_timeout;
}

}  // namespace skein::node
