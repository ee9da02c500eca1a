// The keys of one storage shard that tracking clients may have cached. As in Redis, a name stands for the key in every
// database. Guarded by the shard's lock.
#ifndef SKEIN_NODE_SHARDS_TRACKED_KEYS_H_
#define SKEIN_NODE_SHARDS_TRACKED_KEYS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"

namespace skein::node {

class TrackedKeys {
 public:
  // Called for a key that leaves the table. Its readers must be told to drop it.
  using Invalidate = absl::FunctionRef<void(std::string_view key, std::span<const uint64_t> readers)>;

  bool empty() const { return table_.empty(); }
  size_t keys() const { return table_.size(); }
  size_t items() const { return items_; }

  // 0: no limit. Long names and many readers count as several keys, so the limit also bounds the memory.
  void set_max_keys(uint64_t count) { max_keys_ = count; }

  void Add(std::string_view key, uint64_t client, Invalidate evicted);
  void Remove(std::string_view key, Invalidate removed);
  // Takes constant time: Maintain frees the memory later.
  void Clear();
  // Evicts or frees at most `budget` keys. Returns whether the table holds any memory afterwards.
  bool Maintain(size_t budget, Invalidate evicted);

 private:
  using Readers = absl::InlinedVector<uint64_t, 2>;  // sorted
  // A tree grows without the pause of rehashing.
  using Table = absl::btree_map<std::string, Readers, std::less<>>;

  bool over_limit() const;
  Table::iterator Erase(Table::iterator entry, Invalidate invalidate);

  Table table_;
  std::deque<Table> retired_;
  size_t items_ = 0, name_bytes_ = 0;
  uint64_t max_keys_ = 0;
  std::string hand_;  // eviction sweeps the table in order, and continues at this name
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_TRACKED_KEYS_H_
