// The keys of one storage shard that clients watch, and whether they have changed since. Thread-safe, but a caller that
// names a key, or a client's keys, must hold the lock of the shard or of their slots.
//
// A "client" here is one client from its first WATCH to its EXEC or UNWATCH, known by an ID that is never used again.
#ifndef SKEIN_NODE_SHARDS_WATCHED_KEYS_H_
#define SKEIN_NODE_SHARDS_WATCHED_KEYS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/functional/function_ref.h"
#include "storage/base/latch.h"
#include "storage/shard/shard.h"

namespace skein::node {

class WatchedKeys {
 public:
  explicit WatchedKeys(storage::Shard* shard) : shard_(*shard) {}

  size_t keys() const;
  // Starts to watch the key. Returns the approximate memory used, which is 0 if the client already watches the key.
  // `view` is the shard or the caller's view of it, between Shard::Begin and End.
  size_t Watch(uint64_t client, storage::Shard* view, uint32_t db, std::string_view key);
  // Unwatches all keys of the client. It needs no lock.
  void Forget(uint64_t client);
  // Whether one of the client's keys has changed or expired since WATCH.
  bool Changed(uint64_t client, storage::Shard* view);
  // The earliest time at which one of the client's keys expires.
  std::optional<storage::UnixMillis> FirstExpiry(uint64_t client, storage::Shard* view);
  // The names and slots of the client's keys. It needs no lock, and the names are valid until the client's next call.
  void ForEachKey(uint64_t client, absl::FunctionRef<void(std::string_view, uint16_t)> fn);
  void OnChange(const storage::Change& change) {
    if (!ever_used_.load(std::memory_order_relaxed)) return;
    if (change.slot == storage::kNoSlot || CountOf(change.slot).load(std::memory_order_relaxed) != 0)
      MarkChanged(change);
  }
  // Marks the keys that this node no longer serves as changed. `existed` refers to the time of WATCH.
  void KeepKeys(absl::FunctionRef<bool(uint16_t slot, bool existed)> is_ours);

 private:
  struct Key {
    uint32_t db;
    uint16_t slot;
    bool existed;
    std::string name;
  };
  struct Client {
    std::vector<Key> keys;  // Only the client changes them, so it may read them without the latch.
    std::atomic<bool> changed{false};
  };

  std::atomic<uint32_t>& CountOf(uint16_t slot) { return counts_[slot / (storage::kSlots / counts_.size())]; }
  const Client* Find(uint64_t client) const;
  void MarkChanged(const storage::Change& change);
  // The result is valid until the next call. The buffer is reused, because this runs for many changes of keys.
  const std::string& NameOf(uint32_t db, std::string_view key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(latch_);

  storage::Shard& shard_;
  std::atomic<bool> ever_used_{false};
  // The watched keys in each range of slots, so that most writes need not take the latch.
  alignas(64) std::array<std::atomic<uint32_t>, 1024> counts_{};
  mutable storage::Latch latch_;
  std::unordered_map<uint64_t, Client> clients_ ABSL_GUARDED_BY(latch_);
  std::unordered_map<std::string, std::set<uint64_t>> by_key_ ABSL_GUARDED_BY(latch_);  // database and name
  std::string name_ ABSL_GUARDED_BY(latch_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_WATCHED_KEYS_H_
