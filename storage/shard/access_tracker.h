// Maintains the LRU time or LFU counter of keys (their access data), and shares it with replicas and migration targets
// as use hints. Thread: the shard's.
#ifndef SKEIN_STORAGE_SHARD_ACCESS_TRACKER_H_
#define SKEIN_STORAGE_SHARD_ACCESS_TRACKER_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/types.h"
#include "storage/keyspace/access.h"
#include "storage/keyspace/entry.h"
#include "storage/shard/shard_clock.h"
#include "storage/shard/slot_migration.h"
#include "storage/shard/use_hints.h"

namespace skein::storage {

class AccessTracker {
 public:
  // All three outlive this.
  AccessTracker(Keyspace* keyspace, const ShardClock* clock, SlotMigration* migration)
      : keyspace_(*keyspace), clock_(*clock), migration_(*migration) {}

  // Until this is called, as in offline tools, the loaded keys decide between LRU and LFU.
  void set_rule(const AccessRule& rule);
  const AccessRule& rule() const { return rule_; }

  // The access data of a key that is used now. `entry` is null for a new key.
  uint32_t Next(const Entry* entry) {
    const UnixMillis now = AccessTime();
    if (!rule_.counts) [[likely]]
      return LruClock(now);
    if (entry == nullptr) return FirstAccess(now, rule_);
    random_state_ = random_state_ * 6364136223846793005u + 1442695040888963407u;
    return NextAccess(entry->access(), now, rule_, static_cast<uint32_t>(random_state_ >> 32));
  }
  // Records a lookup.
  void Touch(uint32_t db, uint16_t slot, Entry* entry) {
    const uint32_t access = Next(entry);
    if (entry->access() == access) return;  // a store would dirty the cache line
    entry->set_access(access);
    if ((collects_hints_ && hints_.HasRoom(/*replaces=*/false)) || migration_.running_export() != nullptr) [[unlikely]]
      ShareUse(slot, HintOf(db, *entry, /*replaces=*/false));
  }
  // For RESTORE with IDLETIME or FREQ.
  void Set(uint32_t db, const Key& key, uint32_t access);

  // These convert to and from the form that RDB files store.
  KeyUse UseOf(const Entry& entry) const;
  uint32_t AccessOfLoaded(const KeyUse& use);

  UseHint HintOf(uint32_t db, const Entry& entry, bool replaces) const;
  // Returns the batches of hints for replicas since the last call. `collect`: whether to collect any until the next.
  std::vector<std::string> TakeHints(bool collect);
  // Ignores the hints for missing keys, other shards and another policy. Returns false if they are malformed.
  bool ApplyHints(std::string_view hints, UnixMillis now);

  // For a lane: takes the settings of the shard's own tracker.
  void Follow(const AccessTracker& owner) {
    rule_ = owner.rule_;
    collects_hints_ = owner.collects_hints_;
  }
  void Merge(AccessTracker* lane) { hints_.Merge(&lane->hints_); }

 private:
  // Counters decay by this node's clock, and only while it runs: a log has no reads that would make up for the decay.
  UnixMillis AccessTime() const { return rule_.counts && clock_.replaying ? WallClock() : clock_.RealTime(); }
  void ShareUse(uint16_t slot, const UseHint& hint);

  Keyspace& keyspace_;
  const ShardClock& clock_;
  SlotMigration& migration_;
  AccessRule rule_;
  bool has_rule_ = false;
  bool collects_hints_ = false;
  uint64_t random_state_ = HashKey("access") | 1;
  UseHints hints_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_ACCESS_TRACKER_H_
