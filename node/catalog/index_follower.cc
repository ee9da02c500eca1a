#include "node/catalog/index_follower.h"

#include <string>
#include <utility>

#include "node/search/search_service.h"

namespace skein::node {

void IndexFollower::Take(const CatalogEntries& entries, const CatalogEntries* changes) {
  if (!Sharded(*node_.config())) return;
  const IndexCatalogPtr before = latest_;
  latest_ = std::make_shared<IndexCatalog>(changes != nullptr ? before->Apply(*changes) : before->Update(entries));
  const bus::TopologyPtr topology = node_.topology();
  const auto& now = latest_->registry().by_id();
  now.ForEachDifference(before->registry().by_id(), [&](uint64_t id) {
    const auto *const earlier = before->registry().by_id().Find(id), *const current = now.Find(id);
    if (current == nullptr) {
      node_.search()->cursors().With([id](auto& table, int64_t) { table.EraseIndex(CursorIdOfSharedIndex(id)); });
    } else if (earlier != nullptr && earlier->definition->fields.size() < current->definition->fields.size() &&
               (topology == nullptr || topology->me().primary)) {
      node_.search()->BeginAlteration(*earlier->definition, *current->definition);
    }
  });
  const storage::MutexLock lock(&mutex_);
  current_ = latest_;
}

void IndexFollower::Forget() {
  const storage::MutexLock lock(&mutex_);
  current_ = nullptr;
}

IndexCatalogPtr IndexFollower::current() const {
  const storage::MutexLock lock(&mutex_);
  return current_;
}

CatalogEntries IndexFollower::OwnEntries() const {
  if (!Sharded(*node_.config()) || node_.topology()->me().slot_count == 0) return {};
  return IndexCatalog().Adopt(node_.search()->indexes()->stored());
}

std::shared_ptr<const IndexComparison> IndexFollower::Compare() const {
  const storage::MutexLock lock(&comparison_mutex_);
  const IndexCatalogPtr shared = current();
  if (shared == nullptr)
    return compared_->shared == nullptr ? compared_ : (compared_ = std::make_shared<IndexComparison>());
  const IndexSetPtr own = node_.search()->indexes();
  if (shared == compared_->shared && own == compared_set_.lock()) return compared_;
  IndexComparison next{shared, own->stored(), compared_->differing};
  const auto review = [&next](const std::string& name) {
    const auto *const theirs = next.shared->definitions().Find(name), *const ours = next.own.Find(name);
    if (theirs != nullptr && ours != nullptr ? **theirs == **ours : theirs == ours) {
      next.differing.erase(name);
    } else {
      next.differing.insert(name);
    }
  };
  const StoredIndexes none;
  shared->definitions().ForEachDifference(compared_->shared ? compared_->shared->definitions() : none, review);
  next.own.ForEachDifference(compared_->own, review);
  StoredIndexes only_own;
  for (const std::string& name : next.differing) {
    if (!shared->definitions().contains(name)) only_own.Set(name, next.own.at(name));
  }
  next.adoptable = !shared->Adopt(only_own).empty();
  compared_set_ = own;
  return compared_ = std::make_shared<IndexComparison>(std::move(next));
}

CatalogEdit IndexFollower::Offer(const bus::Topology& topology) {
  if (topology.me().slot_count == 0 || !Compare()->adoptable) return nullptr;
  return [known = latest_, own = node_.search()->indexes()->stored()](const CatalogEntries& entries, bool) {
    return known->Update(entries).Adopt(own);
  };
}

bool IndexFollower::WriteDue(const bus::Topology& topology, bool expects_slots) {
  const std::shared_ptr<const IndexComparison> now = Compare();
  if (now->adoptable && topology.me().slot_count != 0) return false;
  // A new node stays empty, so that it can still become a replica.
  return !now->differing.empty() && (expects_slots || !now->own.empty());
}

}  // namespace skein::node
