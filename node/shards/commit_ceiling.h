// An upper limit on what this process has acknowledged in its latest term as a primary under write-commit quorum.
//
// Nothing is committed beyond the confirmations of a copy in the in-sync set, because a copy joins the set only after
// it has confirmed all earlier commits. A replaced primary uses this to tell that the records which it drops are not
// lost writes. It affects only reports. Any thread may call it.
#ifndef SKEIN_NODE_SHARDS_COMMIT_CEILING_H_
#define SKEIN_NODE_SHARDS_COMMIT_CEILING_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "bus/api/topology.h"
#include "storage/base/mutex.h"
#include "storage/base/types.h"

namespace skein::node {

struct CopyProgress;

class CommitCeiling {
 public:
  // Each loop calls this with every topology and its awaited copies, while it still holds those of the previous one.
  void OnTopology(const bus::Topology& topology, const std::vector<std::shared_ptr<CopyProgress>>& awaited);
  // No record of the reign with this epoch was acknowledged beyond the result, which is UINT64_MAX if nothing is known.
  storage::Lsn Of(uint64_t epoch, uint32_t shard);

 private:
  struct Copy {
    std::weak_ptr<CopyProgress> progress;    // A strong reference would keep the copy in the board's reports.
    std::vector<storage::Lsn> durable = {};  // by storage shard, when a loop last held `progress`
  };

  void Track(const std::vector<std::shared_ptr<CopyProgress>>& copies) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ReadConfirmations() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  storage::Mutex mutex_;
  uint64_t version_ ABSL_GUARDED_BY(mutex_) = 0;  // of the newest topology
  uint64_t term_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t epoch_ ABSL_GUARDED_BY(mutex_) = 0;         // in which the term began
  std::vector<Copy> in_sync_ ABSL_GUARDED_BY(mutex_);  // the copies that have confirmed every committed record
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_COMMIT_CEILING_H_
