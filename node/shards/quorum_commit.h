// The policy of `write-commit quorum` (bus/quorum/README.md): every awaited copy has synced the record.
#ifndef SKEIN_NODE_SHARDS_QUORUM_COMMIT_H_
#define SKEIN_NODE_SHARDS_QUORUM_COMMIT_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "bus/api/topology.h"
#include "node/shards/commit_policy.h"
#include "node/shards/copy_board.h"

namespace skein::node {

// Replies wait for as long as the removal of a failed copy can take.
constexpr int64_t LongestWaitMs(int64_t node_timeout_ms) {
  constexpr int64_t kDecisionMs = 1000;
  return 2 * node_timeout_ms + kDecisionMs;
}

// Tells whether this node is still the elected primary. A reply that is `fenced` (see LogPoint) is valid only if so,
// whichever policy is in force by the time it could be sent.
class TermFence {
 public:
  // `board` must outlive this.
  explicit TermFence(CopyBoard* board) : board_(board) {}

  // Both return why the replies that wait must fail: before the topology is applied, and afterwards.
  CommitFailure Preview(const bus::Topology& next) const;
  CommitFailure Apply(const bus::Topology& topology, uint32_t shards);

  uint64_t term() const { return term_; }
  bool governed() const { return governed_; }
  // This node is the primary of a governed group, whether or not it is still elected.
  bool active() const { return active_; }
  // Set if it has been replaced, or waits to be elected.
  const CommitFailure& deposed() const { return deposed_; }
  size_t awaited() const { return awaited_.size(); }

  // The LSN up to which every awaited copy has synced the log.
  storage::Lsn Synced(uint32_t shard);
  // The probe that a reply must wait for if its command has just run and written nothing; 0: none.
  uint64_t RequestProbe() {
    if (awaited_.empty()) return 0;
    probe_wanted_ = true;
    return board_->last_probe() + 1;
  }
  // Whether a read that was received before `now` (ReadBootNanos) needs no probe. Also requests the probe that obtains
  // or renews the lease.
  bool CheckLease(uint64_t now);
  // Whether a probe must be sent. Clears the request.
  bool TakeProbeRequest() { return std::exchange(probe_wanted_, false); }
  // The highest probe that every awaited copy has answered.
  uint64_t AnsweredProbe() const;

 private:
  CopyBoard* const board_;
  std::vector<std::shared_ptr<CopyProgress>> awaited_;
  std::vector<storage::Lsn> synced_;  // by shard: the last result for these copies
  uint64_t term_ = 0;
  CommitFailure deposed_;
  bool governed_ = false, active_ = false, probe_wanted_ = false;
};

// A primary that loses its slots is still elected, so its waiting replies fail only through the TermFence.
class QuorumCommit final : public CommitPolicy {
 public:
  // `fallback` applies as well until min-replicas-to-write copies are in sync. Both must outlive this.
  QuorumCommit(TermFence* fence, CommitPolicy* fallback) : fence_(fence), fallback_(fallback) {}

  storage::Lsn Confirmed(const CommitInputs& in, uint32_t shard, storage::Lsn local) override;
  bool CountsReplicas(const CommitInputs& in) const override { return in.min_replicas > fence_->awaited(); }
  CommitFailure OnTick(const CommitInputs& in, HasWaited waited) override;

 private:
  TermFence* const fence_;
  CommitPolicy* const fallback_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_QUORUM_COMMIT_H_
