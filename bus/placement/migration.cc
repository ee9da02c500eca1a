#include "bus/placement/migration.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/api/location.h"
#include "bus/placement/idle.h"
#include "glog/logging.h"

namespace skein::bus {
namespace {
constexpr int64_t kOrphanLookMs = 500;
// How long a primary must have been without a working replica: its own may be restarting.
constexpr int64_t kOrphanMs = 5000;

// Of `replicas`, which are sorted by ID, the one that should follow `orphan`: preferably one outside its zone and host
// whose own shard is not then left in a single zone or on a single host.
const Node* WhoMoves(const NodeTable& table, const std::vector<const Node*>& replicas, const Node& orphan) {
  if (replicas.empty()) return nullptr;
  return std::ranges::min(replicas, {}, [&](const Node* replica) {
    Neighbors with_orphan, left;
    with_orphan.Count(replica->location(), orphan.location());
    size_t others = 0;
    const Node* const primary = table.PrimaryOf(*replica);
    for (const Node* other : replicas) {
      if (other == replica || table.PrimaryOf(*other) != primary) continue;
      ++others;
      left.Count(other->location(), primary->location());
    }
    return std::tuple(with_orphan.zone != 0, left.zone == others, with_orphan.host, left.host == others);
  });
}

}  // namespace

// What TendMigration finds by counting once for all.
bool ReplicaMigration::Orphaned(const Node& primary) const {
  if (!primary.owner() || !primary.had_replicas || primary.fail) return false;
  return std::none_of(table_.all().begin(), table_.all().end(), [&](const auto& node) {
    return node->record().primary_id == primary.id() && !node->fail && !node->pfail;
  });
}

// One replica moves at a time, from a primary that has the most working ones.
void ReplicaMigration::TendMigration(bool may_move) {
  if (now() < next_migration_look_ms_) return;
  next_migration_look_ms_ = now() + kOrphanLookMs;
  if (!dirty_.groups && !dirty_.check_state && !orphans_ && pace_.Many()) {
    DCHECK(std::none_of(table_.all().begin(), table_.all().end(), [&](const auto& n) { return Orphaned(*n); }));
    return;
  }
  dirty_.groups = orphans_ = false;
  std::vector<uint32_t> working(table_.places(), 0);
  uint32_t most = 0;
  for (const auto& node : table_.all()) {
    Node* primary = table_.PrimaryOf(*node);
    if (primary == nullptr) continue;
    primary->had_replicas = true;
    if (!node->fail && !node->pfail) most = std::max(most, ++working[primary->index]);
  }
  Node* orphan = nullptr;
  for (const auto& node : table_.all()) {
    bool is = node->owner() && node->had_replicas && working[node->index] == 0 && !node->fail;
    orphans_ |= is;
    if (!is) {
      if (node->troubled()) node->change_trouble().orphan_since_ms = 0;
    } else if (node->trouble().orphan_since_ms == 0) {
      node->change_trouble().orphan_since_ms = now();
    } else if (orphan == nullptr && now() - node->trouble().orphan_since_ms > kOrphanMs) {
      orphan = node.get();
    }
  }
  Node* primary = own_.PrimaryIn(table_);
  if (orphan == nullptr || primary == nullptr || !options_.allow_replica_migration || !status_.ok) return;
  if (!orphan->reachable() || !may_move) return;
  uint32_t ours = working[primary->index];
  if (ours <= std::max<uint32_t>(options_.migration_barrier, 1) || ours != most) return;
  std::vector<const Node*> replicas;
  for (const auto& node : table_.all()) {
    const Node* const its = table_.PrimaryOf(*node);
    if (its != nullptr && working[its->index] == most && !node->fail && !node->pfail) replicas.push_back(node.get());
  }
  if (WhoMoves(table_, replicas, *orphan) != self() || !access_.MayCopyFrom(*orphan)) return;
  membership_.Follow(orphan, absl::StrCat("it has no working replica, and ", Name(*primary), " has ", ours));
}

}  // namespace skein::bus
