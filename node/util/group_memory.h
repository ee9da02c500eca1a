// How much data a replica group may receive by slot migration. Targets enforce this rule, and the planners in the node
// and in skein-admin predict with it. Pure.
#ifndef SKEIN_NODE_UTIL_GROUP_MEMORY_H_
#define SKEIN_NODE_UTIL_GROUP_MEMORY_H_

#include <algorithm>
#include <cstdint>

namespace skein::node {

// All sizes are in bytes.
struct GroupMemory {
  static constexpr uint64_t kUnlimited = UINT64_MAX;
  // The percentage of the limit that migrations may fill. The rest is left for the writes of clients.
  static constexpr uint64_t kUsablePercent = 95;

  // Of the primary.
  uint64_t used = 0;             // counted against maxmemory, with the replication backlog at its full size
  uint64_t maxmemory = 0;        // 0: no limit
  bool evicts = false;           // maxmemory-policy is not noeviction
  bool has_evicted = false;      // evicted_keys is not 0
  bool allows_eviction = false;  // cluster-slot-migration-allow-eviction
  // The lowest maxmemory of its replicas, which applies after a failover. 0: no limit.
  uint64_t replica_maxmemory = 0;

  static uint64_t LowerLimit(uint64_t a, uint64_t b) { return a == 0 || b == 0 ? std::max(a, b) : std::min(a, b); }
  uint64_t limit() const { return LowerLimit(maxmemory, replica_maxmemory); }

  // What migrations may add, or kUnlimited.
  uint64_t Room() const {
    if (allows_eviction) return evicts || maxmemory == 0 ? kUnlimited : maxmemory - std::min(maxmemory, used);
    const uint64_t usable = limit() / 100 * kUsablePercent;
    return limit() == 0 ? kUnlimited : usable - std::min(usable, used);
  }
  // Room(), less 1% of the limit for errors in the estimates that skein-admin plans with.
  uint64_t RoomWithMargin() const {
    return Room() == kUnlimited ? kUnlimited : Room() - std::min(Room(), limit() / 100);
  }

  // Whether it evicts keys already, and uses at least that much of maxmemory.
  bool IsCache(uint64_t percent) const {
    return evicts && has_evicted && maxmemory != 0 && used >= maxmemory / 100 * percent;
  }
  bool IsFullCache() const { return IsCache(90); }
};

// Clients fill a new shard of a cache long before it has its share of the slots, so it never has Room(). It may still
// take slots from another cache that is left with as many slots per byte, within 3%: that only moves eviction from one
// to the other. The slot counts are those after the migration.
inline bool SpreadsEviction(const GroupMemory& source, uint32_t source_slots, const GroupMemory& target,
                            uint32_t target_slots) {
  // The source has not yet refilled what it has given away.
  if (!source.IsCache(50) || !target.IsFullCache()) return false;
  return target_slots / static_cast<double>(target.limit()) <=
         1.03 * source_slots / static_cast<double>(source.limit());
}

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_GROUP_MEMORY_H_
