#include "node/migration/member_memory.h"

#include <algorithm>
#include <cstddef>

#include "node/util/clock.h"
#include "proto/bus.pb.h"

namespace skein::node {
namespace {

// The ages at which a report is renewed, is no longer current, and is dropped.
constexpr int64_t kRenewReportMs = 500, kCurrentReportMs = 1500, kDropReportMs = 600'000;

GroupMemory MemoryInStatus(const proto::NodeStatus& status) {
  const bool evicts = std::ranges::any_of(status.setting(), [](const proto::NodeStatus::Setting& setting) {
    return setting.name() == "maxmemory-policy" && setting.value() != "noeviction";
  });
  return {.used = std::max(status.migration_memory(), status.data()),
          .maxmemory = status.max_memory(),
          .evicts = evicts,
          .has_evicted = status.evicted() != 0,
          .allows_eviction = status.migration_allows_eviction()};
}

MemoryReport MemoryReportOf(const proto::NodeStatus& status) {
  MemoryReport report{.memory = MemoryInStatus(status), .data = status.keys() == 0 ? 0 : status.data()};
  report.sharded_data = report.data;
  for (const proto::NodeStatus::Databases::Whole& whole : status.databases().whole()) {
    report.sharded_data -= std::min(report.sharded_data, whole.bytes());
    if (whole.owned()) report.whole_databases[whole.number()] = whole.bytes();
  }
  return report;
}

}  // namespace

MemoryReport MemberMemory::Of(const bus::TopologyNode& member) {
  const int64_t now = ReadMonoMs();
  const bool reachable = member.myself || member.reachable();
  MemoryReport report;
  {
    const storage::MutexLock lock(&mutex_);
    if (!entries_.contains(member.id())) {
      std::erase_if(entries_, [now](const auto& entry) {
        return !entry.second.asking && now - entry.second.ended_ms.value_or(0) > kDropReportMs;
      });
    }
    Entry& entry = entries_[member.id()];
    const int64_t age = entry.ended_ms.has_value() ? now - *entry.ended_ms : kDropReportMs;
    report = entry.report;
    report.current = !reachable || age < kCurrentReportMs;
    if (!reachable || entry.asking || age < kRenewReportMs) return report;
    entry.asking = true;
  }
  node_->bus()->Submit(bus::InquireCommand{member.id()},
                       [this, id = member.id()](const bus::OperatorReply& reply) { OnReply(id, reply); });
  return report;
}

void MemberMemory::OnReply(const std::string& id, const bus::OperatorReply& reply) {
  proto::NodeStatus status;
  const bool answered = reply.kind == bus::OperatorReply::Kind::kStatus && status.ParseFromString(reply.text);
  const storage::MutexLock lock(&mutex_);
  Entry& entry = entries_[id];
  entry.asking = false;
  entry.ended_ms = ReadMonoMs();
  if (answered) entry.report = MemoryReportOf(status);
}

ReplicaLimits MemberMemory::OfReplicas(const bus::Topology& topology, bus::NodeIndex primary) {
  ReplicaLimits limits;
  for (const bus::TopologyNode& member : topology.nodes) {
    if (member.primary || member.primary_index != primary) continue;
    const MemoryReport report = Of(member);
    limits.current = limits.current && report.current;
    if (member.reachable() && !(report.current && report.memory.has_value())) limits.unknown = &member;
    const uint64_t lower = GroupMemory::LowerLimit(limits.maxmemory, report.memory.value_or(GroupMemory()).maxmemory);
    if (lower != limits.maxmemory) limits.smallest = &member;
    limits.maxmemory = lower;
  }
  return limits;
}

MemoryReport MemberMemory::OfGroup(const bus::Topology& topology, bus::NodeIndex primary) {
  MemoryReport report = Of(topology.nodes[primary]);
  const ReplicaLimits replicas = OfReplicas(topology, primary);
  report.current = report.current && replicas.current;
  if (report.memory.has_value()) report.memory->replica_maxmemory = replicas.maxmemory;
  return report;
}

}  // namespace skein::node
