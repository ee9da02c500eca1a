// The FT.ALTER commands whose backfill has not ended on this node. They are kept on disk, as storage/FORMAT.md
// describes, so that one that does not fit into memory can still be undone after a restart. Any thread may use this.
#ifndef SKEIN_NODE_SEARCH_ALTERATIONS_H_
#define SKEIN_NODE_SEARCH_ALTERATIONS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "node/search/index_set.h"
#include "storage/base/mutex.h"

namespace skein::node {

class Alterations {
 public:
  explicit Alterations(std::string folder) : folder_(std::move(folder)) {}

  // Reads those that the previous process has left.
  void Load();
  // Records that the index has this many fields without the change. The record replaces any earlier one.
  void Begin(std::string_view index, size_t earlier_fields);
  void End(std::string_view index);
  // Ends those of the indexes that are complete or gone. `indexes` must return the current set.
  void EndFinished(absl::FunctionRef<IndexSetPtr()> indexes);
  // Returns 0 if the index has no unfinished change.
  size_t EarlierFields(const search::Definition& definition) const;

 private:
  std::string PathOf(uint64_t hash, size_t earlier_fields) const;
  void Erase(uint64_t hash) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::string folder_;
  mutable storage::Mutex mutex_;
  std::map<uint64_t, size_t> earlier_fields_ ABSL_GUARDED_BY(mutex_);  // by the hash of the index's name
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_ALTERATIONS_H_
