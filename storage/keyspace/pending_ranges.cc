#include "storage/keyspace/pending_ranges.h"

namespace skein::storage {

std::optional<StreamIdRange> PendingRanges::From(StreamId id) const {
  std::optional<StreamIdRange> found;
  ranges_.ForEachFrom(id, [&found](const Item& item) {
    found = item.range;
    return false;
  });
  return found;
}

StreamId PendingRanges::EndOfChain(const StreamIdRange& range) const {
  StreamId last = range.last;
  ranges_.ForEachFrom(last, [&last](const Item& item) {
    if (item.range.last != last && item.range.first != last.Next()) return false;
    last = item.range.last;
    return true;
  });
  return last;
}

void PendingRanges::Add(const StreamIdRange& range) {
  if (ranges_.Find(range.last) == nullptr) return ranges_.Insert({range});
  ranges_.Change(range.last).range = range;
}

void PendingRanges::Forget(StreamId id) {
  if (const std::optional<StreamIdRange> range = From(id); range && range->first <= id) ranges_.Erase(range->last);
}

}  // namespace skein::storage
