#include "node/commands/stream/acknowledged_runs.h"

#include <algorithm>
#include <array>
#include <bitset>
#include <optional>

#include "absl/functional/function_ref.h"

namespace skein::node::streams {
namespace {

// How many entries are looked at together.
constexpr uint64_t kMixedBatch = 256;

// The highest index from `first` to `end` for which `holds` is true. It is true for `first` without being asked, and
// false for all above the result. The number of calls is logarithmic in the distance to the result.
uint64_t LastThatHolds(uint64_t first, uint64_t end, absl::FunctionRef<bool(uint64_t)> holds) {
  if (first == end || holds(end)) return end;
  uint64_t step = 1;
  for (; first + step < end && holds(first + step); step *= 2) first += step;
  while ((step /= 2) > 0) {
    if (first + step < end && holds(first + step)) first += step;
  }
  return first;
}

}  // namespace

AcknowledgedRuns::AcknowledgedRuns(const storage::Stream& stream, uint64_t end, uint64_t most, uint64_t most_steps)
    : stream_(stream), end_(end), most_(most) {
  while (next_ < end_ && count_ < most_ && steps_ < most_steps) {
    const std::optional<storage::StreamIdRange> known = stream_.pending_ranges().From(next_id_);
    gap_end_ = known ? std::min(end_, stream_.CountBelow(known->first)) : end_;
    known&& next_ >= gap_end_ ? SkipKnown(*known) : SearchGap();
  }
}

void AcknowledgedRuns::SkipKnown(const storage::StreamIdRange& known) {
  ++steps_;
  if (next_id_ < known.first) pending_ranges_.push_back({next_id_, known.last});
  const storage::StreamId last = stream_.pending_ranges().EndOfChain(known);
  next_ = stream_.CountUpTo(last);
  next_id_ = last.Next().value_or(last);
}

void AcknowledgedRuns::SearchGap() {
  const uint64_t first = next_, taken = count_;
  TakeAcknowledgedRun();
  if (!done()) SkipPendingRuns();
  if (!done()) TakeFromMixedEntries();
  // A range is forgotten when one of its entries is acknowledged, so it needs one that is pending. A short one at the
  // end is cheaper to search again.
  const bool at_end = next_ == end_ || count_ == most_;
  if (next_ - first == count_ - taken || (at_end && next_ - first < kMixedBatch)) return;
  const storage::StreamId last = stream_.IdAt(next_ - 1);
  pending_ranges_.push_back({next_id_, last});
  next_id_ = last.Next().value_or(last);
}

uint64_t AcknowledgedRuns::PendingBefore(const storage::ConsumerGroup& group, uint64_t last) {
  ++steps_;
  return group.pending().CountInStream(stream_.RangeOf(next_, last));
}

void AcknowledgedRuns::Take(uint64_t index, uint64_t count) {
  if (runs_.empty() || runs_.back().index + runs_.back().count != index) runs_.push_back({index, 0});
  runs_.back().count += count;
  count_ += count;
}

void AcknowledgedRuns::TakeAcknowledgedRun() {
  uint64_t last = next_ + std::min(gap_end_ - next_, most_ - count_);
  stream_.groups().ForEach([&](const storage::ConsumerGroup& group) {
    last = LastThatHolds(next_, last, [&](uint64_t index) { return PendingBefore(group, index) == 0; });
  });
  if (last > next_) Take(next_, last - next_);
  next_ = last;
}

void AcknowledgedRuns::SkipPendingRuns() {
  stream_.groups().ForEach([&](const storage::ConsumerGroup& group) {
    next_ =
        LastThatHolds(next_, gap_end_, [&](uint64_t index) { return PendingBefore(group, index) == index - next_; });
  });
}

// Where runs are short, looking at each entry is faster than counting.
void AcknowledgedRuns::TakeFromMixedEntries() {
  const uint64_t size = std::min(kMixedBatch, gap_end_ - next_);
  std::array<storage::StreamId, kMixedBatch> ids;
  size_t at = 0;
  stream_.ForEach(next_, next_ + size, [&](const storage::StreamEntry& entry) { ids[at++] = entry.id(); });
  std::bitset<kMixedBatch> pending;
  stream_.groups().ForEach([&](const storage::ConsumerGroup& group) {
    at = 0;
    group.pending().ForEachInStream({ids[0], ids[size - 1]}, [&](const storage::PendingEntry& entry) {
      while (ids[at] < entry.key()) ++at;
      pending[at] = true;
    });
  });
  for (size_t i = 0; i < size && count_ < most_; ++i, ++next_) {
    if (!pending[i]) Take(next_, 1);
  }
  steps_ += size;
}

}  // namespace skein::node::streams
