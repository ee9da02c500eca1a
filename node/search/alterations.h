// The FT.ALTER commands that this node may undo, because it has been their primary since they began and has not
// finished their backfill. They are kept on disk, as storage/FORMAT.md describes. Any thread may use this.
#ifndef SKEIN_NODE_SEARCH_ALTERATIONS_H_
#define SKEIN_NODE_SEARCH_ALTERATIONS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "node/search/index_set.h"
#include "storage/base/mutex.h"

namespace skein::node {

class Alterations {
 public:
  explicit Alterations(std::string folder) : folder_(std::move(folder)) {}

  // Reads those that the previous process has left.
  void Load();
  // Call it before `altered` is stored. If an earlier change is unfinished, both are undone together.
  void Begin(const search::Definition& earlier, const search::Definition& altered);
  void End(std::string_view index);
  // Ends those whose fields are complete.
  void EndFinished(const IndexSet& indexes);
  void EndAll();
  // Returns the number of fields without the unfinished change, or 0 if there is none.
  size_t EarlierFields(const search::Definition& definition) const;

 private:
  struct Record {
    size_t earlier_fields;
    uint64_t schema;  // tells the index from another one of that name, as in a restored file
  };

  size_t Find(const search::Definition& definition) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Erase(uint64_t name) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::string PathOf(uint64_t name, const Record& record) const;

  const std::string folder_;
  mutable storage::Mutex mutex_;
  std::map<uint64_t, Record> records_ ABSL_GUARDED_BY(mutex_);  // by the hash of the index's name
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_ALTERATIONS_H_
