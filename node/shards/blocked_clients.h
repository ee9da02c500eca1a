// Clients that wait until a key of one storage shard holds a value, in the order in which they came. Guarded by the
// shard's lock.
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
#include "storage/shard/shard.h"

namespace skein::node {

// Lets any thread find out whether a blocked client is still connected, and still wants to be served.
class ConnectionProbe {
 public:
  explicit ConnectionProbe(int fd) : fd_(fd) {}
  // Before the descriptor is closed.
  void OnClose() { closed_.store(true); }
  // Asks the kernel, because the client's loop may not have noticed yet.
  bool Connected() const;

  // Before the command is run again. False: the wait has been cancelled.
  bool BeginServing() {
    State waiting = State::kWaiting;
    return state_.compare_exchange_strong(waiting, State::kServing);
  }
  void EndServing(bool served) { state_.store(served ? State::kServed : State::kWaiting); }
  // The command will not run again. False: it has been served or cancelled already.
  bool Cancel();

 private:
  enum class State : uint8_t { kWaiting, kServing, kServed, kCancelled };

  const int fd_;
  std::atomic<State> state_{State::kWaiting};
  std::atomic<bool> closed_{false};
};

// A client's command that will be run again, and whom its reply is owed to.
struct BlockedClient {
  BlockedClient(const ShardWork& from, uint32_t home, uint64_t ticket, std::shared_ptr<ConnectionProbe> probe)
      : kept(from), home(home), ticket(ticket), probe(std::move(probe)) {}

  const ShardWork& work() const { return kept.work; }
  uint64_t client() const { return work().caller.client_id; }
  Args keys() const { return work().argv.subspan(awaited.first_key, awaited.keys); }

  const KeptWork kept;
  const uint32_t home;    // the loop of its session
  const uint64_t ticket;  // of the reply there

  const std::shared_ptr<ConnectionProbe> probe;
  UserPtr user;  // its permissions are checked again when the client wakes
  // BlockedClients' own.
  Awaited awaited{};
  uint64_t arrival = 0;
  int64_t retry_at_ms = 0;
};

class BlockedClients {
 public:
  // What a client waits for that is there now, as far as is known.
  struct Key {
    uint32_t db;
    std::string name;
  };

  bool empty() const { return clients_.empty(); }
  size_t size() const { return clients_.size(); }
  size_t keys() const { return queues_.size(); }
  // Keys whose deletion wakes a client.
  size_t KeysAwaitedForAnyChange() const;

  void Add(std::unique_ptr<BlockedClient> client, const Awaited& awaited);
  // It waits no more. Null: it did not.
  std::unique_ptr<BlockedClient> Take(uint64_t client);
  // The one that has waited longest for a value of this type in this key, or for any change to it, of those whose
  // arrival is later than `after`; null: nobody does. No type: the key does not exist.
  BlockedClient* First(const Key& key, std::optional<storage::ValueType> type, uint64_t after) const;
  // Null: it does not wait.
  const BlockedClient* Get(uint64_t client) const {
    const auto found = clients_.find(client);
    return found == clients_.end() ? nullptr : found->second.get();
  }
  std::vector<uint64_t> All() const;

  void OnChange(const storage::Change& change);
  bool any_ready() const { return !ready_.empty(); }
  size_t ready_count() const { return ready_.size(); }
  // A key that has changed since it was last asked for; nothing: there is none.
  std::optional<Key> TakeReady();
  // It is to be looked at again.
  void PutBack(const Key& key) { MarkReady(NameOf(key.db, key.name)); }

  // Clients that also wait for a time (Awaited::retry_ms). Times are of CLOCK_MONOTONIC; 0 means never.
  void SetRetry(uint64_t client, int64_t at_ms);
  int64_t next_retry_ms() const { return retries_.empty() ? 0 : retries_.begin()->first; }
  // Makes a key of each client ready whose time has come.
  void MarkRetriesReady(int64_t now_ms);

 private:
  struct Queue {
    std::map<std::pair<std::optional<storage::ValueType>, uint64_t>, BlockedClient*> clients;  // by arrival
    bool ready = false;
  };
  // Tells of most keys that nobody waits for them, without hashing them again: a counting filter.
  class Filter {
   public:
    void Count(std::string_view key, int change);
    bool MayHave(uint16_t slot, std::string_view key) const { return counts_[PlaceOf(slot, key)] != 0; }

   private:
    static constexpr size_t kPlacesASlot = 4;
    static size_t PlaceOf(uint16_t slot, std::string_view key) {
      return slot * kPlacesASlot + (key.empty() ? 0 : key.size() + static_cast<uint8_t>(key.back())) % kPlacesASlot;
    }
    std::vector<uint8_t> counts_ = std::vector<uint8_t>(storage::kSlots * kPlacesASlot);  // one that gets full stays so
  };
  // In a string of this, until the next call: every change of a key asks for one.
  const std::string& NameOf(uint32_t db, std::string_view key) const;
  void MarkReady(const std::string& name);

  std::unordered_map<uint64_t, std::unique_ptr<BlockedClient>> clients_;
  std::unordered_map<std::string, Queue> queues_;  // by database and name
  Filter awaited_;                                 // the keys of those
  std::deque<std::string> ready_;
  std::set<std::pair<int64_t, uint64_t>> retries_;  // time and client
  uint64_t arrivals_ = 0;
  size_t untyped_ = 0;  // clients that wait for any change
  mutable std::string name_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_BLOCKED_CLIENTS_H_
