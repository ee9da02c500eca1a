#include "node/http/metrics_cluster.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "node/util/migration_needs.h"

namespace skein::node {
namespace {

struct ClusterMetric {
  std::string_view field, name;
  MetricKind kind;
  std::string_view help;
  std::array<MetricFamilies::Label, 2> labels = {};  // those with an empty name are unused
};
constexpr std::string_view kJobs = "skein_bus_jobs_total",
                           kJobsHelp = "Bus I/O operations, on the bus thread or on workers.";
constexpr std::string_view kLinks = "skein_bus_links", kLinksHelp = "Open links of the bus.";
constexpr ClusterMetric kClusterRows[] = {
    {"cluster_state", "redis_cluster_state", MetricKind::kGauge, "Whether the cluster state is ok."},
    {"cluster_slots_assigned", "redis_cluster_slots_assigned", MetricKind::kGauge, "Slots that have an owner."},
    {"cluster_slots_ok", "redis_cluster_slots_ok", MetricKind::kGauge, "Slots whose owner is healthy."},
    {"cluster_slots_pfail", "redis_cluster_slots_pfail", MetricKind::kGauge,
     "Slots whose owner is unreachable from this node."},
    {"cluster_slots_fail", "redis_cluster_slots_fail", MetricKind::kGauge, "Slots whose owner has failed."},
    {"cluster_known_nodes", "redis_cluster_known_nodes", MetricKind::kGauge, "Nodes of the cluster."},
    {"cluster_size", "redis_cluster_size", MetricKind::kGauge, "Primaries with slots."},
    {"cluster_my_slots", "skein_cluster_my_slots", MetricKind::kGauge, "Slots that this node owns."},
    {"cluster_lost_shards", "skein_cluster_lost_shards", MetricKind::kGauge,
     "Shards whose nodes have all been replaced by new ones, and whose slots are not served."},
    {"cluster_lost_shards_replaced", "skein_cluster_lost_shards_replaced_total", MetricKind::kCounter,
     "Lost shards whose slots a spare node has taken over, without the keys."},
    {"cluster_slot_migration_active_tasks", "skein_slot_migrations_active", MetricKind::kGauge,
     "Atomic migrations from or to this node that have not ended."},
    {"cluster_slot_migration_failures", "skein_slot_migration_failures_total", MetricKind::kCounter,
     "Atomic migrations from this node that have failed."},
    {"cluster_current_epoch", "redis_cluster_current_epoch", MetricKind::kGauge,
     "The highest epoch that this node knows."},
    {"cluster_my_epoch", "redis_cluster_my_epoch", MetricKind::kGauge, "The epoch of this node, or of its primary."},
    {"cluster_stats_messages_sent", "redis_cluster_messages_sent_total", MetricKind::kCounter,
     "Messages sent on the bus."},
    {"cluster_stats_messages_received", "redis_cluster_messages_received_total", MetricKind::kCounter,
     "Messages received on the bus."},
    {"cluster_elections_started", "skein_elections_started_total", MetricKind::kCounter,
     "Elections in which this node was a candidate."},
    {"cluster_elections_won", "skein_elections_won_total", MetricKind::kCounter, "Elections that this node won."},
    {"cluster_votes_given", "skein_votes_given_total", MetricKind::kCounter, "Votes that this node granted."},
    {"cluster_bus_links_inbound", kLinks, MetricKind::kGauge, kLinksHelp, {{{"direction", "inbound"}}}},
    {"cluster_bus_links_outbound", kLinks, MetricKind::kGauge, kLinksHelp, {{{"direction", "outbound"}}}},
    {"cluster_bus_links_closing", "skein_bus_links_closing", MetricKind::kGauge,
     "Bus links whose closing is waiting for a worker."},
    {"cluster_bus_links_refused_by_limit", "skein_bus_links_refused_by_limit_total", MetricKind::kCounter,
     "Bus connections refused at the connection limit."},
    {"total_cluster_links_buffer_limit_exceeded", "skein_bus_links_over_buffer_limit_total", MetricKind::kCounter,
     "Links closed at cluster-link-sendbuf-limit."},
    {"cluster_bus_bytes_sent", "skein_bus_sent_bytes_total", MetricKind::kCounter, "Bytes sent on the bus."},
    {"cluster_bus_bytes_received", "skein_bus_received_bytes_total", MetricKind::kCounter,
     "Bytes received on the bus."},
    {"cluster_bus_io_threads", "skein_bus_io_threads", MetricKind::kGauge, "Bus I/O threads."},
    {"cluster_bus_handshakes_waiting", "skein_bus_handshakes_waiting", MetricKind::kGauge,
     "TLS handshakes of the bus that wait for their turn."},
    {"cluster_bus_handshakes_abandoned", "skein_bus_handshakes_abandoned_total", MetricKind::kCounter,
     "TLS handshakes of the bus that timed out, or whose peer left while they waited."},
    {"cluster_bus_reads_inline", kJobs, MetricKind::kCounter, kJobsHelp, {{{"kind", "reads"}, {"by", "bus"}}}},
    {"cluster_bus_reads_offloaded", kJobs, MetricKind::kCounter, kJobsHelp, {{{"kind", "reads"}, {"by", "worker"}}}},
    {"cluster_bus_writes_inline", kJobs, MetricKind::kCounter, kJobsHelp, {{{"kind", "writes"}, {"by", "bus"}}}},
    {"cluster_bus_writes_offloaded", kJobs, MetricKind::kCounter, kJobsHelp, {{{"kind", "writes"}, {"by", "worker"}}}},
    {"cluster_bus_accepts_inline", kJobs, MetricKind::kCounter, kJobsHelp, {{{"kind", "accepts"}, {"by", "bus"}}}},
    {"cluster_bus_accepts_offloaded",
     kJobs,
     MetricKind::kCounter,
     kJobsHelp,
     {{{"kind", "accepts"}, {"by", "worker"}}}},
    {"cluster_bus_publishes_dropped", "skein_bus_publishes_dropped_total", MetricKind::kCounter,
     "Pub/Sub messages dropped before reaching another node."},
    {"cluster_bus_publishes_refused", "skein_bus_publishes_refused_total", MetricKind::kCounter,
     "Pub/Sub messages from other nodes that were dropped."},
};

constexpr ClusterMetric kQuorumRows[] = {
    {"cluster_quorum_configuration", "skein_quorum_configuration", MetricKind::kGauge,
     "Number of the configuration of this node's shard."},
    {"cluster_quorum_in_sync", "skein_quorum_in_sync_copies", MetricKind::kGauge,
     "In-sync copies of the shard, including the primary."},
    {"cluster_quorum_voters", "skein_quorum_voters", MetricKind::kGauge, "Voters of the shard."},
    {"cluster_quorum_voters_reachable", "skein_quorum_voters_reachable", MetricKind::kGauge,
     "Voters of the shard that this node reaches."},
    {"cluster_quorum_voters_abstaining", "skein_quorum_voters_abstaining", MetricKind::kGauge,
     "Voters of the shard that were restored and have not been admitted again."},
    {"cluster_quorum_takeovers", "skein_quorum_takeovers", MetricKind::kGauge,
     "Takeovers in the shard, each of which may have lost acknowledged writes."},
};

void AddQuorumMetrics(const InfoFields& cluster, MetricFamilies* out) {
  const std::string_view current = cluster["cluster_quorum_state"];
  if (current.empty()) return;
  for (const std::string_view state : {"off", "starting", "on", "stopping"}) {
    out->Add("skein_quorum_state", MetricKind::kGauge, "1 for the current state of write-commit quorum.",
             state == current ? 1 : 0, {{"state", state}});
  }
  // Without voters, the shard is not governed.
  if (InfoPairs::ToNumber(cluster["cluster_quorum_voters"]).value_or(0) == 0) return;
  for (const ClusterMetric& row : kQuorumRows) {
    out->Add(row.name, row.kind, row.help, InfoPairs::ToNumber(cluster[row.field]).value_or(0));
  }
  const std::string_view slow = cluster["cluster_quorum_slow_nodes"];
  out->Add("skein_quorum_slow_replicas", MetricKind::kGauge,
           "Replicas that have recently delayed this primary's replies.",
           slow.empty() ? 0 : static_cast<double>(std::ranges::count(slow, ',') + 1));
  out->Add("skein_quorum_stopped", MetricKind::kGauge, "Whether write-commit quorum keeps this primary from serving.",
           cluster["cluster_quorum_stopped"].empty() ? 0 : 1);
}

void AddMigrationStallMetrics(const InfoFields& cluster, MetricFamilies* out) {
  const std::string_view current = cluster["cluster_slot_migration_needs"];
  if (current.empty()) return;
  for (const std::string_view need : kMigrationNeeds) {
    if (need == MigrationNeedName(MigrationNeed::kNone)) continue;
    out->Add("skein_slot_migration_stalled", MetricKind::kGauge,
             "1 for what stalled balancing or slot migration needs.", need == current ? 1 : 0, {{"needs", need}});
  }
}

}  // namespace

void AddClusterMetrics(const InfoFields& cluster, MetricFamilies* out) {
  AddQuorumMetrics(cluster, out);
  AddMigrationStallMetrics(cluster, out);
  for (const ClusterMetric& row : kClusterRows) {
    const std::optional<double> value = InfoPairs::ToNumber(cluster[row.field]);
    if (!value.has_value()) continue;
    MetricFamilies::Labels labels;
    for (const MetricFamilies::Label& label : row.labels) {
      if (!label.first.empty()) labels.push_back(label);
    }
    out->Add(row.name, row.kind, row.help, *value, labels);
  }
  for (const std::string_view reason : InfoPairs::Split(cluster["cluster_bus_closes"], ',')) {
    const size_t equals = reason.find('=');
    if (equals == std::string_view::npos) continue;
    out->Add("skein_bus_closes_total", MetricKind::kCounter, "Links of the bus closed, by reason.",
             InfoPairs::ToNumber(reason.substr(equals + 1)).value_or(0), {{"reason", reason.substr(0, equals)}});
  }
  // Of each type of message; named as redis_exporter names them.
  for (const auto& [field, text] : cluster.all()) {
    const std::optional<double> value = InfoPairs::ToNumber(text);
    if (!value.has_value() || !field.starts_with("cluster_stats_messages_")) continue;
    if (field == "cluster_stats_messages_sent" || field == "cluster_stats_messages_received") continue;
    out->Add(std::string("redis_").append(field), MetricKind::kGauge, "Messages of one type on the bus.", *value);
  }
}

}  // namespace skein::node
