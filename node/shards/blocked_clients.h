// Clients that wait until a key of one storage shard holds a value, in the order in which they came. Guarded by the
// shard's exclusive lock. In shared mode, a loop may add and serve pops (Awaited::pops) while it holds their slots and
// the lock of TryLock.
#ifndef SKEIN_NODE_SHARDS_BLOCKED_CLIENTS_H_
#define SKEIN_NODE_SHARDS_BLOCKED_CLIENTS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "node/acl/user.h"
#include "node/shards/shard_work.h"
#include "node/util/clock.h"
#include "storage/shard/shard.h"

namespace skein::node {

// Lets any thread find out whether a blocked client is still connected, and still wants to be served.
class ConnectionProbe {
 public:
  // A forwarded client has no descriptor, but may have a link lease (see Relay::lease_expiry).
  explicit ConnectionProbe(int fd, std::shared_ptr<const std::atomic<int64_t>> lease_expiry = nullptr)
      : fd_(fd), lease_expiry_(std::move(lease_expiry)) {}
  // Call this before the descriptor is closed.
  void OnClose() { closed_.store(true); }
  // Asks the kernel, because the client's loop may not have noticed yet.
  bool Connected() const;
  // Whether the node that forwarded the command may have given it up.
  bool LeaseExpired() const { return lease_expiry_ != nullptr && ReadMonoMs() >= lease_expiry_->load(); }

  // Call this before running the command again. Returns false if the wait has been cancelled.
  bool BeginServing() {
    State waiting = State::kWaiting;
    return state_.compare_exchange_strong(waiting, State::kServing);
  }
  void EndServing(bool served) { state_.store(served ? State::kServed : State::kWaiting); }
  // Prevents the command from running again. Returns false if it has already been served or cancelled.
  bool Cancel();

 private:
  enum class State : uint8_t { kWaiting, kServing, kServed, kCancelled };

  const int fd_;
  const std::shared_ptr<const std::atomic<int64_t>> lease_expiry_;
  std::atomic<State> state_{State::kWaiting};
  std::atomic<bool> closed_{false};
};

inline constexpr int64_t kLeastClientPatienceMs = 250;
// Whether a client has waited for long enough to time out, and has closed its connection. It may have repeated its
// writes elsewhere, so those that have not started must not run any more.
bool HasGivenUp(int fd, int64_t waited_ms);

// A blocked command, which runs again when the client wakes, and the destination of its reply.
struct BlockedClient {
  BlockedClient(const ShardWork& from, uint32_t home, uint64_t ticket, std::shared_ptr<ConnectionProbe> probe)
      : kept(from), home(home), ticket(ticket), probe(std::move(probe)) {}

  const ShardWork& work() const { return kept.work; }
  uint64_t client() const { return work().caller.client_id; }
  Args keys() const { return work().argv.subspan(awaited.first_key, awaited.keys); }

  const KeptWork kept;
  const uint32_t home;    // the loop of its session
  const uint64_t ticket;  // identifies the deferred reply on that loop

  const std::shared_ptr<ConnectionProbe> probe;
  UserPtr user;  // its permissions are checked again when the client wakes
  // Maintained by BlockedClients.
  Awaited awaited{};
  uint64_t arrival = 0;
  int64_t retry_at_ms = 0;
};

class BlockedClients {
 public:
  // A key that may now satisfy a blocked client.
  struct Key {
    uint32_t db;
    std::string name;
  };

  // ---- With the shard's lock in either mode
  size_t keys() const { return key_count_.load(std::memory_order_relaxed); }
  // Keys whose deletion wakes a client.
  size_t keys_awaited_for_any_change() const { return untyped_keys_; }
  // Whether a client is blocked in a command other than a pop.
  bool any_needs_exclusive() const { return others_ != 0; }
  // These return false only if no such client waits for this key in any database, or without a key, for any key of the
  // slot. The answer about pops holds only while the caller holds the slot.
  bool MayNeedExclusive(uint16_t slot, std::optional<std::string_view> key) const {
    return others_ != 0 && other_keys_.MayHave(slot, key);
  }
  bool MayHavePop(uint16_t slot, std::optional<std::string_view> key) const {
    return had_pops_.load(std::memory_order_relaxed) && popped_keys_.MayHave(slot, key);
  }
  bool TryLock();
  void Unlock();

  // ---- With the exclusive lock, or after TryLock
  bool empty() const { return clients_.empty(); }
  size_t size() const { return clients_.size(); }
  void Add(std::unique_ptr<BlockedClient> client, const Awaited& awaited);
  // Removes and returns the client; null if it is not blocked.
  std::unique_ptr<BlockedClient> Take(uint64_t client);
  // The longest-waiting client that arrived later than `after` and waits for a value of this type in the key, or for
  // any change to it; null if there is none. An empty `type` means that the key does not exist.
  BlockedClient* First(const Key& key, std::optional<storage::ValueType> type, uint64_t after) const;
  // Null if the client is not blocked.
  const BlockedClient* Get(uint64_t client) const {
    const auto found = clients_.find(client);
    return found == clients_.end() ? nullptr : found->second.get();
  }
  std::vector<uint64_t> All() const;

  void OnChange(const storage::Change& change);
  bool any_ready() const { return !ready_.empty(); }
  size_t ready_count() const { return ready_.size(); }
  // Removes and returns an awaited key that has changed, if there is one.
  std::optional<Key> TakeReady();
  // Marks the key as ready again.
  void PutBack(const Key& key) { MarkReady(NameOf(key.db, key.name)); }

  // Clients that also wait for a time (Awaited::retry_ms). Times are of CLOCK_MONOTONIC; 0 means never.
  void SetRetry(uint64_t client, int64_t at_ms);
  int64_t next_retry_ms() const { return retries_.empty() ? 0 : retries_.begin()->first; }
  // For each client whose retry time has passed, marks one of its keys as ready.
  void MarkRetriesReady(int64_t now_ms);

 private:
  struct Queue {
    std::map<std::pair<std::optional<storage::ValueType>, uint64_t>, BlockedClient*> clients;  // by arrival
    bool ready = false;
    size_t pops = 0, others = 0, untyped = 0;  // how many of the clients are of each kind
  };
  // A counting filter that rules out most keys without blocked clients, without hashing them again.
  class Filter {
   public:
    void Count(uint32_t db, std::string_view key, int change);
    bool MayHave(uint16_t slot, std::optional<std::string_view> key) const {
      return key.has_value() ? counts_[PlaceOf(slot, *key)].load(std::memory_order_relaxed) != 0 : MayHaveAny(slot);
    }

   private:
    static constexpr size_t kPlacesASlot = 4;
    static size_t PlaceOf(uint16_t slot, std::string_view key) {
      return slot * kPlacesASlot + (key.empty() ? 0 : key.size() + static_cast<uint8_t>(key.back())) % kPlacesASlot;
    }
    bool MayHaveAny(uint16_t slot) const;

    std::vector<std::atomic<uint8_t>> counts_ =
        std::vector<std::atomic<uint8_t>>(storage::kSlots * kPlacesASlot);  // saturation is permanent
  };
  // The result is valid until the next call. The buffer is reused, because this runs for every change of a key.
  const std::string& NameOf(uint32_t db, std::string_view key) const;
  void MarkReady(const std::string& name);
  // Accounts for a client that joins (1) or leaves (-1) the queue of `key`.
  void Count(const BlockedClient& client, std::string_view key, Queue* queue, int change);

  // Every write reads these, so they are apart from what a blocking pop changes.
  Filter popped_keys_, other_keys_;
  std::atomic<bool> had_pops_{false};
  size_t others_ = 0, untyped_keys_ = 0;

  alignas(64) std::atomic<bool> locked_{false};
  std::atomic<size_t> key_count_{0};  // the size of queues_
  std::unordered_map<uint64_t, std::unique_ptr<BlockedClient>> clients_;
  std::unordered_map<std::string, Queue> queues_;  // by database and name
  std::deque<std::string> ready_;
  std::set<std::pair<int64_t, uint64_t>> retries_;  // time and client
  uint64_t arrivals_ = 0;
  mutable std::string name_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_BLOCKED_CLIENTS_H_
