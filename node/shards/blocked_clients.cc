#include "node/shards/blocked_clients.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <span>
#include <thread>

#include "storage/base/lock_probe.h"

namespace skein::node {

bool ConnectionProbe::Connected() const {
  pollfd watched{fd_, POLLRDHUP, 0};
  // In this order: once it is closed, the number may be another connection's.
  return poll(&watched, 1, 0) <= 0 && !closed_.load();
}

bool HasGivenUp(int fd, int64_t waited_ms) {
  if (waited_ms <= kLeastClientPatienceMs || ConnectionProbe(fd).Connected()) return false;
  tcp_info info{};
  socklen_t size = sizeof(info);
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || info.tcpi_state != TCP_CLOSE_WAIT) return true;
  // A client that closed its sending side before the wait began still wants the replies. It has sent nothing since
  // then, except to acknowledge them.
  constexpr int64_t kDelayedAckMs = 50;
  return info.tcpi_last_ack_recv + kDelayedAckMs + info.tcpi_rtt / 1000 <
         std::min<int64_t>(waited_ms, info.tcpi_last_data_sent);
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
  std::atomic<uint8_t>& count = counts_[PlaceOf(storage::KeySlot(db, key), key)];
  if (const uint8_t before = count.load(std::memory_order_relaxed); before != UINT8_MAX)
    count.store(static_cast<uint8_t>(before + change), std::memory_order_relaxed);
}

bool BlockedClients::Filter::MayHaveAny(uint16_t slot) const {
  return std::ranges::any_of(std::span(counts_).subspan(slot * kPlacesASlot, kPlacesASlot),
                             [](const auto& count) { return count.load(std::memory_order_relaxed) != 0; });
}

const std::string& BlockedClients::NameOf(uint32_t db, std::string_view key) const {
  return name_.assign(reinterpret_cast<const char*>(&db), sizeof(db)).append(key);
}

bool BlockedClients::TryLock() {
  if (locked_.load(std::memory_order_relaxed) || locked_.exchange(true, std::memory_order_acquire)) return false;
  storage::NoteLockStep(storage::LockStep::kLockLatch, &locked_);
  return true;
}

void BlockedClients::Unlock() {
  storage::NoteLockStep(storage::LockStep::kUnlockLatch, &locked_);
  locked_.store(false, std::memory_order_release);
}

void BlockedClients::Count(const BlockedClient& client, std::string_view key, Queue* queue, int change) {
  const auto first_or_last = [change](size_t& count) { return change > 0 ? count++ == 0 : --count == 0; };
  const bool pops = client.awaited.pops;
  if (first_or_last(pops ? queue->pops : queue->others))
    (pops ? popped_keys_ : other_keys_).Count(client.work().caller.db, key, change);
  if (!client.awaited.type && first_or_last(queue->untyped)) untyped_keys_ += change;
}

void BlockedClients::Add(std::unique_ptr<BlockedClient> client, const Awaited& awaited) {
  BlockedClient& c = *client;
  c.awaited = awaited;
  c.arrival = ++arrivals_;
  if (!awaited.pops) ++others_;
  if (awaited.pops && !had_pops_) had_pops_ = true;
  for (const std::string_view key : c.keys()) {
    Queue& queue = queues_[NameOf(c.work().caller.db, key)];
    if (queue.clients.emplace(std::pair(awaited.type, c.arrival), &c).second) Count(c, key, &queue, 1);
  }
  key_count_.store(queues_.size(), std::memory_order_relaxed);
  clients_[c.client()] = std::move(client);
}

std::unique_ptr<BlockedClient> BlockedClients::Take(uint64_t client) {
  const auto at = clients_.find(client);
  if (at == clients_.end()) return nullptr;
  std::unique_ptr<BlockedClient> taken = std::move(at->second);
  clients_.erase(at);
  retries_.erase({taken->retry_at_ms, client});
  if (!taken->awaited.pops) --others_;
  for (const std::string_view key : taken->keys()) {
    const auto queue = queues_.find(NameOf(taken->work().caller.db, key));
    // The key may have been named twice.
    if (queue == queues_.end() || queue->second.clients.erase({taken->awaited.type, taken->arrival}) == 0) continue;
    Count(*taken, key, &queue->second, -1);
    if (queue->second.clients.empty()) queues_.erase(queue);
  }
  key_count_.store(queues_.size(), std::memory_order_relaxed);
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
  BlockedClient* const untyped = queue->second.untyped == 0 ? nullptr : first_for(std::nullopt);
  return untyped == nullptr || (typed != nullptr && typed->arrival < untyped->arrival) ? typed : untyped;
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
    const bool matters = change.exists || untyped_keys_ > 0;
    if (matters && (MayHavePop(change.slot, change.key) || MayNeedExclusive(change.slot, change.key)))
      MarkReady(NameOf(change.db, change.key));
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
