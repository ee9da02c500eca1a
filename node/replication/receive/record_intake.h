// Joins the bytes of a flow into whole records and applies them. Parts of transactions go through the node's
// storage::UnitAssembler. Runs on the flow's loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_RECORD_INTAKE_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_RECORD_INTAKE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "node/replication/receive/flow_connection.h"
#include "node/replication/receive/flow_context.h"
#include "node/replication/receive/unit_scan.h"
#include "storage/follow/unit_assembler.h"
#include "storage/shard/parallel_replay.h"

namespace skein::node {

class RecordIntake {
 public:
  RecordIntake(const FlowContext* context, const FlowConnection* connection)
      : context_(*context), connection_(*connection) {}

  void Run(const flow::RecordEffect& effect);
  // Drops everything that has not been applied.
  void Reset();
  size_t partial_bytes() const { return partial_.size(); }

 private:
  void Do(const flow::TakeRecords& take);
  void Do(const flow::TakeHints& take);
  void Do(const flow::Scan& scan);
  void Do(const flow::NoteBuffered& note);
  void Do(flow::Records action);

  storage::UnitAssembler& units() const;
  // Whether the next frame may be taken. Needs the storage shard's lock.
  bool HasRoom() const;
  // If one of these two returns false, the flow has failed.
  bool MayAllocate(size_t bytes);
  bool Apply(std::string_view records);
  // Needs the lock of `host`, which may belong to another flow.
  absl::Status ApplyTo(ShardHost& host, std::string_view records);
  void ApplyHeld();
  // Null if this loop has to apply the records of `host` by itself.
  storage::ParallelReplay* ParallelReplayFor(ShardHost& host);

  const FlowContext& context_;
  const FlowConnection& connection_;
  std::string partial_;         // the beginning of a record whose end has not arrived
  uint64_t partial_needs_ = 0;  // the size that `partial_` must reach before it is parsed again
  std::string held_records_;    // a copy of the held records, for `scan_`
  std::unique_ptr<UnitScan> scan_;
  std::unique_ptr<storage::ParallelReplay> parallel_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_RECORD_INTAKE_H_
