// The part of a shard's history in which no acknowledged write can have been lost, as its primary announces it under
// write-commit quorum. A copy uses it to tell whether the records that it drops count as lost. It affects only reports.
#ifndef SKEIN_BUS_API_INTACT_HISTORY_H_
#define SKEIN_BUS_API_INTACT_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <vector>

namespace skein::bus {

struct IntactHistory {
  // The limits keep a node's record small.
  static constexpr size_t kMaxLogs = 256, kMaxEpochs = 16;

  uint64_t term = 0;  // of the primary that announces it
  // By storage shard, the LSN since which every election was won by an in-sync copy that had kept running. Empty if
  // nothing is known.
  std::vector<uint64_t> from = {};
  std::vector<uint64_t> epochs = {};  // the epochs of the latest such elections, except the election of `term`
  bool operator==(const IntactHistory&) const = default;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_INTACT_HISTORY_H_
