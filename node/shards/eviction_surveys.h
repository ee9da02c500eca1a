// How the storage shards tell all loops what their candidates for eviction are like.
#ifndef SKEIN_NODE_SHARDS_EVICTION_SURVEYS_H_
#define SKEIN_NODE_SHARDS_EVICTION_SURVEYS_H_

#include <algorithm>
#include <cstdint>
#include <vector>

#include "node/config/config.h"
#include "node/shards/eviction_plan.h"
#include "node/shards/shard_set.h"
#include "storage/shard/eviction.h"

namespace skein::node {

// Identifies the scale of the scores. 0: nothing is evicted.
uint32_t PolicyCode(const Config& config);
inline bool MayEvict(ShardHost* host) { return host->memory().may_evict.load(std::memory_order_acquire); }
inline bool IsSurveyed(ShardHost* host, const Config& config) {
  return host->memory().surveyed_for.load(std::memory_order_acquire) == PolicyCode(config);
}
// What eviction frees beyond the need, so that not every write has to evict.
inline constexpr uint64_t kSparePerShard = 4096;
inline uint64_t SpareBytes(const ShardSet& shards, uint64_t limit) {
  return std::min(kSparePerShard * shards.count(), limit / 1024);
}

// Publishes the last sample that `eviction` has taken of the shard.
void PublishScores(const ShardSet& shards, ShardHost& host, storage::Eviction& eviction);
// Divides `bytes` among the shards by their published surveys. Returns false if none has a key to evict.
bool PlanEviction(const ShardSet& shards, uint64_t bytes, EvictionPlan* plan);

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_EVICTION_SURVEYS_H_
