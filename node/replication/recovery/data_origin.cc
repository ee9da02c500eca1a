#include "node/replication/recovery/data_origin.h"

#include <algorithm>

namespace skein::node {
namespace {

// 0, unless a primary started this history without its replicas' data (HomeShards::BeginReigns).
uint64_t FirstEpoch(const std::vector<storage::Reign>& history) { return history.empty() ? 0 : history.front().epoch; }

}  // namespace

std::optional<Replacement> JudgeByIdentity(const DataOrigin& origin, const Upstream& primary,
                                           const std::string& run_id) {
  if (!origin.known()) return Replacement::kUnrelated;
  if (origin.shard_id != primary.shard_id) return Replacement::kOtherShard;
  // A process keeps its data even if its history starts again, as after CONFIG SET appendonly.
  if (origin.run_id == run_id) return Replacement::kSameData;
  if (primary.id.empty()) return Replacement::kUnrelated;
  return std::nullopt;
}

Replacement JudgeByHistory(const DataOrigin& origin, const Upstream& primary,
                           const std::vector<storage::Reign>& history) {
  if (std::ranges::find_first_of(origin.history, history) != origin.history.end()) return Replacement::kSameData;
  if (origin.primary_id == primary.id) return Replacement::kLastCopy;
  // A successor is followed, unless its data descends from a later loss. This is asymmetric, so two nodes with
  // unrelated data never take over from each other in turn.
  return FirstEpoch(history) > FirstEpoch(origin.history) ? Replacement::kLastCopy : Replacement::kUnrelated;
}

}  // namespace skein::node
