// Keeps the catalog's search indexes, and compares them with those in this node's log. Only the catalog thread uses it,
// unless stated otherwise.
#ifndef SKEIN_NODE_CATALOG_INDEX_FOLLOWER_H_
#define SKEIN_NODE_CATALOG_INDEX_FOLLOWER_H_

#include <cstdint>
#include <memory>

#include "node/api/node.h"
#include "node/catalog/edits.h"
#include "node/catalog/index_catalog.h"
#include "storage/base/mutex.h"

namespace skein::node {

class IndexSet;

class IndexFollower {
 public:
  // `node` must outlive this.
  explicit IndexFollower(const Node* node) : node_(*node) {}

  // Does nothing in an unsharded cluster, whose indexes are only in the log.
  void Take(const CatalogEntries& entries);
  void Forget();
  // Returns null if there is no catalog. Any thread may call it.
  IndexCatalogPtr current() const;

  // Returns the entries for this node's indexes in a cluster's first state.
  CatalogEntries OwnEntries() const;
  // Returns an edit if this primary has indexes that the cluster should adopt, and otherwise null.
  CatalogEdit Offer(const bus::Topology& topology);
  // Whether a primary should write the catalog's indexes to its log.
  bool WriteDue(const bus::Topology& topology, bool expects_slots);

 private:
  struct Comparison {
    IndexCatalogPtr shared;
    std::weak_ptr<const IndexSet> own;
    bool has_own = false, differs = false, adoptable = false;
  };

  // Repeats the comparison only if one of its sides has changed.
  const Comparison& Compare();

  const Node& node_;
  Comparison compared_;
  // Forget does not reset this catalog, so that no index ID is used twice.
  IndexCatalogPtr latest_ = std::make_shared<IndexCatalog>();
  mutable storage::Mutex mutex_;
  IndexCatalogPtr current_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_INDEX_FOLLOWER_H_
