// Ranges of stream IDs in which every entry is known to be pending in some group. Trimming with ACKED finds them, and
// skips them the next time. This is a cache: it is not saved or logged, and any range may be forgotten.
//
// Thread: as SharedMap.
#ifndef SKEIN_STORAGE_KEYSPACE_PENDING_RANGES_H_
#define SKEIN_STORAGE_KEYSPACE_PENDING_RANGES_H_

#include <cstddef>
#include <optional>

#include "storage/keyspace/stream_id.h"
#include "storage/values/shared_map.h"

namespace skein::storage {

class PendingRanges {
 public:
  size_t bytes() const { return ranges_.bytes(); }
  // The first range that ends at `id` or later.
  std::optional<StreamIdRange> From(StreamId id) const;
  // The last ID of the adjacent ranges that begin with `range`.
  StreamId EndOfChain(const StreamIdRange& range) const;

  // It overlaps no other, except that it replaces one with the same end.
  void Add(const StreamIdRange& range);
  // Forgets the range that contains `id`, if there is one.
  void Forget(StreamId id);
  bool relocating() const { return ranges_.relocating(); }
  bool Relocate(Relocator* relocator) { return ranges_.Relocate(relocator); }

 private:
  struct Item {
    using Key = StreamId;
    Key key() const { return range.last; }

    StreamIdRange range;
  };
  SharedMap<Item> ranges_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_PENDING_RANGES_H_
