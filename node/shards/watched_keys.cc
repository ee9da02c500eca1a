#include "node/shards/watched_keys.h"

#include "storage/keyspace/keyspace.h"

namespace skein::node {
namespace {

using storage::Shard;

bool Exists(Shard* shard, uint32_t db, std::string_view key) {
  return shard->Find(db, storage::Key(key), Shard::Touch::kNo) != nullptr;
}

}  // namespace

const std::string& WatchedKeys::NameOf(uint32_t db, std::string_view key) {
  return name_.assign(reinterpret_cast<const char*>(&db), sizeof(db)).append(key);
}

size_t WatchedKeys::Watch(uint64_t client, Shard* shard, uint32_t db, std::string_view key) {
  std::set<uint64_t>& watchers = by_key_[NameOf(db, key)];
  if (watchers.contains(client)) return 0;
  // Whether it exists is found out first: an expired key goes now, which is no change for who comes now.
  const bool exists = Exists(shard, db, key);
  watchers.insert(client);
  clients_[client].keys.push_back({shard, db, std::string(key), exists});
  return 2 * (sizeof(Key) + key.size());  // by client and by name
}

void WatchedKeys::Drop(uint64_t client) {
  const auto at = clients_.find(client);
  if (at == clients_.end()) return;
  for (const Key& key : at->second.keys) {
    const auto watched = by_key_.find(NameOf(key.db, key.name));
    watched->second.erase(client);
    if (watched->second.empty()) by_key_.erase(watched);
  }
  clients_.erase(at);
}

bool WatchedKeys::Changed(uint64_t client) {
  const auto at = clients_.find(client);
  // The shard has been replaced since.
  if (at == clients_.end()) return true;
  // A key that has expired is deleted by the look at it, which is a change; where others delete it, it is only missing.
  for (size_t i = 0; i < at->second.keys.size() && !at->second.changed; ++i) {
    const Key& key = at->second.keys[i];
    if (key.existed && !Exists(key.shard, key.db, key.name)) at->second.changed = true;
  }
  return at->second.changed;
}

void WatchedKeys::OnChange(const storage::Change& change) {
  if (!change.key.empty() || change.slot != storage::kNoSlot) {
    const auto at = by_key_.find(NameOf(change.db, change.key));
    if (at == by_key_.end()) return;
    for (const uint64_t client : at->second) clients_[client].changed = true;
    return;
  }
  // A whole database: those keys have changed that were there, or are there now.
  for (auto& [id, client] : clients_) {
    for (const Key& key : client.keys) {
      if (key.db != change.db) continue;
      const storage::Entry* const entry = key.shard->keyspace().db(key.db).Find(storage::Key(key.name));
      client.changed =
          client.changed || key.existed || (entry != nullptr && !key.shard->context().clock().IsExpired(*entry));
    }
  }
}

void WatchedKeys::KeepSlots(const std::function<bool(uint16_t slot)>& is_ours) {
  for (auto& [id, client] : clients_) {
    for (const Key& key : client.keys) client.changed = client.changed || !is_ours(storage::KeySlot(key.db, key.name));
  }
}

}  // namespace skein::node
