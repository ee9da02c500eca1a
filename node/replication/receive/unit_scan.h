// Scans the buffered input of a paused flow for dependencies on other logs (storage/log/unit.h). It consumes nothing,
// and is valid until the flow resumes. Runs on the flow's loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_UNIT_SCAN_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_UNIT_SCAN_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/replication/receive/flow_spool.h"
#include "storage/log/unit.h"

namespace skein::node {

class UnitScan {
 public:
  // The flow's input is `records`, then `frames`, then its spool. Each may end anywhere.
  UnitScan(uint32_t shard, uint32_t shards, std::string records, std::string frames)
      : shard_(shard), shards_(shards), records_(std::move(records)), frames_(std::move(frames)) {}

  // Scans up to the record at `last`, reading at most one piece of `spool`, which may be null. Returns whether it read
  // one.
  absl::StatusOr<bool> Advance(storage::Lsn last, const FlowSpool* spool);

  // The end of the scanned records, or 0.
  storage::Lsn end() const { return end_; }
  // Grows with every byte of a record.
  uint64_t progress() const { return end_ + records_.size(); }
  const storage::UnitParts& dependencies() const { return dependencies_; }

 private:
  absl::Status TakeFrames();
  absl::Status TakeRecords(storage::Lsn last);

  const uint32_t shard_, shards_;
  std::string records_, frames_;  // not scanned yet
  uint64_t spool_offset_ = 0;
  storage::Lsn end_ = 0;
  storage::UnitParts dependencies_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_UNIT_SCAN_H_
