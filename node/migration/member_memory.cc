#include "node/migration/member_memory.h"

#include <algorithm>
#include <cstddef>

#include "node/util/clock.h"
#include "proto/bus.pb.h"

namespace skein::node {
namespace {

// The ages at which a report is renewed and dropped.
constexpr int64_t kRenewReportMs = 500, kDropReportMs = 600'000;
// A report is current for this many times the age at which it is renewed.
constexpr int64_t kCurrentRenewals = 3;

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

MemberMemory::MemberMemory(Node* node)
    : inquire_([node](const std::string& id, std::function<void(const bus::OperatorReply&)> done) {
        node->bus()->Submit(bus::InquireCommand{id}, std::move(done));
      }) {}

MemoryReport MemberMemory::Of(const bus::TopologyNode& member, int64_t renew_ms, size_t most_asking) {
  const int64_t now = ReadMonoMs();
  const bool reachable = member.myself || member.reachable();
  MemoryReport report;
  {
    const storage::MutexLock lock(&mutex_);
    if (now - swept_ms_ > kDropReportMs) {
      swept_ms_ = now;
      std::erase_if(entries_, [now](const auto& entry) {
        return !entry.second.asking && now - entry.second.ended_ms.value_or(0) > kDropReportMs;
      });
    }
    Entry& entry = entries_[member.id()];
    const int64_t age = entry.ended_ms.has_value() ? now - *entry.ended_ms : INT64_MAX;
    report = entry.report;
    report.current = !reachable || age < kCurrentRenewals * renew_ms;
    if (!reachable || entry.asking || age < renew_ms || asking_ >= most_asking) return report;
    ++asking_;
    entry.asking = true;
  }
  inquire_(member.id(), [this, id = member.id()](const bus::OperatorReply& reply) { OnReply(id, reply); });
  return report;
}

void MemberMemory::OnReply(const std::string& id, const bus::OperatorReply& reply) {
  proto::NodeStatus status;
  const bool answered = reply.kind == bus::OperatorReply::Kind::kStatus && status.ParseFromString(reply.text);
  const storage::MutexLock lock(&mutex_);
  Entry& entry = entries_[id];
  --asking_;
  entry.asking = false;
  entry.ended_ms = ReadMonoMs();
  if (answered) entry.report = MemoryReportOf(status);
}

ReplicaLimits MemberMemory::OfReplicas(const bus::Topology& topology, bus::NodeIndex primary) {
  ReplicaLimits limits;
  for (const bus::TopologyNode& member : topology.nodes) {
    if (member.primary || member.primary_index != primary) continue;
    const MemoryReport report = Of(member, kRenewReportMs);
    limits.current = limits.current && report.current;
    if (member.reachable() && !(report.current && report.memory.has_value())) limits.unknown = &member;
    const uint64_t lower = GroupMemory::LowerLimit(limits.maxmemory, report.memory.value_or(GroupMemory()).maxmemory);
    if (lower != limits.maxmemory) limits.smallest = &member;
    limits.maxmemory = lower;
  }
  return limits;
}

MemoryReport MemberMemory::OfGroup(const bus::Topology& topology, bus::NodeIndex primary) {
  MemoryReport report = Of(topology.nodes[primary], kRenewReportMs);
  const ReplicaLimits replicas = OfReplicas(topology, primary);
  report.current = report.current && replicas.current;
  if (report.memory.has_value()) report.memory->replica_maxmemory = replicas.maxmemory;
  return report;
}

std::vector<MemoryReport> MemberMemory::OfAllGroups(const bus::Topology& topology) {
  // The bus refuses too many open questions, and the doctor needs some of them.
  constexpr size_t kMostAsking = 64;
  // This makes 50 questions per second, which a caller can keep up even with hz 1.
  constexpr int64_t kRenewMsPerMember = 20;
  const int64_t renew_ms = std::max<int64_t>(kRenewReportMs, kRenewMsPerMember * std::ssize(topology.nodes));
  std::vector<MemoryReport> reports(topology.nodes.size());
  for (size_t i = 0; i < reports.size(); ++i) {
    const bus::TopologyNode& member = topology.nodes[i];
    if (member.primary && !member.witness && !member.handshake) reports[i] = Of(member, renew_ms, kMostAsking);
  }
  for (const bus::TopologyNode& member : topology.nodes) {
    if (member.primary || member.primary_index == bus::kNobody) continue;
    const MemoryReport replica = Of(member, renew_ms, kMostAsking);
    MemoryReport& group = reports[member.primary_index];
    group.current = group.current && replica.current;
    if (!group.memory.has_value() || !replica.memory.has_value()) continue;
    group.memory->replica_maxmemory =
        GroupMemory::LowerLimit(group.memory->replica_maxmemory, replica.memory->maxmemory);
  }
  return reports;
}

}  // namespace skein::node
