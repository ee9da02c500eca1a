#include "node/shards/watched_keys.h"

#include <algorithm>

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

size_t WatchedKeys::keys() const {
  const storage::LatchLock lock(&latch_);
  return by_key_.size();
}

size_t WatchedKeys::Watch(uint64_t client, Shard* view, uint32_t db, std::string_view key) {
  // The lookup comes first: it deletes an expired key, which is no change for a client that begins to watch now.
  Key watched{db, storage::KeySlot(db, key), Exists(view, db, key), std::string(key)};
  if (!ever_used_) ever_used_ = true;
  const storage::LatchLock lock(&latch_);
  if (!by_key_[NameOf(db, key)].insert(client).second) return 0;
  ++CountOf(watched.slot);
  clients_[client].keys.push_back(std::move(watched));
  return 2 * (sizeof(Key) + key.size());  // by client and by name
}

void WatchedKeys::Forget(uint64_t client) {
  const storage::LatchLock lock(&latch_);
  const auto at = clients_.find(client);
  if (at == clients_.end()) return;
  for (const Key& key : at->second.keys) {
    const auto watched = by_key_.find(NameOf(key.db, key.name));
    watched->second.erase(client);
    if (watched->second.empty()) by_key_.erase(watched);
    --CountOf(key.slot);
  }
  clients_.erase(at);
}

const WatchedKeys::Client* WatchedKeys::Find(uint64_t client) const {
  const storage::LatchLock lock(&latch_);
  const auto at = clients_.find(client);
  return at == clients_.end() ? nullptr : &at->second;
}

void WatchedKeys::ForEachKey(uint64_t client, absl::FunctionRef<void(std::string_view, uint16_t)> fn) {
  if (const Client* const found = Find(client)) {
    for (const Key& key : found->keys) fn(key.name, key.slot);
  }
}

bool WatchedKeys::Changed(uint64_t client, Shard* view) {
  const Client* const found = Find(client);
  const auto expired = [view](const Key& key) { return key.existed && !Exists(view, key.db, key.name); };
  // The client is unknown if the shard has been replaced.
  return found == nullptr || found->changed || std::ranges::any_of(found->keys, expired);
}

std::optional<storage::UnixMillis> WatchedKeys::FirstExpiry(uint64_t client, Shard* view) {
  std::optional<storage::UnixMillis> first;
  const Client* const found = Find(client);
  for (const Key& key : found != nullptr ? std::span(found->keys) : std::span<const Key>()) {
    const storage::Entry* const entry = view->Find(key.db, storage::Key(key.name), Shard::Touch::kNo);
    if (entry != nullptr && entry->has_expiry()) first = std::min(first.value_or(INT64_MAX), entry->expire_at());
  }
  return first;
}

void WatchedKeys::MarkChanged(const storage::Change& change) {
  const storage::LatchLock lock(&latch_);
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
      const storage::Entry* const entry = shard_.keyspace().db(key.db).Find(storage::Key(key.name));
      client.changed =
          client.changed || key.existed || (entry != nullptr && !shard_.context().clock().IsExpired(*entry));
    }
  }
}

void WatchedKeys::KeepKeys(absl::FunctionRef<bool(uint16_t slot, bool existed)> is_ours) {
  const storage::LatchLock lock(&latch_);
  for (auto& [id, client] : clients_) {
    for (const Key& key : client.keys) client.changed = client.changed || !is_ours(key.slot, key.existed);
  }
}

}  // namespace skein::node
