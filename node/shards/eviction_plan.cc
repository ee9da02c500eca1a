#include "node/shards/eviction_plan.h"

#include <algorithm>
#include <functional>

namespace skein::node {
namespace {

// With five samples, one shard alone would take its keys from the worst fifth. The floor is lower than that, so that
// shards with similar keys rarely reach it.
constexpr double kWorstPart = 0.2, kPartAboveFloor = 0.375;

}  // namespace

double EvictionPlan::Rank(std::span<const storage::EvictionSurvey> shards) {
  parts_.clear();
  double all = 0;
  for (size_t shard = 0; shard < shards.size(); ++shard) {
    if (shards[shard].keys == 0) continue;
    const double keys = static_cast<double>(shards[shard].keys) / storage::EvictionSurvey::kParts;
    for (const uint64_t score : shards[shard].scores) parts_.push_back({score, keys, shard});
    all += static_cast<double>(shards[shard].keys);
  }
  std::ranges::sort(parts_, std::greater(), &Part::score);
  return all;
}

uint64_t EvictionPlan::ScoreAt(double rank) const {
  const auto reached = std::ranges::find_if(parts_, [&rank](const Part& part) { return (rank -= part.keys) <= 0; });
  return reached == parts_.end() ? 0 : reached->score;
}

void EvictionPlan::CountWorst(double keys) {
  const uint64_t last = ScoreAt(keys);
  double tied = 0;
  for (const Part& part : parts_) {
    if (part.score > last) keys -= part.keys;
    if (part.score == last) tied += part.keys;
  }
  for (const Part& part : parts_) {
    if (part.score >= last) worst_[part.shard] += part.score > last ? part.keys : part.keys * keys / tied;
  }
}

void EvictionPlan::Make(std::span<const storage::EvictionSurvey> shards, uint64_t bytes, uint64_t key_bytes,
                        double chance) {
  const double keys = Rank(shards), all = keys * kWorstPart;
  floor_ = ScoreAt(keys * kPartAboveFloor);
  worst_.assign(shards.size(), 0);
  CountWorst(all);
  const uint64_t units = std::max<uint64_t>(1, bytes / std::max<uint64_t>(1, key_bytes));
  const uint64_t unit = (bytes + units - 1) / units;
  shares_.clear();
  double before = 0;
  uint64_t given = 0;
  for (const double worst : worst_) {
    before += worst;
    const uint64_t reached = std::min(units, static_cast<uint64_t>(before / all * static_cast<double>(units) + chance));
    shares_.push_back((reached - given) * unit);
    given = reached;
  }
  // Floating-point rounding may have left a unit over.
  shares_[parts_.front().shard] += (units - given) * unit;
}

}  // namespace skein::node
