#include "node/balance/weighted_plan.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "bus/state/slots.h"
#include "storage/base/database_id.h"

namespace skein::node {
namespace {

// Without this minimum, a few jobs would outweigh all slots of a cache that is still empty.
constexpr uint64_t kLeastBytesPerSlot = 1024;

bool HasOrGetsSlots(const bus::TopologyNode& node) {
  return node.primary && (node.slot_count != 0 || (bus::IsJoining(node.stage) && !node.fail));
}

}  // namespace

std::optional<WeightedPlan> WeightedPlan::Make(const bus::Topology& cluster, SlotMigrations& migrations,
                                               const Failures& failures) {
  WeightedPlan plan(&cluster);
  for (const bus::DatabasePlacement& placement : cluster.databases.all()) {
    const bus::NodeIndex owner = cluster.owner[storage::WholeSlot(placement.database)];
    if (placement.whole && owner != bus::kNobody) plan.databases_.push_back({placement.database, 0, owner, owner});
  }
  if (plan.databases_.empty()) return plan;
  if (!plan.Measure(migrations)) return std::nullopt;
  std::ranges::stable_sort(plan.databases_, std::greater(), &DatabaseMove::bytes);
  AnyDrains(cluster) ? plan.PlaceForDrain(failures) : plan.PlaceForFill();
  return plan;
}

bool WeightedPlan::Measure(SlotMigrations& migrations) {
  const std::vector<MemoryReport> reports = migrations.MemoryOfGroups(*cluster_);
  std::vector<std::vector<DatabaseMove*>> held(loads_.size());
  for (DatabaseMove& database : databases_) held[database.from].push_back(&database);
  bool complete = true;
  for (size_t i = 0; i < loads_.size(); ++i) {
    const bus::TopologyNode& node = cluster_->nodes[i];
    if (!node.primary || node.witness || node.handshake) continue;
    const MemoryReport& report = reports[i];
    complete = complete && report.current;
    sharded_bytes_ += report.sharded_data;
    loads_[i].room = report.memory.value_or(GroupMemory()).Room();
    for (DatabaseMove* const database : held[i]) {
      if (const auto size = report.whole_databases.find(database->number); size != report.whole_databases.end()) {
        database->bytes = size->second;
      } else if (report.memory.has_value() && (node.myself || node.reachable())) {
        complete = false;  // The report was made before the database arrived.
      }
      ++loads_[i].databases;
      loads_[i].bytes += database->bytes;
    }
  }
  return complete;
}

void WeightedPlan::PlaceForDrain(const Failures& failures) {
  const std::vector<bus::NodeIndex> targets = DrainTargets(*cluster_);
  if (targets.empty()) return;
  for (DatabaseMove& database : databases_) {
    if (cluster_->nodes[database.from].stage != bus::GroupStage::kDraining) continue;
    const auto rank = [&](bus::NodeIndex target) {
      const Load& load = loads_[target];
      const auto failed = failures.find(cluster_->nodes[target].id());
      const uint64_t missing = database.bytes - std::min(database.bytes, load.room);
      const bool down = cluster_->nodes[target].fail || cluster_->nodes[target].pfail;
      return std::tuple(missing, down, failed == failures.end() ? 0 : failed->second, load.bytes, load.databases);
    };
    Assign(&database, *std::ranges::min_element(targets, {}, rank));
  }
}

void WeightedPlan::PlaceForFill() {
  const std::vector<bus::NodeIndex> joining = FillTargets(*cluster_);
  std::set<bus::NodeIndex> seen;
  for (DatabaseMove& database : databases_) {
    // Each shard keeps its largest database, which would cost the most to move.
    if (seen.insert(database.from).second || bus::IsJoining(cluster_->nodes[database.from].stage)) continue;
    std::vector<bus::NodeIndex> targets = joining;
    std::erase_if(targets, [&](bus::NodeIndex target) {
      return loads_[target].room <= database.bytes || loads_[target].databases + 1 >= loads_[database.from].databases;
    });
    const auto rank = [this](bus::NodeIndex target) { return loads_[target].databases; };
    if (!targets.empty()) Assign(&database, *std::ranges::min_element(targets, {}, rank));
  }
}

void WeightedPlan::Assign(DatabaseMove* database, bus::NodeIndex to) {
  Load &source = loads_[database->from], &target = loads_[to];
  database->to = to;
  database->fits = database->bytes <= target.room;
  --source.databases;
  source.bytes -= database->bytes;
  ++target.databases;
  target.bytes += database->bytes;
  target.room -= std::min(target.room, database->bytes);
}

std::vector<WeightedPlan::DatabaseMove> WeightedPlan::DatabaseMoves() const {
  std::vector<DatabaseMove> moves = databases_;
  std::erase_if(moves, [](const DatabaseMove& move) { return move.from == move.to; });
  return moves;
}

std::vector<PlannedMove> WeightedPlan::SlotMoves(const std::set<std::string>& full) const {
  if (databases_.empty()) return PlanMoves(*cluster_, full);
  const int64_t shards = std::ranges::count_if(cluster_->nodes, [](const bus::TopologyNode& node) {
    return HasOrGetsSlots(node) && node.stage != bus::GroupStage::kDraining;
  });
  // This limit leaves every shard half of an equal share, because a queue that is long now may be empty soon.
  const auto most = static_cast<uint64_t>(bus::kSlots / 2 / std::max<int64_t>(1, shards - 1));
  const uint64_t bytes_per_slot = std::max(kLeastBytesPerSlot, sharded_bytes_ / bus::kSlots);
  std::vector<int64_t> extra(loads_.size());
  for (size_t i = 0; i < extra.size(); ++i)
    extra[i] = static_cast<int64_t>(std::min(most, loads_[i].bytes / bytes_per_slot));
  for (const DatabaseMove& database : databases_) {
    --extra[database.from];
    ++extra[database.to];
  }
  std::vector<PlannedMove> moves = PlanMoves(*cluster_, full, extra);
  std::erase_if(moves, [this](const PlannedMove& move) { return OrdinarySlots(move.from).empty(); });
  return moves;
}

std::vector<bus::SlotRange> WeightedPlan::OrdinarySlots(bus::NodeIndex primary) const {
  if (std::ranges::count(databases_, primary, &DatabaseMove::from) == 0) return cluster_->nodes[primary].slots;
  bus::SlotSet slots = bus::ToSet(cluster_->nodes[primary].slots);
  for (const DatabaseMove& database : databases_) slots.reset(storage::WholeSlot(database.number));
  return bus::ToRanges(slots);
}

}  // namespace skein::node
