// Items that are named by the IDs of stream entries, in two parts: those whose entry is in the stream, and those whose
// entry was deleted. Claiming and trimming look only at the first part, so deleted entries cost them nothing.
//
// The parts are exact from the stream's lowest ID to its last ID; StreamOps keeps them so. An item outside of that
// range may be in either part, so trimming the oldest entries moves nothing.
//
// Thread: as SharedMap.
#ifndef SKEIN_STORAGE_KEYSPACE_PENDING_MAP_H_
#define SKEIN_STORAGE_KEYSPACE_PENDING_MAP_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "storage/keyspace/stream_id.h"
#include "storage/values/shared_map.h"

namespace skein::storage {

template <typename Item>
struct PendingMap {
  uint64_t size() const { return in_stream.size() + deleted.size(); }
  bool empty() const { return size() == 0; }
  size_t bytes() const { return in_stream.bytes() + deleted.bytes(); }
  // Null if there is none.
  const Item* Find(StreamId id) const {
    const Item* const item = in_stream.Find(id);
    return item != nullptr ? item : deleted.Find(id);
  }
  // The lowest and the highest ID. The map is not empty.
  StreamIdRange Bounds() const {
    StreamIdRange bounds{StreamId::Max(), StreamId()};
    for (const SharedMap<Item>* part : {&in_stream, &deleted}) {
      if (!part->empty()) bounds = bounds.Including({part->front().key(), part->back().key()});
    }
    return bounds;
  }
  // The first item of a part that its ForEachFrom would visit, or null.
  static const Item* FirstFrom(const SharedMap<Item>& part, StreamId from, int64_t highest_rank) {
    const Item* first = nullptr;
    part.ForEachFrom(from, highest_rank, [&first](const Item& item) { return first = &item, false; });
    return first;
  }
  // As in SharedMap, over both parts.
  template <typename F>
  void ForEachFrom(StreamId from, int64_t highest_rank, F&& fn) const {
    const auto first_deleted = [&](std::optional<StreamId> id) {
      return id ? FirstFrom(deleted, *id, highest_rank) : nullptr;
    };
    const Item* next = first_deleted(from);
    bool more = true;
    in_stream.ForEachFrom(from, highest_rank, [&](const Item& item) {
      for (; more && next != nullptr && next->key() < item.key(); next = first_deleted(next->key().Next())) {
        more = fn(*next);
      }
      return more = more && fn(item);
    });
    if (more && next != nullptr) deleted.ForEachFrom(next->key(), highest_rank, fn);
  }
  template <typename F>
  void ForEachFrom(StreamId from, F&& fn) const {
    ForEachFrom(from, INT64_MAX, fn);
  }
  template <typename F>
  void ForEach(F&& fn) const {
    ForEachFrom(StreamId(), [&fn](const Item& item) { return fn(item), true; });
  }

  SharedMap<Item>& Part(bool is_in_stream) { return is_in_stream ? in_stream : deleted; }
  // Whether an item that exists is in the first part.
  bool IsInStream(StreamId id) const { return deleted.Find(id) == nullptr; }
  // The item exists.
  void Erase(StreamId id) { Part(IsInStream(id)).Erase(id); }
  // The item exists in the other part.
  void MoveTo(bool is_in_stream, StreamId id) {
    Part(is_in_stream).Insert(*Part(!is_in_stream).Find(id));
    Part(!is_in_stream).Erase(id);
  }
  bool DropSome(size_t* budget) { return in_stream.DropSome(budget) || deleted.DropSome(budget); }
  bool relocating() const { return AnyRelocating(in_stream, deleted); }
  bool Relocate(Relocator* relocator) { return RelocateInTurn(relocator, in_stream, deleted); }

  SharedMap<Item> in_stream, deleted;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_PENDING_MAP_H_
