#include "node/migration/index_copy.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "node/catalog/catalog_service.h"
#include "node/migration/loop_migration.h"
#include "node/migration/step.h"

namespace skein::node {
namespace {

// Makes one change towards `wanted`, or returns false if none is left. Replicas apply each change by itself, so names
// and aliases are released before another index takes them.
bool StoreNextIndexChange(const storage::IndexDefinitions& wanted, storage::IndexStore& store) {
  for (const auto& [name, own] : store.all()) {
    const auto found = wanted.find(name);
    if (found == wanted.end()) return store.Delete(std::string(name));
    const auto is_released = [&](const std::string& alias) {
      return !std::ranges::binary_search(found->second->aliases, alias);
    };
    if (own->aliases == found->second->aliases || std::ranges::none_of(own->aliases, is_released)) continue;
    storage::IndexDefinition reduced = *own;
    std::erase_if(reduced.aliases, is_released);
    store.Set(std::move(reduced));
    return true;
  }
  for (const auto& [name, definition] : wanted) {
    const auto own = store.all().find(name);
    if (own != store.all().end() && *own->second == *definition) continue;
    store.Set(*definition);
    return true;
  }
  return false;
}

}  // namespace

absl::Status TakeSharedIndexes(MigrationWorker& worker) {
  bool changed = true;
  const MigrationWorker::ShardStep step = [&](const MigrationParts& parts, ShardHost& host) {
    const IndexCatalogPtr shared = worker.node().catalog()->applier().indexes();
    storage::IndexStore& store = host.shard()->index_store();
    if (shared == nullptr) return absl::OkStatus();
    if (parts.home->topology()->me().slot_count != 0 && !shared->Adopt(store.all()).empty()) return absl::OkStatus();
    changed = StoreNextIndexChange(shared->definitions(), store);
    return absl::OkStatus();
  };
  // The time for one change grows with the number of indexes, so clients get their turn in between.
  while (std::exchange(changed, false)) SKEIN_STEP(worker.Write(storage::kLibraryShard, step));
  return absl::OkStatus();
}

}  // namespace skein::node
