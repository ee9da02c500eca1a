// Clients that wait until a key of one of the loop's shards holds a value, in the order in which they came.
//
// The clients may live on other loops: they are known by their ids. The shards' loop alone.
#ifndef SKEIN_NODE_SHARDS_BLOCKED_CLIENTS_H_
#define SKEIN_NODE_SHARDS_BLOCKED_CLIENTS_H_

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

#include "node/shards/shard_work.h"
#include "storage/shard/shard.h"

namespace skein::node {

// A client's command that will be run again, and whom its reply is owed to.
struct BlockedClient {
  BlockedClient(const ShardWork& from, uint32_t home, uint64_t ticket) : kept(from), home(home), ticket(ticket) {}

  const ShardWork& work() const { return kept.work; }
  uint64_t client() const { return work().caller.client_id; }
  Args keys() const { return work().argv.subspan(awaited.first_key, awaited.keys); }

  const KeptWork kept;
  const uint32_t home;    // the loop of its session
  const uint64_t ticket;  // of the reply there

  // BlockedClients' own.
  Awaited awaited{};
  uint64_t arrival = 0;
  int64_t deadline_ms = 0;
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
  size_t timeouts() const { return deadlines_.size(); }

  // It waits from `now_ms` on.
  void Add(std::unique_ptr<BlockedClient> client, const Awaited& awaited, int64_t now_ms);
  // It waits no more. Null: it did not.
  std::unique_ptr<BlockedClient> Take(uint64_t client);
  // The one that has waited longest for a value of this type in this key, of those whose arrival is later than
  // `after`; null: nobody does.
  BlockedClient* First(const Key& key, storage::ValueType type, uint64_t after) const;
  // One that waits.
  const BlockedClient* Get(uint64_t client) const { return clients_.at(client).get(); }
  std::vector<uint64_t> All() const;

  // Of one of the loop's shards.
  void OnChange(const storage::Change& change);
  bool any_ready() const { return !ready_.empty(); }
  size_t ready_count() const { return ready_.size(); }
  // A key that has changed since it was last asked for; nothing: there is none.
  std::optional<Key> TakeReady();
  // It is to be looked at again.
  void PutBack(const Key& key) { MarkReady(NameOf(key.db, key.name)); }

  // When the next one has waited long enough (CLOCK_MONOTONIC); 0: none ever will.
  int64_t next_deadline_ms() const { return deadlines_.empty() ? 0 : deadlines_.begin()->first; }
  // One whose time has come by now; null: there is none.
  std::unique_ptr<BlockedClient> TakeDue(int64_t now_ms);

 private:
  struct Queue {
    std::map<std::pair<storage::ValueType, uint64_t>, BlockedClient*> clients;  // by arrival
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
  std::set<std::pair<int64_t, uint64_t>> deadlines_;  // with the client's id
  uint64_t arrivals_ = 0;
  mutable std::string name_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_BLOCKED_CLIENTS_H_
