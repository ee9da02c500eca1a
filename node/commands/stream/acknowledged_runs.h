// What trimming with ACKED removes: the oldest entries of a stream that are pending in no group.
#ifndef SKEIN_NODE_COMMANDS_STREAM_ACKNOWLEDGED_RUNS_H_
#define SKEIN_NODE_COMMANDS_STREAM_ACKNOWLEDGED_RUNS_H_

#include <cstdint>
#include <span>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/shard.h"
#include "storage/shard/stream_effects.h"

namespace skein::node::streams {

// A long run of entries that are all pending in one group, or pending in none, is passed by counting it. Other
// entries are looked at once, and again only when one near them has been acknowledged (storage::PendingRanges).
class AcknowledgedRuns {
 public:
  // Finds up to `most` entries before the index `end`, and gives up after about `most_steps`. The stream has a group.
  AcknowledgedRuns(const storage::Stream& stream, uint64_t end, uint64_t most, uint64_t most_steps);

  std::span<const storage::StreamRun> runs() const { return runs_; }
  uint64_t count() const { return count_; }
  // Newly found ranges, which are valid once the runs have been removed.
  std::span<const storage::StreamIdRange> pending_ranges() const { return pending_ranges_; }
  // The work that it took: entries looked at, plus ranges counted.
  uint64_t steps() const { return steps_; }

 private:
  bool done() const { return next_ >= gap_end_ || count_ == most_; }
  // Passes the next known range and those adjacent to it. No pending entry lies between next_id_ and it.
  void SkipKnown(const storage::StreamIdRange& known);
  // Decides some of the entries before the next known range.
  void SearchGap();
  // How many of the entries [next_, last) are pending in the group.
  uint64_t PendingBefore(const storage::ConsumerGroup& group, uint64_t last);
  void Take(uint64_t index, uint64_t count);
  // Each of these classifies some entries, and advances next_ past them.
  void TakeAcknowledgedRun();
  void SkipPendingRuns();
  void TakeFromMixedEntries();

  const storage::Stream stream_;
  const uint64_t end_, most_;
  uint64_t next_ = 0, gap_end_ = 0;
  storage::StreamId next_id_;  // where the next new range begins
  uint64_t count_ = 0, steps_ = 0;
  absl::InlinedVector<storage::StreamRun, 4> runs_;
  std::vector<storage::StreamIdRange> pending_ranges_;
};

}  // namespace skein::node::streams

#endif  // SKEIN_NODE_COMMANDS_STREAM_ACKNOWLEDGED_RUNS_H_
