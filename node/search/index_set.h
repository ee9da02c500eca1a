// The indexes of a node at one time. A set never changes, so any thread may read it.
#ifndef SKEIN_NODE_SEARCH_INDEX_SET_H_
#define SKEIN_NODE_SEARCH_INDEX_SET_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/search/live_index.h"
#include "storage/rdb/index_definitions.h"
#include "storage/search/schema/registry.h"

namespace skein::node {

class IndexSet {
 public:
  using Factory = absl::FunctionRef<LiveIndexPtr(const DefinitionPtr&)>;

  // Returns the set for these definitions. It extends the indexes that have gained fields, and closes those that are
  // gone or have changed in another way. Its cost is proportional to the number of indexes.
  std::shared_ptr<const IndexSet> Update(const storage::IndexDefinitions& definitions, Factory create) const;

  const search::IndexRegistry& registry() const { return registry_; }
  const storage::IndexDefinitions& stored() const { return stored_; }
  // By RegisteredIndex::id.
  const std::map<uint64_t, LiveIndexPtr>& live() const { return live_; }

 private:
  void Drop(std::string_view name);
  // Returns false unless `after` is `before` with the same or additional fields.
  bool Extend(const storage::IndexDefinition& before, const storage::IndexDefinition& after);
  absl::Status Create(const storage::IndexDefinition& stored, Factory create);

  storage::IndexDefinitions stored_;
  search::IndexRegistry registry_;
  std::map<uint64_t, LiveIndexPtr> live_;
};

using IndexSetPtr = std::shared_ptr<const IndexSet>;

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_INDEX_SET_H_
