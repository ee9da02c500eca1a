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

  // From now on a change of the key is remembered for the client. Inside a bracket of the shard. Returns about how many
  // bytes that takes: none if the client watches the key already.
  size_t Watch(uint64_t client, storage::Shard* shard, uint32_t db, std::string_view key);
  // The client watches nothing any more.
  void Forget(uint64_t client) { Drop(client); }
  // Whether one of its keys has changed, or has expired since. Inside a bracket of the shard.
  bool Changed(uint64_t client);

  void OnChange(const storage::Change& change);
  // Keys of slots that this is not true of any more are not this node's to answer for: they count as changed.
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
  // In a string of this, until the next call: every change of a key asks for one.
  const std::string& NameOf(uint32_t db, std::string_view key);
  void Drop(uint64_t client);

  std::unordered_map<uint64_t, Client> clients_;
  std::unordered_map<std::string, std::set<uint64_t>> by_key_;  // database and name
  std::string name_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_WATCHED_KEYS_H_
