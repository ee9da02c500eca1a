// skein-admin kubernetes roll: runs after an upgrade has changed the StatefulSets with their partitions above all pods.
// It lowers them by one pod at a time, or deletes batches of pods. Every step follows from the live objects, so it can
// be stopped and run again.
#include <algorithm>
#include <map>
#include <set>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/kubernetes/actions.h"
#include "ops/admin/kubernetes/api.h"

namespace skein::admin {
namespace {

// A new Role takes a moment to apply. After that, a denial means that the release has been uninstalled.
constexpr int kMaxDenials = 30;

class Rollout {
 public:
  Rollout(const Release* release, KubernetesApi api, const Arguments& arguments, int64_t batch_size, Output* output)
      : release_(release),
        api_(std::move(api)),
        selector_(arguments.Value("--selector")),
        only_(arguments.Value("--only")),
        batch_size_(batch_size),
        log_(output) {
    for (const StatefulSetSize& set : release->sets) names_.push_back(set.name);
  }

  absl::Status Run() {
    for (int denials = 0;;) {
      const absl::StatusOr<bool> done = Advance();
      if (done.ok() && *done) return absl::OkStatus();
      denials = absl::IsPermissionDenied(done.status()) || absl::IsNotFound(done.status()) ? denials + 1 : 0;
      if (denials == kMaxDenials || absl::IsFailedPrecondition(done.status())) return done.status();
      if (!done.ok()) log_.Say("Retrying: " + Message(done.status()));
      RETURN_IF_ERROR(Sleep(std::chrono::seconds(1)));
    }
  }

 private:
  using Pods = std::vector<const PodState*>;

  // Takes one step, and returns whether the rollout is over.
  absl::StatusOr<bool> Advance() {
    RETURN_IF_ERROR(DisownPartitions());
    ASSIGN_OR_RETURN(std::vector<StatefulSetState> sets, api_.Read(names_, selector_));
    for (StatefulSetState& set : sets) set.selected = only_.empty() || set.name == only_;
    const RolloutStep step = PlanRollout(sets, batch_size_ != 1);
    const StatefulSetState& set = sets[step.set];
    std::string obstacle = step.reason;
    std::map<std::string, std::string> node_ids;
    if (step.kind == RolloutStep::Kind::kRestart || step.kind == RolloutStep::Kind::kRestartBatch ||
        (step.kind == RolloutStep::Kind::kDone && restarted_)) {
      ASSIGN_OR_RETURN(obstacle, FindObstacle(sets, step, &node_ids));
    }
    if (!obstacle.empty()) {
      log_.Say("Waiting: " + obstacle);
      return false;
    }
    if (step.kind == RolloutStep::Kind::kDone) {
      log_.Say(only_.empty() ? "All pods are up to date." : "The pods of " + only_ + " are up to date.");
      return true;
    }
    if (step.kind == RolloutStep::Kind::kDeletePod) {
      log_.Say("Replacing " + set.pods[step.ordinal].name + ", which is down.");
      RETURN_IF_ERROR(api_.DeletePod(set.pods[step.ordinal]));
      return false;
    }
    if (step.kind == RolloutStep::Kind::kRestartBatch) {
      ASSIGN_OR_RETURN(const Pods batch, ChooseBatch(sets, set.pods[step.ordinal], node_ids));
      RETURN_IF_ERROR(Restart(batch));
      return false;
    }
    may_own_ = true;
    RETURN_IF_ERROR(step.kind == RolloutStep::Kind::kSetOnDelete ? SetOnDelete(set)
                                                                 : api_.SetPartition(set, step.ordinal));
    if (step.kind == RolloutStep::Kind::kRestart) {
      restarted_ = true;
      log_.Say("Restarting " + set.pods[step.ordinal].name + ".");
    }
    DisownPartitions().IgnoreError();  // often races with the controller's update; the next step repeats it
    return false;
  }

  absl::Status SetOnDelete(const StatefulSetState& set) {
    // If Helm has reset the strategy, another revision is being applied, whose Job may only know partitions.
    if (switched_.contains(set.name)) {
      log_.Say(set.name + " has been changed again. Continuing with one pod at a time.");
      batch_size_ = 1;
      return absl::OkStatus();
    }
    RETURN_IF_ERROR(api_.SetOnDelete(set));
    switched_.insert(set.name);
    return absl::OkStatus();
  }

  // `next` goes alone if the nodes name no batch, as with an earlier release or without replicas.
  absl::StatusOr<Pods> ChooseBatch(const std::vector<StatefulSetState>& sets, const PodState& next,
                                   const std::map<std::string, std::string>& node_ids) const {
    if (!next.ready) return Pods{&next};
    const PodState* updated = nullptr;
    std::vector<std::string> pending;
    std::map<std::string, const PodState*> pods;  // by node ID
    for (const StatefulSetState& set : sets) {
      for (const PodState& pod : set.pods) {
        if (!pod.outdated) updated = &pod;
        if (pod.outdated && set.selected) pods[pending.emplace_back(node_ids.at(pod.name))] = &pod;
      }
    }
    // One pod must show that the new revision works. In an upgrade, it is also the first that can plan a batch.
    const Address planner{updated == nullptr ? next.ip : updated->ip, kPodClientPort};
    ASSIGN_OR_RETURN(const Access access, release_->MakeAccess());
    ASSIGN_OR_RETURN(const std::unique_ptr<Connection> connection, Connection::Open(planner, access));
    ASSIGN_OR_RETURN(const std::vector<std::string> ids,
                     AskForBatch(*connection, pending, updated == nullptr ? 1 : batch_size_));
    if (ids.empty()) return Pods{&next};
    Pods batch(ids.size());
    std::ranges::transform(ids, batch.begin(), [&](const std::string& id) { return pods.at(id); });
    return batch;
  }

  absl::Status Restart(const Pods& batch) {
    std::vector<std::string> names(batch.size());
    std::ranges::transform(batch, names.begin(), &PodState::name);
    log_.Say(fmt::format("Restarting {}.", fmt::join(names, ", ")));
    restarted_ = true;
    for (const PodState* pod : batch) RETURN_IF_ERROR(api_.DeletePod(*pod));
    return absl::OkStatus();
  }

  absl::Status DisownPartitions() {
    if (!may_own_) return absl::OkStatus();
    for (const std::string& name : names_) RETURN_IF_ERROR(api_.Disown(name));
    may_own_ = false;
    return absl::OkStatus();
  }

  // Asks the nodes themselves, since readiness lags behind them, and meant less in earlier releases. Stores the node
  // ID of each ready pod under the pod's name.
  absl::StatusOr<std::string> FindObstacle(const std::vector<StatefulSetState>& sets, const RolloutStep& step,
                                           std::map<std::string, std::string>* node_ids) const {
    const bool restarts = step.kind != RolloutStep::Kind::kDone;
    if (const std::string pod = FindUnreadyPod(sets); !restarts && !pod.empty()) return pod + " is not ready";
    std::vector<std::string> pods;
    std::vector<Address> addresses;
    for (const StatefulSetState& set : sets) {
      for (const PodState& pod : set.pods) {
        if (!pod.ready) continue;
        pods.push_back(pod.name);
        addresses.push_back({pod.ip, kPodClientPort});
      }
    }
    // An unready pod may go if the others serve all slots without it.
    const bool needs_replicas = release_->replicas > 0 && restarts && sets[step.set].pods[step.ordinal].ready;
    ASSIGN_OR_RETURN(const Access access, release_->MakeAccess());
    const std::vector<NodeStatus> nodes = ReadNodeHealth(addresses, access);
    for (size_t i = 0; i < pods.size(); ++i) (*node_ids)[pods[i]] = nodes[i].id;
    return FindUnhealthy(pods, nodes, needs_replicas);
  }

  const Release* const release_;
  KubernetesApi api_;
  const std::string selector_;
  const std::string only_;
  int64_t batch_size_;
  std::vector<std::string> names_;
  std::set<std::string> switched_;  // the StatefulSets that this run has set to OnDelete
  JobLog log_;
  bool may_own_ = true;  // an earlier run may have been interrupted
  bool restarted_ = false;
};

}  // namespace

absl::Status RunRollout(const Release& release, const Arguments& arguments, Output& output) {
  if (arguments.Value("--selector").empty()) return absl::InvalidArgumentError("roll needs --selector");
  ASSIGN_OR_RETURN(const int64_t batch_size, arguments.Integer("--batch-size", 1, 0, kMaxBatchSize));
  ASSIGN_OR_RETURN(KubernetesApi api, KubernetesApi::InCluster(arguments, std::chrono::seconds(30)));
  return Rollout(&release, std::move(api), arguments, batch_size, &output).Run();
}

}  // namespace skein::admin
