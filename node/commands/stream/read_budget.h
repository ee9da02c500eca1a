// MAXCOUNT and MAXSIZE of XREAD and XREADGROUP, which limit the entries of all streams in one reply together.
#ifndef SKEIN_NODE_COMMANDS_STREAM_READ_BUDGET_H_
#define SKEIN_NODE_COMMANDS_STREAM_READ_BUDGET_H_

#include <cstdint>
#include <optional>

#include "storage/keyspace/stream.h"

namespace skein::node::streams {

// An entry is taken if the budget is not yet spent, whatever its size, so a reader always makes progress.
class ReadBudget {
 public:
  static constexpr uint64_t kUnlimited = UINT64_MAX;

  // Both limits must be above 0. The size of an entry is that of the RESP encoding of its ID, fields and values.
  ReadBudget(uint64_t entries, uint64_t bytes) : entries_(entries), bytes_(bytes) {}

  bool spent() const { return entries_ == 0 || bytes_ == 0; }
  // Takes up to `most` consecutive entries from the index `first` on, and returns their number.
  uint64_t TakeRange(const storage::Stream& stream, uint64_t first, uint64_t most);
  // Takes a pending entry, which has no index if it has been deleted from the stream. The budget must not be spent.
  void TakePending(const storage::Stream& stream, storage::StreamId id, std::optional<uint64_t> index);

 private:
  void Charge(uint64_t bytes);

  uint64_t entries_, bytes_;  // what is left
};

}  // namespace skein::node::streams

#endif  // SKEIN_NODE_COMMANDS_STREAM_READ_BUDGET_H_
