#include "node/server/balancing.h"

#include <algorithm>
#include <string>
#include <utility>

#include "fmt/format.h"
#include "node/config/check.h"
#include "node/migration/lost_keys.h"
#include "node/migration/migration_control.h"
#include "node/shards/shard_set.h"
#include "proto/bus.pb.h"

namespace skein::node {
namespace {

BalanceSettings BalanceSettingsOf(const Config& config) {
  return {.scale = {config.cluster_primaries, config.cluster_replicas, config.cluster_auto_balance && Sharded(config),
                    config.cluster_replace_lost_shards},
          .delay_ms = config.cluster_auto_balance_delay,
          .bytes_per_second = config.cluster_balance_rate,
          .node_timeout_ms = config.cluster_node_timeout,
          .min_replicas = MinReplicas(config)};
}

}  // namespace

void Balancing::Tick(bool has_data, bool linked) {
  const bus::TopologyPtr cluster = bus_->topology();
  if (bus_->get() == nullptr || cluster == nullptr) return;
  const Balancer::View view{*cluster, BalanceSettingsOf(*loops_->config()), ReadMonoMs(), has_data, linked};
  for (bus::OperatorCommand& command : balancer_.Tick(view, *migrations_)) {
    // The balancer sees in the topology whether the command took effect, and repeats it if necessary.
    bus_->get()->Submit(std::move(command), [](const bus::OperatorReply&) {});
  }
}

std::string Balancing::DrainStatus() const {
  std::string status = balancer_.Status(*bus_->topology(), BalanceSettingsOf(*loops_->config()),
                                        !startup_->starting() && shards_->has_unserved_keys());
  // The loop of a node that is still needed must not wait for the disk.
  if (!status.starts_with("state:drained")) return status;
  const absl::StatusOr<size_t> files = CountLostKeysFiles(*loops_->config());
  return fmt::format("{}lost_keys_files:{}\r\n", status, files.ok() ? std::to_string(*files) : "unknown");
}

std::string Balancing::MigrationInfo() const {
  const JobSummary jobs = migrations_->Summary();
  MigrationWait wait = balancer_.wait();
  // Client libraries split each line of CLUSTER INFO at every colon.
  std::ranges::replace_if(
      wait.text, [](char c) { return c == ':' || static_cast<unsigned char>(c) < ' '; }, ' ');
  const GroupMemory memory = startup_->starting() ? GroupMemory() : migrations_->guard().Own(*loops_->config());
  return fmt::format(
      "cluster_slot_migration_active_tasks:{}\r\ncluster_slot_migration_failures:{}\r\n"
      "cluster_slot_migration_waiting_for:{}\r\ncluster_slot_migration_needs:{}\r\n"
      "cluster_slot_migration_used_memory:{}\r\ncluster_slot_migration_allow_eviction:{}\r\n",
      jobs.running, jobs.failed, wait.text, MigrationNeedName(wait.stalled ? wait.need : MigrationNeed::kNone),
      memory.used, memory.allows_eviction ? "yes" : "no");
}

void Balancing::AddMigrationStatus(proto::NodeStatus* status) const {
  if (startup_->starting()) return;
  const GroupMemory memory = migrations_->guard().Own(*loops_->config());
  status->set_migration_memory(memory.used);
  status->set_migration_allows_eviction(memory.allows_eviction);
  if (bus_->get() != nullptr) status->set_lost_keys_files(migrations_->PollLostKeysFiles());
  const MigrationWait wait = balancer_.wait();
  if (!wait.stalled) return;
  proto::NodeStatus::MigrationStall* const stall = status->mutable_migration_stall();
  stall->set_text(wait.text);
  stall->set_peer_id(wait.peer_id);
  stall->set_needs_memory(wait.need == MigrationNeed::kMemory);
}

}  // namespace skein::node
