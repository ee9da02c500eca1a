// The RDB file of a Redis or Valkey primary, loaded into separate tables while the node's only shard keeps its data.
#ifndef SKEIN_STORAGE_FOLLOW_STAGED_LOAD_H_
#define SKEIN_STORAGE_FOLLOW_STAGED_LOAD_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/base/file.h"
#include "storage/folder/options.h"
#include "storage/log/base_head.h"
#include "storage/save/save_file.h"
#include "storage/shard/shard.h"

namespace skein::storage {

// Used by the reload's thread until Read returns, and by the shard's thread afterwards.
class StagedLoad {
 public:
  // Uses the databases, the value limits and `skip_unsupported` of `options`.
  StagedLoad(DataSetOptions options, const AccessRule& access_rule);

  // Loads the file, including keys that have expired, and returns its size. Unless `base` is null, the same data is
  // appended to it as a base file with head(). Fails as ReadRdb does, or with FailedPrecondition for a database that
  // the node lacks.
  absl::StatusOr<uint64_t> Read(File* rdb, SaveFile* base);
  // The data starts a new history: it is related to no other node's log.
  const BaseHead& head() const { return head_; }
  // The database that is selected in the replication stream that follows the file.
  uint32_t stream_db() const { return stream_db_; }

  // Gives the keys and function libraries to a shard that has just been emptied. Copies no key.
  void MoveInto(Shard& shard);
  // Lets the shard free the keys in the background.
  void Discard(Shard& shard);

 private:
  class Loader;

  const DataSetOptions options_;
  const std::vector<std::unique_ptr<Shard>> shards_;  // one
  BaseHead head_;
  uint32_t stream_db_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLLOW_STAGED_LOAD_H_
