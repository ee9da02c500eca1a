// The keys of one storage shard that clients watch, and whether they have changed since. Guarded by the shard's lock.
//
// A "client" here is one client from its first WATCH to its EXEC or UNWATCH, known by an ID that is never used again.
#ifndef SKEIN_NODE_SHARDS_WATCHED_KEYS_H_
#define SKEIN_NODE_SHARDS_WATCHED_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "storage/shard/shard.h"

namespace skein::node {

class WatchedKeys {
 public:
  bool empty() const { return clients_.empty(); }
  size_t keys() const { return by_key_.size(); }

  // Starts to watch the key. Call it between Shard::Begin and End. Returns the approximate memory used, which is 0 if
  // the client already watches the key.
  size_t Watch(uint64_t client, storage::Shard* shard, uint32_t db, std::string_view key);
  // Unwatches all keys of the client.
  void Forget(uint64_t client) { Drop(client); }
  // Whether one of the client's keys has changed or expired since WATCH. Call it between Shard::Begin and End.
  bool Changed(uint64_t client);

  void OnChange(const storage::Change& change);
  // Marks the keys of slots that this node no longer serves as changed.
  void KeepSlots(const std::function<bool(uint16_t slot)>& is_ours);

 private:
  struct Key {
    storage::Shard* shard;
    uint32_t db;
    std::string name;
    bool existed;
  };
  struct Client {
    std::vector<Key> keys;
    bool changed = false;
  };
  // The result is valid until the next call. The buffer is reused, because this runs for every change of a key.
  const std::string& NameOf(uint32_t db, std::string_view key);
  void Drop(uint64_t client);

  std::unordered_map<uint64_t, Client> clients_;
  std::unordered_map<std::string, std::set<uint64_t>> by_key_;  // database and name
  std::string name_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_WATCHED_KEYS_H_
