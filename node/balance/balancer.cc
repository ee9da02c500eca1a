#include "node/balance/balancer.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/state/slots.h"
#include "glog/logging.h"
#include "node/balance/drain.h"
#include "node/balance/drain_admission.h"
#include "node/balance/planner.h"
#include "node/migration/messages.h"
#include "storage/base/backoff.h"
#include "storage/base/database_id.h"

namespace skein::node {
namespace {

using bus::GroupStage;
using bus::TopologyNode;

// After a failure: doubled with each further one, up to 16 s.
constexpr storage::Backoff<int64_t> kBalancerBackoffMs{500, 16'000};
// A failover that does not succeed holds writes back for 5 s.
constexpr int64_t kFailoverAgainMs = 15000;
constexpr int64_t kFilledAgainMs = 1000;
// A primary obeys its former voters until they have saved the change and said so, which its record does not show. It
// asks them at least twice a second.
constexpr int64_t kFormerVoterMs = 1500;
// After so many failures to give a target a whole database, the other slots go first.
constexpr uint32_t kDatabaseAttempts = 2;

bool HasItsShare(const bus::Topology& cluster, SlotMigrations& migrations) {
  if (cluster.me().stage != GroupStage::kFilling || cluster.me().slot_count == 0 || AnyDrains(cluster)) return false;
  const std::optional<WeightedPlan> plan = WeightedPlan::Make(cluster, migrations);
  const auto arrives = [](const auto& move) { return move.to == 0; };
  return plan.has_value() && std::ranges::none_of(plan->DatabaseMoves(), arrives) &&
         std::ranges::none_of(plan->SlotMoves(), arrives);
}

bool Takes(const TopologyNode& target, bool drains) {
  if (target.leaving && target.slot_count == 0) return false;
  return drains ? target.stage != GroupStage::kDraining : target.stage == GroupStage::kFilling;
}

template <typename Move>
std::vector<Move> PossibleMoves(const bus::Topology& cluster, std::vector<Move> plan) {
  std::erase_if(plan, [&](const Move& move) {
    const TopologyNode& target = cluster.nodes[move.to];
    return move.from != 0 || target.fail || target.pfail || !Takes(target, cluster.me().stage == GroupStage::kDraining);
  });
  return plan;
}

bool HasOpenSlots(const bus::Topology& cluster) { return !cluster.migrating.empty() || !cluster.importing.empty(); }

template <typename Predicate>
std::string IdsOf(const bus::Topology& cluster, Predicate chosen) {
  std::string ids;
  for (const TopologyNode& node : cluster.nodes) {
    if (chosen(node)) absl::StrAppend(&ids, ids.empty() ? "" : ",", node.id());
  }
  return ids;
}

}  // namespace

std::vector<bus::OperatorCommand> Balancer::Tick(const View& view, SlotMigrations& migrations) {
  const bus::Topology& cluster = view.cluster;
  std::vector<bus::OperatorCommand> commands;
  if (told_ != view.settings.scale) {
    told_ = view.settings.scale;
    commands.emplace_back(view.settings.scale);
  }
  if (cluster.ok && view.now_ms >= next_command_ms_) {
    if (view.has_data && ShallSucceed(cluster)) {
      commands.emplace_back(
          bus::FailoverCommand{.kind = bus::FailoverKind::kAgreed, .agreed_cause = bus::FailoverCause::kDrain});
      next_command_ms_ = view.now_ms + kFailoverAgainMs;
    } else if (HasItsShare(cluster, migrations)) {
      commands.emplace_back(bus::MarkCommand::kFilled);
      next_command_ms_ = view.now_ms + kFilledAgainMs;
    }
  }
  if (ShallSpreadZones(view)) {
    LOG(INFO) << "balancing: taking over from the primary, to spread the primaries over the zones and hosts";
    commands.emplace_back(
        bus::FailoverCommand{.kind = bus::FailoverKind::kAgreed, .agreed_cause = bus::FailoverCause::kSpread});
  }

  WatchLeases(view);
  WatchJoins(view);
  const bool gives = MoveSlots(view, migrations);
  stalls_.Tick({cluster, view.now_ms, view.settings.node_timeout_ms, Wait(view, gives), gives, migrations.Summary()});
  return commands;
}

bool Balancer::MoveSlots(const View& view, SlotMigrations& migrations) {
  const bus::Topology& cluster = view.cluster;
  const bool drains = cluster.me().stage == GroupStage::kDraining;
  if (!drains) drain_fits_ = false;
  const bool gives = cluster.me().slot_count != 0 && (drains || !joining_.empty());
  if (!gives && !job_.has_value()) {
    failures_ = 0;
    retry_ms_ = 0;
    last_error_.clear();
    sizes_.Reset();
    database_failures_.clear();
    return false;
  }
  const std::vector<MigrationJob> jobs = migrations.Jobs();
  const bool busy = OperatorMoves(view, jobs);
  if (job_.has_value()) {
    WatchJob(view, jobs, migrations);  // the next one starts a tick later, by a topology that shows this one
  } else if (!busy && cluster.ok && Rested(view) && (drains || view.now_ms - disturbed_ms_ >= view.settings.delay_ms)) {
    StartJob(view, migrations);
  }
  return true;
}

// The wait outlasts the pause between two restarts of a rolling upgrade.
bool Balancer::ShallSpreadZones(const View& view) {
  const bus::ScaleCommand& scale = view.settings.scale;
  if (!scale.auto_balance || !view.has_data || !view.linked) {
    zones_.Disturb(view.now_ms);
    return false;
  }
  const int64_t settle_ms = std::max(view.settings.delay_ms, 2 * view.settings.node_timeout_ms);
  return zones_.Due(view.cluster, settle_ms, view.now_ms);
}

void Balancer::WatchLeases(const View& view) {
  const bus::Topology& cluster = view.cluster;
  // Between two ticks, a shard may lose its last slot, and an unmarked node may be marked and replaced as a voter.
  const bool gives_slots = OwnPrimary(cluster).stage == GroupStage::kDraining && OwnPrimary(cluster).slot_count != 0;
  if (gives_slots || (IsMarkedForDrain(cluster) ? IsNeededForLease(cluster) : !cluster.electorates.empty())) {
    needed_for_lease_ms_ = view.now_ms;
  } else if (needed_for_lease_ms_.has_value() && view.now_ms - *needed_for_lease_ms_ >= kFormerVoterMs) {
    needed_for_lease_ms_.reset();
  }
}

void Balancer::WatchJoins(const View& view) {
  std::vector<std::string> joining;
  if (view.settings.scale.auto_balance) {
    for (const TopologyNode& node : view.cluster.nodes) {
      if (bus::IsJoining(node.stage) && !node.fail) joining.push_back(node.shard_id());
    }
  }
  std::sort(joining.begin(), joining.end());
  if (!std::includes(joining_.begin(), joining_.end(), joining.begin(), joining.end())) disturbed_ms_ = view.now_ms;
  joining_ = std::move(joining);
}

bool Balancer::OperatorMoves(const View& view, const std::vector<MigrationJob>& jobs) {
  const bool moves =
      HasOpenSlots(view.cluster) || std::any_of(jobs.begin(), jobs.end(), [this](const MigrationJob& job) {
        return !job.ended() && !(job_.has_value() && job_->name == job.name);
      });
  // A short job begins and ends between two ticks.
  const bool moved = !jobs.empty() && std::exchange(newest_job_, jobs.front().name) != jobs.front().name;
  if (moves || moved) disturbed_ms_ = view.now_ms;
  return moves;
}

void Balancer::WatchJob(const View& view, const std::vector<MigrationJob>& jobs, SlotMigrations& migrations) {
  if (!job_.has_value()) return;
  Job& own = *job_;
  const auto job = std::find_if(jobs.begin(), jobs.end(), [&](const MigrationJob& j) { return j.name == own.name; });
  if (job == jobs.end()) return job_.reset();
  if (!job->ended()) {
    const auto& nodes = view.cluster.nodes;
    const bool gives = own.drains ? view.cluster.me().stage == GroupStage::kDraining : view.settings.scale.auto_balance;
    const bool takes = std::any_of(nodes.begin(), nodes.end(), [&](const TopologyNode& node) {
      return node.id() == own.target_id && Takes(node, own.drains);
    });
    if (!own.withdrawn && !(gives && takes)) own.withdrawn = migrations.Cancel(own.name);
    return;
  }
  last_started_ms_ = own.started_ms;
  last_bytes_ = job->bytes;
  if (job->state == MigrationState::kSuccess) {
    failures_ = 0;
    last_error_.clear();
    sizes_.OnSuccess(own.target_id);
  } else if (job->state == MigrationState::kFailed && own.whole) {
    ++database_failures_[own.target_id];
    Failed(view.now_ms, job->message);
  } else if (job->state == MigrationState::kFailed) {
    const bool try_fewer = IsNoRoom(job->message) && sizes_.OnNoRoom(own.target_id, bus::CountSlots(job->slots));
    if (!try_fewer) Failed(view.now_ms, job->message);
  } else if (!own.withdrawn) {
    disturbed_ms_ = view.now_ms;
    Failed(view.now_ms, "the migration was cancelled");
  }
  job_.reset();
}

bool Balancer::Rested(const View& view) const {
  const uint64_t rate = view.settings.bytes_per_second;
  const auto earned_ms = static_cast<int64_t>(rate == 0 ? 0 : last_bytes_ * 1000 / rate);
  return view.now_ms >= std::max(retry_ms_, last_started_ms_ + earned_ms);
}

std::vector<PlannedMove> Balancer::OwnMoves(const bus::Topology& cluster, const WeightedPlan& weighted) {
  std::vector<PlannedMove> plan = PossibleMoves(cluster, weighted.SlotMoves(sizes_.full()));
  if (!plan.empty() || sizes_.full().empty()) return plan;
  sizes_.RetryFullTargets();
  return PossibleMoves(cluster, weighted.SlotMoves());
}

std::optional<WeightedPlan::DatabaseMove> Balancer::NextDatabaseMove(const bus::Topology& cluster,
                                                                     const WeightedPlan& weighted,
                                                                     bool other_moves) const {
  const std::vector<WeightedPlan::DatabaseMove> moves = PossibleMoves(cluster, weighted.DatabaseMoves());
  for (const WeightedPlan::DatabaseMove& move : moves) {
    const auto failed = database_failures_.find(cluster.nodes[move.to].id());
    if (failed == database_failures_.end() || failed->second < kDatabaseAttempts) return move;
  }
  if (moves.empty() || other_moves) return std::nullopt;
  return moves[turn_ % moves.size()];
}

bool Balancer::DrainFits(const View& view, const WeightedPlan& weighted, SlotMigrations& migrations) {
  if (drain_fits_) return true;
  DrainAdmission admission = AdmitDrain(view.cluster, weighted, migrations);
  drain_fits_ = admission.ready && admission.refusal.empty();
  if (!admission.refusal.empty()) {
    last_target_id_ = admission.fullest_id;
    Failed(view.now_ms, std::move(admission.refusal));
  }
  return drain_fits_;
}

void Balancer::StartJob(const View& view, SlotMigrations& migrations) {
  const bus::Topology& cluster = view.cluster;
  const bool drains = cluster.me().stage == GroupStage::kDraining;
  const std::optional<WeightedPlan> weighted = WeightedPlan::Make(cluster, migrations, database_failures_);
  if (!weighted.has_value()) return;
  const std::vector<PlannedMove> plan = OwnMoves(cluster, *weighted);
  const std::optional<WeightedPlan::DatabaseMove> database = NextDatabaseMove(cluster, *weighted, !plan.empty());
  if (plan.empty() && !database.has_value()) {
    failures_ = 0;
    last_error_ = drains ? "no primary can take the slots" : "";
    return;
  }
  if (drains && !DrainFits(view, *weighted, migrations)) return;
  std::vector<bus::SlotRange> slots;
  if (database.has_value()) {
    const uint16_t slot = storage::WholeSlot(database->number);
    last_target_id_ = cluster.nodes[database->to].id();
    slots.push_back({slot, slot});
  } else {
    // One target after the other, so that each gets one range; but one that refuses does not hold up the others.
    const PlannedMove& move = plan[turn_ % plan.size()];
    last_target_id_ = cluster.nodes[move.to].id();
    slots = LastSlots(weighted->OrdinarySlots(0), std::min(move.slots, sizes_.For(last_target_id_)));
  }
  const ExportOrder order{last_target_id_, std::move(slots), view.settings.bytes_per_second, /*automatic=*/true};
  const absl::StatusOr<std::string> name = migrations.Export(order);
  if (!name.ok() && database.has_value()) ++database_failures_[order.target_id];
  if (!name.ok()) return Failed(view.now_ms, std::string(name.status().message()));
  newest_job_ = *name;
  job_ = Job{*name, order.target_id, view.now_ms, drains, database.has_value()};
}

void Balancer::Failed(int64_t now_ms, std::string why) {
  std::replace_if(
      why.begin(), why.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
  LOG_IF(WARNING, why != last_error_) << "balancing: slot migration failed and will be retried: " << why;
  last_error_ = std::move(why);
  retry_ms_ = now_ms + kBalancerBackoffMs.Delay(failures_++);
  ++turn_;
}

std::string Balancer::DrainWait(const bus::Topology& cluster, const BalanceSettings& settings) const {
  const uint32_t replicas =
      std::max(settings.min_replicas, settings.scale.primaries == 0 ? 0 : settings.scale.replicas);
  std::string waits(DrainWaitsFor(cluster, replicas));
  if (waits.empty() && needed_for_lease_ms_.has_value()) waits = kAnotherVoter;
  if (!waits.empty() && !cluster.ok) {
    waits = "the cluster to be up";
  } else if (!waits.empty() && HasOpenSlots(cluster)) {
    waits = "slots that CLUSTER SETSLOT has left open";
  }
  return waits;
}

MigrationWait Balancer::SourceWait(const View& view) const {
  const bus::Topology& cluster = view.cluster;
  const bool drains = cluster.me().stage == GroupStage::kDraining;
  if (failures_ >= MigrationWait::kStallFailures || (failures_ != 0 && !job_.has_value()))
    return MigrationWait::AfterFailures(failures_, cluster, last_target_id_, last_error_);
  if (job_.has_value()) return {};
  if (PossibleMoves(cluster, PlanMoves(cluster)).empty()) {
    // A joining primary that fails is left out of the plan, and one that lacks replicas says so itself.
    if (!drains) return {};
    return {MigrationNeed::kNodes, "a reachable primary to take its slots. Bring one back, or cancel the drain"};
  }
  if (!cluster.ok) return {MigrationNeed::kNodes, "the cluster to be up"};
  if (HasOpenSlots(cluster)) {
    const bus::SlotMove& open = (cluster.migrating.empty() ? cluster.importing : cluster.migrating).front();
    return {MigrationNeed::kRepair, absl::StrCat("the key-by-key migration of slot ", open.slot,
                                                 " to end. If it was interrupted, run redis-cli --cluster fix")};
  }
  if (!drains && view.now_ms - disturbed_ms_ < view.settings.delay_ms)
    return {MigrationNeed::kNone, "cluster-auto-balance-delay to pass"};
  return {};
}

MigrationWait Balancer::Wait(const View& view, bool gives) const {
  if (gives) {
    if (MigrationWait wait = SourceWait(view); !wait.text.empty()) return wait;
  }
  if (!IsMarkedForDrain(view.cluster)) return GrowthWait(view.cluster, view.settings.scale);
  const std::string waits = DrainWait(view.cluster, view.settings);
  if (waits.empty() || waits == kSlotsToMove) return {};
  return {MigrationNeed::kNodes, waits + ", so that its drain can end"};
}

std::string Balancer::Status(const bus::Topology& cluster, const BalanceSettings& settings, bool unserved_keys) const {
  const TopologyNode& primary = OwnPrimary(cluster);
  const bool marked = IsMarkedForDrain(cluster);
  std::string waits = marked ? DrainWait(cluster, settings) : "";
  if (marked && waits.empty() && unserved_keys) waits = "its remaining keys to be removed; see CLUSTER DOCTOR";
  std::string text;
  const auto line = [&text](const char* name, const auto& value) { absl::StrAppend(&text, name, ":", value, "\r\n"); };
  line("state", !marked ? "none" : waits.empty() ? "drained" : "draining");
  line("slots", primary.slot_count);
  line("waiting_for", waits);
  line("last_error", last_error_);
  line("joining_primaries", IdsOf(cluster, [](const TopologyNode& n) { return bus::IsJoining(n.stage) && !n.fail; }));
  line("draining_primaries", IdsOf(cluster, [](const TopologyNode& n) { return n.stage == GroupStage::kDraining; }));
  line("leaving_nodes", IdsOf(cluster, [](const TopologyNode& n) { return n.leaving; }));
  return text;
}

}  // namespace skein::node
