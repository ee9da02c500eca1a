// What other members have reported about their memory. Reading a report that is not recent asks for a new one in the
// background, so nothing is sent while no slots move. Any thread.
#ifndef SKEIN_NODE_MIGRATION_MEMBER_MEMORY_H_
#define SKEIN_NODE_MIGRATION_MEMBER_MEMORY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "bus/api/command.h"
#include "bus/api/topology.h"
#include "node/api/node.h"
#include "node/migration/slot_migrations.h"
#include "storage/base/mutex.h"

namespace skein::node {

// The memory limits of a primary's replicas. The pointers are into the topology.
struct ReplicaLimits {
  uint64_t maxmemory = 0;                       // the lowest; 0: no limit
  const bus::TopologyNode* smallest = nullptr;  // the replica with that limit
  const bus::TopologyNode* unknown = nullptr;   // a reachable replica that has no current report
  bool current = true;                          // no answer is awaited
};

class MemberMemory {
 public:
  using Inquire = std::function<void(const std::string& id, std::function<void(const bus::OperatorReply&)> done)>;

  // `node` outlives this, and its bus stops first.
  explicit MemberMemory(Node* node);
  explicit MemberMemory(Inquire inquire) : inquire_(std::move(inquire)) {}

  ReplicaLimits OfReplicas(const bus::Topology& topology, bus::NodeIndex primary);
  MemoryReport OfGroup(const bus::Topology& topology, bus::NodeIndex primary);
  // Returns the report of each group at the index of its primary. A large cluster takes several calls until all are
  // current, and its reports may be older than those of OfGroup.
  std::vector<MemoryReport> OfAllGroups(const bus::Topology& topology);

 private:
  struct Entry {
    MemoryReport report;
    bool asking = false;
    std::optional<int64_t> ended_ms;  // when the last question was answered or timed out
  };

  // Returns the member's report. Requests a new one if it is `renew_ms` old, unless `most_asking` requests are pending.
  MemoryReport Of(const bus::TopologyNode& member, int64_t renew_ms, size_t most_asking = SIZE_MAX);
  void OnReply(const std::string& id, const bus::OperatorReply& reply);

  const Inquire inquire_;
  storage::Mutex mutex_;
  std::map<std::string, Entry> entries_ ABSL_GUARDED_BY(mutex_);  // by node ID
  size_t asking_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t swept_ms_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_MEMBER_MEMORY_H_
