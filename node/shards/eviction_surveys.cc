#include "node/shards/eviction_surveys.h"

#include "absl/container/inlined_vector.h"
#include "node/util/random.h"

namespace skein::node {

uint32_t PolicyCode(const Config& config) {
  const storage::EvictionRule rule = config.eviction_rule();
  if (config.maxmemory == 0 || rule.first == storage::EvictionRule::First::kNone) return 0;
  return static_cast<uint32_t>(rule.first) * 2 + (rule.only_expiring ? 1 : 0);
}

void PublishScores(const ShardSet& shards, ShardHost& host, storage::Eviction& eviction) {
  ShardHost::MemoryUse& use = host.memory();
  // A single shard is compared with no other, and equal scores put the floor at 0.
  const storage::EvictionSurvey survey = shards.count() == 1 ? storage::EvictionSurvey{.keys = 1} : eviction.survey();
  const auto update = [](std::atomic<uint64_t>& published, uint64_t value) {
    if (published.load(std::memory_order_relaxed) != value) published.store(value, std::memory_order_relaxed);
  };
  update(use.keys, survey.keys);
  for (size_t i = 0; i < survey.scores.size(); ++i) update(use.scores[i], survey.scores[i]);
}

bool PlanEviction(const ShardSet& shards, uint64_t bytes, EvictionPlan* plan) {
  absl::InlinedVector<storage::EvictionSurvey, 8> surveys(shards.count());
  uint64_t keys = 0, used = 0;
  for (ShardHost* host : shards.hosts()) {
    if (!MayEvict(host)) continue;
    const ShardHost::MemoryUse& use = host->memory();
    storage::EvictionSurvey& survey = surveys[host->index];
    keys += survey.keys = use.keys.load(std::memory_order_relaxed);
    used += use.used.load(std::memory_order_relaxed);
    for (size_t i = 0; i < survey.scores.size(); ++i) survey.scores[i] = use.scores[i].load(std::memory_order_relaxed);
  }
  if (keys == 0) return false;
  constexpr uint64_t kChances = uint64_t{1} << 32;
  plan->Make(surveys, bytes, used / keys, static_cast<double>(RandomBelow(kChances)) / kChances);
  return true;
}

}  // namespace skein::node
