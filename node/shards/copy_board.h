// What the replicas have confirmed under write-commit quorum. Flows write it, and loops read it without a lock.
#ifndef SKEIN_NODE_SHARDS_COPY_BOARD_H_
#define SKEIN_NODE_SHARDS_COPY_BOARD_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "bus/api/copy_report.h"
#include "bus/api/read_lease.h"
#include "node/shards/commit_ceiling.h"
#include "storage/base/mutex.h"
#include "storage/base/types.h"
#include "storage/log/record.h"

namespace skein::node {

// The confirmations of one copy of the data, in one term of this primary. They outlast a connection.
struct CopyProgress {
  struct alignas(64) Shard {
    std::atomic<storage::Lsn> durable{0};  // For an in-memory copy, this is the applied LSN.
    std::atomic<bool> connected{false};
    std::atomic<int64_t> owes_since_ms{-1};  // since when an answer has been due without progress; -1: none is due
    std::atomic<int64_t> heard_ms{0};        // when anything was last received from the copy
  };

  CopyProgress(uint64_t term, uint64_t copy, uint32_t shards) : term(term), copy(copy), shards(shards) {}

  void OnProbeAnswer(uint64_t number, bool promise) {
    for (uint64_t known = promised.load(); promise && known < number;) promised.compare_exchange_weak(known, number);
    for (uint64_t known = probe.load(); known < number;) probe.compare_exchange_weak(known, number);
  }

  const uint64_t term, copy;
  std::vector<Shard> shards;
  std::atomic<uint64_t> probe{0};     // the highest probe that the copy has answered, on any flow or over the bus
  std::atomic<uint64_t> promised{0};  // the highest that it has answered with a promise (bus::ReadLease)
  std::atomic<bool> left{false};      // The replica has announced that it is shutting down.
};

// Any thread.
class CopyBoard {
 public:
  // The entry exists as long as a caller holds the pointer. A replication flow passes the replica's `node_id`; a loop
  // passes an empty string.
  std::shared_ptr<CopyProgress> Find(uint64_t term, uint64_t copy, uint32_t shards, const std::string& node_id);
  std::vector<bus::ReplicaReport> Report(int64_t now_ms) const;
  void OnProbeAnswer(uint64_t term, uint64_t copy, uint64_t probe, bool promise);

  bus::ReadLease& lease() { return lease_; }
  uint64_t last_probe() const { return lease_.last_probe(); }

  // Whether this node's own copy confirms what it has applied, instead of what it has synced. The loops pick up a
  // change in CommitSignals::ReviewCommitPoint. The setter returns whether the value has changed.
  bool confirms_applied() const { return confirms_applied_.load(); }
  bool SetConfirmsApplied(bool yes) { return confirms_applied_.exchange(yes) != yes; }

  // The history that a storage shard's log had when this node's last term ended. It is empty if none has been saved.
  void SaveHistory(uint64_t term, uint32_t shard, std::vector<storage::Reign> history);
  std::vector<storage::Reign> SavedHistory(uint64_t term, uint32_t shard) const;

  CommitCeiling& ceiling() { return ceiling_; }

 private:
  struct Entry {
    std::weak_ptr<CopyProgress> progress;
    std::string node_id;
  };

  struct History {
    uint64_t term = 0;
    std::vector<storage::Reign> reigns;
  };

  mutable storage::Mutex mutex_;
  std::map<uint32_t, History> histories_ ABSL_GUARDED_BY(mutex_);  // by storage shard
  std::vector<Entry> entries_ ABSL_GUARDED_BY(mutex_);
  CommitCeiling ceiling_;
  std::atomic<bool> confirms_applied_{false};
  bus::ReadLease lease_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_COPY_BOARD_H_
