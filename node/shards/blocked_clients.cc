#include "node/shards/blocked_clients.h"

#include <poll.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <span>
#include <thread>

namespace skein::node {

bool ConnectionProbe::Connected() const {
  pollfd watched{fd_, POLLRDHUP, 0};
  // In this order: once it is closed, the number may be another connection's.
  return poll(&watched, 1, 0) <= 0 && !closed_.load();
}

bool ConnectionProbe::Cancel() {
  // Another loop may be running the command at this moment.
  for (State state = State::kWaiting; !state_.compare_exchange_strong(state, State::kCancelled);
       state = State::kWaiting) {
    if (state != State::kServing) return false;
    std::this_thread::yield();
  }
  return true;
}

void BlockedClients::Filter::Count(uint32_t db, std::string_view key, int change) {
  uint8_t& count = counts_[PlaceOf(storage::KeySlot(db, key), key)];
  if (count != UINT8_MAX) count += change;
}

bool BlockedClients::Filter::MayHave(uint16_t slot) const {
  return std::ranges::any_of(std::span(counts_).subspan(slot * kPlacesASlot, kPlacesASlot), std::identity());
}

const std::string& BlockedClients::NameOf(uint32_t db, std::string_view key) const {
  return name_.assign(reinterpret_cast<const char*>(&db), sizeof(db)).append(key);
}

void BlockedClients::Add(std::unique_ptr<BlockedClient> client, const Awaited& awaited) {
  BlockedClient& c = *client;
  c.awaited = awaited;
  c.arrival = ++arrivals_;
  if (!awaited.type) ++untyped_;
  for (const std::string_view key : c.keys()) {
    Queue& queue = queues_[NameOf(c.work().caller.db, key)];
    if (queue.clients.empty()) awaited_.Count(c.work().caller.db, key, 1);
    queue.clients.emplace(std::pair(awaited.type, c.arrival), &c);
  }
  clients_[c.client()] = std::move(client);
}

std::unique_ptr<BlockedClient> BlockedClients::Take(uint64_t client) {
  const auto at = clients_.find(client);
  if (at == clients_.end()) return nullptr;
  std::unique_ptr<BlockedClient> taken = std::move(at->second);
  clients_.erase(at);
  retries_.erase({taken->retry_at_ms, client});
  if (!taken->awaited.type) --untyped_;
  for (const std::string_view key : taken->keys()) {
    const auto queue = queues_.find(NameOf(taken->work().caller.db, key));
    if (queue == queues_.end()) continue;  // the key was named twice
    queue->second.clients.erase({taken->awaited.type, taken->arrival});
    if (!queue->second.clients.empty()) continue;
    queues_.erase(queue);
    awaited_.Count(taken->work().caller.db, key, -1);
  }
  return taken;
}

BlockedClient* BlockedClients::First(const Key& key, std::optional<storage::ValueType> type, uint64_t after) const {
  const auto queue = queues_.find(NameOf(key.db, key.name));
  if (queue == queues_.end()) return nullptr;
  const auto first_for = [&](std::optional<storage::ValueType> awaited) {
    const auto first = queue->second.clients.lower_bound({awaited, after + 1});
    return first == queue->second.clients.end() || first->first.first != awaited ? nullptr : first->second;
  };
  BlockedClient* const typed = first_for(type);
  BlockedClient* const untyped = untyped_ == 0 ? nullptr : first_for(std::nullopt);
  return untyped == nullptr || (typed != nullptr && typed->arrival < untyped->arrival) ? typed : untyped;
}

size_t BlockedClients::KeysAwaitedForAnyChange() const {
  if (untyped_ == 0) return 0;
  // Clients without a type sort first.
  return std::ranges::count_if(queues_, [](const auto& named) {
    const auto& clients = named.second.clients;
    return !clients.empty() && !clients.begin()->first.first.has_value();
  });
}

std::vector<uint64_t> BlockedClients::All() const {
  std::vector<uint64_t> ids;
  ids.reserve(clients_.size());
  for (const auto& [id, client] : clients_) ids.push_back(id);
  return ids;
}

void BlockedClients::MarkReady(const std::string& name) {
  const auto queue = queues_.find(name);
  if (queue == queues_.end() || queue->second.ready) return;
  queue->second.ready = true;
  ready_.push_back(name);
}

void BlockedClients::SetRetry(uint64_t client, int64_t at_ms) {
  retries_.erase({std::exchange(clients_.at(client)->retry_at_ms, at_ms), client});
  if (at_ms != 0) retries_.emplace(at_ms, client);
}

void BlockedClients::MarkRetriesReady(int64_t now_ms) {
  while (!retries_.empty() && next_retry_ms() <= now_ms) {
    const BlockedClient& client = *Get(retries_.begin()->second);
    MarkReady(NameOf(client.work().caller.db, client.keys().front()));
    SetRetry(client.client(), 0);
  }
}

void BlockedClients::OnChange(const storage::Change& change) {
  if (!change.key.empty() || change.slot != storage::kNoSlot) {
    const bool matters = change.exists || untyped_ > 0;
    if (matters && awaited_.MayHave(change.slot, change.key)) MarkReady(NameOf(change.db, change.key));
    return;
  }
  // A whole database: it may hold other things now.
  for (const auto& [name, queue] : queues_) {
    uint32_t db;
    std::memcpy(&db, name.data(), sizeof(db));
    if (db == change.db) MarkReady(name);
  }
}

std::optional<BlockedClients::Key> BlockedClients::TakeReady() {
  while (!ready_.empty()) {
    const std::string name = std::move(ready_.front());
    ready_.pop_front();
    const auto queue = queues_.find(name);
    if (queue == queues_.end()) continue;  // nobody waits for it any more
    queue->second.ready = false;
    Key key{0, name.substr(sizeof(key.db))};
    std::memcpy(&key.db, name.data(), sizeof(key.db));
    return key;
  }
  return std::nullopt;
}

}  // namespace skein::node
