// What the rest of the node sees of an incoming flow.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FLOW_STATUS_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FLOW_STATUS_H_

#include <atomic>
#include <cstdint>
#include <string>

#include "node/replication/receive/flow_context.h"
#include "storage/base/mutex.h"
#include "storage/base/types.h"

namespace skein::node {

// The home loop of a storage shard writes this, and any thread may read it.
struct FlowStatus {
  std::atomic<FlowState> state{FlowState::kConnect};
  std::atomic<storage::Lsn> upstream_end{0};
  std::atomic<int64_t> heard_ms{-1}, down_since_ms{-1};  // CLOCK_MONOTONIC
  std::atomic<bool> whole{true};
  std::atomic<bool> cutting{false};       // the log is being truncated, which outlasts the receiver
  std::atomic<bool> stopped{false};       // no further attempt is made until the next REPLICAOF
  std::atomic<int64_t> sync_since_ms{0};  // the Unix time when the last full synchronization began, or 0
  std::atomic<uint64_t> synced_bytes{0};  // the bytes received in that synchronization
  std::atomic<int64_t> sync_io_ms{-1};    // when that synchronization last received data (CLOCK_MONOTONIC)
  std::atomic<bool> keeps_backlog{false};
  std::atomic<uint64_t> backlog_bytes{0};
  // These count the records that were set aside because the primary did not have them when this node reconnected.
  std::atomic<uint64_t> lost_records{0}, lost_bytes{0};
  storage::Mutex mutex;
  std::string error ABSL_GUARDED_BY(mutex);
  std::string primary_id ABSL_GUARDED_BY(mutex);
};

// Writes a report of FlowMachine to the FlowStatus, the server log or the node's boards. Runs on the flow's loop.
void PublishFlowReport(const FlowContext& context, const flow::Report& report);

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FLOW_STATUS_H_
