// Carries out this node's part of the plan (planner.h), one small migration at a time. It reads no clock and has no
// state that must survive a restart. Used only on the thread of loop 0.
#ifndef SKEIN_NODE_BALANCE_BALANCER_H_
#define SKEIN_NODE_BALANCE_BALANCER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/command.h"
#include "bus/api/topology.h"
#include "node/balance/job_sizes.h"
#include "node/balance/planner.h"
#include "node/balance/stall_watch.h"
#include "node/balance/weighted_plan.h"
#include "node/balance/zone_spread.h"
#include "node/migration/slot_migrations.h"

namespace skein::node {

struct BalanceSettings {
  bus::ScaleCommand scale;
  int64_t delay_ms = 0;           // cluster-auto-balance-delay
  uint64_t bytes_per_second = 0;  // cluster-balance-rate
  int64_t node_timeout_ms = 0;
  uint32_t min_replicas = 0;  // min-replicas-to-write, if it is enforced
};

class Balancer {
 public:
  // Jobs are small because a failure discards one job's work, and a new rate applies only from the next job.
  static constexpr uint32_t kSlotsPerJob = 256;

  struct View {
    const bus::Topology& cluster;
    BalanceSettings settings;
    int64_t now_ms;       // monotonic
    bool has_data;        // this replica has been synchronized with its primary
    bool linked = false;  // this replica is connected to its primary
  };

  // Starts and cancels migrations. Returns the commands to submit to the bus.
  std::vector<bus::OperatorCommand> Tick(const View& view, SlotMigrations& migrations);

  // The reply to CLUSTER DRAIN STATUS. `unserved_keys`: this node is a primary that has keys but no slots.
  std::string Status(const bus::Topology& cluster, const BalanceSettings& settings, bool unserved_keys) const;
  // Any thread.
  MigrationWait wait() const { return stalls_.wait(); }

 private:
  struct Job {
    std::string name, target_id;
    int64_t started_ms;
    bool drains;
    bool whole;              // it moves a whole database
    bool withdrawn = false;  // cancelled by the balancer
  };

  bool ShallSpreadZones(const View& view);
  void WatchJoins(const View& view);
  void WatchLeases(const View& view);
  // Whether an operator is migrating slots of this node. That restarts cluster-auto-balance-delay.
  bool OperatorMoves(const View& view, const std::vector<MigrationJob>& jobs);
  void WatchJob(const View& view, const std::vector<MigrationJob>& jobs, SlotMigrations& migrations);
  // Returns whether this node has slots to give.
  bool MoveSlots(const View& view, SlotMigrations& migrations);
  // This node's part of the plan, for the targets that can take slots now.
  std::vector<PlannedMove> OwnMoves(const bus::Topology& cluster, const WeightedPlan& weighted);
  // Returns the whole database to move next. A move that keeps failing is deferred while this node has `other_moves`.
  std::optional<WeightedPlan::DatabaseMove> NextDatabaseMove(const bus::Topology& cluster, const WeightedPlan& weighted,
                                                             bool other_moves) const;
  // Whether the forecast lets a drain begin.
  bool DrainFits(const View& view, const WeightedPlan& weighted, SlotMigrations& migrations);
  void StartJob(const View& view, SlotMigrations& migrations);
  void Failed(int64_t now_ms, std::string why);
  // Whether the pause after the last job is over.
  bool Rested(const View& view) const;
  // What the drain of this node is waiting for; empty if it is complete. The node must be marked for a drain.
  std::string DrainWait(const bus::Topology& cluster, const BalanceSettings& settings) const;
  // Why this node, which has slots to give, does not move them.
  MigrationWait SourceWait(const View& view) const;
  MigrationWait Wait(const View& view, bool gives) const;

  std::optional<bus::ScaleCommand> told_;
  int64_t next_command_ms_ = 0;
  ZoneSpread zones_;
  // The last time that a write lease may have needed this node's vote. It is set only if that was recent.
  std::optional<int64_t> needed_for_lease_ms_;

  std::vector<std::string> joining_;  // ids of groups, sorted
  int64_t disturbed_ms_ = 0;          // when cluster-auto-balance-delay last restarted
  std::string newest_job_;            // this node's latest job, including manual ones

  std::optional<Job> job_;
  int64_t last_started_ms_ = 0, retry_ms_ = 0;
  uint64_t last_bytes_ = 0;
  uint32_t failures_ = 0;  // in a row
  uint32_t turn_ = 0;      // round-robin position among the targets
  std::string last_error_;
  std::string last_target_id_;
  JobSizes sizes_{kSlotsPerJob};
  WeightedPlan::Failures database_failures_;
  bool drain_fits_ = false;
  StallWatch stalls_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_BALANCER_H_
