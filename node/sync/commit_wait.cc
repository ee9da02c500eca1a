#include "node/sync/commit_wait.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "node/replication/loop_replication.h"
#include "storage/base/backoff.h"

namespace skein::node {
namespace {

constexpr storage::Backoff<std::chrono::milliseconds> kCommitPolls{std::chrono::milliseconds(1),
                                                                   std::chrono::milliseconds(32)};

struct CommitGoal {
  uint32_t shard;
  std::optional<storage::Lsn> end = {};  // of its log, at the first poll that got the lock
};
using CommitGoals = std::vector<CommitGoal>;

bool IsCommitted(LoopReplication& loop, CommitGoal* goal) {
  ShardHost& host = loop.node().shards().at(goal->shard);
  if (loop.exports().Limit(host) == ExportGate::kAll) return true;
  if (!goal->end.has_value()) {
    // A change reaches the feed just before its record gets an LSN, under the same lock.
    const ShardGuard guard(loop.locks(), &host);
    if (!guard || host.log() == nullptr) return false;
    goal->end = host.log()->end();
  }
  return loop.exports().Limit(host, *goal->end) >= *goal->end;
}

// Returns those that have not been reached. All belong to home shards of this loop.
std::future<CommitGoals> PollGoals(ReplicationHost* node, uint32_t loop, CommitGoals goals) {
  const auto answer = std::make_shared<std::promise<CommitGoals>>();
  std::future<CommitGoals> future = answer->get_future();
  const auto poll = [node, loop, answer, goals = std::move(goals)] {
    CommitGoals open;
    for (CommitGoal goal : goals) {
      if (!IsCommitted(node->flows_of(loop), &goal)) open.push_back(goal);
    }
    answer->set_value(std::move(open));
  };
  node->loops().Post(loop, poll, MessageKind::kImmediate);
  return future;
}

}  // namespace

uint64_t CommitWait::Replacements() const {
  uint64_t sum = 0;
  for (uint32_t loop = 0; loop < node_->loops().count(); ++loop) sum += node_->flows_of(loop).exports().replacements();
  return sum;
}

absl::Status CommitWait::Await(absl::FunctionRef<absl::Status()> keep_waiting) const {
  std::vector<CommitGoals> open(node_->loops().count());
  for (uint32_t shard = 0; shard < node_->shard_count(); ++shard) open[node_->LoopOf(shard)].push_back({shard});
  for (auto pause = kCommitPolls.first;; pause = kCommitPolls.Next(pause)) {
    // Also before the first poll, so that a busy stream costs a loop at most one message per millisecond.
    std::this_thread::sleep_for(pause);
    std::vector<std::future<CommitGoals>> answers(open.size());
    for (uint32_t loop = 0; loop < open.size(); ++loop) {
      if (!open[loop].empty()) answers[loop] = PollGoals(node_, loop, open[loop]);
    }
    // No poll may outlast the client, because the data set may be closed then.
    absl::Status status;
    for (uint32_t loop = 0; loop < open.size(); ++loop) {
      if (!answers[loop].valid()) continue;
      while (answers[loop].wait_for(kCommitPolls.max) == std::future_status::timeout) {
        if (status.ok()) status = keep_waiting();
      }
      open[loop] = answers[loop].get();
    }
    if (Replacements() != replacements_) return absl::AbortedError("this node has replaced its data");
    if (!status.ok() || std::ranges::all_of(open, [](const CommitGoals& goals) { return goals.empty(); }))
      return status;
    if (status = keep_waiting(); !status.ok()) return status;
  }
}

}  // namespace skein::node
