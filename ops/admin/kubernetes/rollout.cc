// skein-admin kubernetes roll: runs after an upgrade has changed the StatefulSets with their partitions above all pods.
// It lowers them by one pod at a time. Every step follows from the live objects, so it can be stopped and run again.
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
  Rollout(const Release* release, KubernetesApi api, const Arguments& arguments, Output* output)
      : release_(release),
        api_(std::move(api)),
        selector_(arguments.Value("--selector")),
        only_(arguments.Value("--only")),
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
  // Takes one step, and returns whether the rollout is over.
  absl::StatusOr<bool> Advance() {
    RETURN_IF_ERROR(DisownPartitions());
    ASSIGN_OR_RETURN(std::vector<StatefulSetState> sets, api_.Read(names_, selector_));
    for (StatefulSetState& set : sets) set.selected = only_.empty() || set.name == only_;
    const RolloutStep step = PlanRollout(sets);
    const StatefulSetState& set = sets[step.set];
    std::string obstacle = step.reason;
    if (step.kind == RolloutStep::Kind::kRestart || (step.kind == RolloutStep::Kind::kDone && restarted_)) {
      ASSIGN_OR_RETURN(obstacle, FindObstacle(sets, step));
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
    may_own_ = true;
    RETURN_IF_ERROR(api_.SetPartition(set, step.ordinal));
    if (step.kind == RolloutStep::Kind::kRestart) {
      restarted_ = true;
      log_.Say("Restarting " + set.pods[step.ordinal].name + ".");
    }
    DisownPartitions().IgnoreError();  // often races with the controller's update; the next step repeats it
    return false;
  }

  absl::Status DisownPartitions() {
    if (!may_own_) return absl::OkStatus();
    for (const std::string& name : names_) RETURN_IF_ERROR(api_.Disown(name));
    may_own_ = false;
    return absl::OkStatus();
  }

  // Asks the nodes themselves, since readiness lags behind them, and meant less in earlier releases.
  absl::StatusOr<std::string> FindObstacle(const std::vector<StatefulSetState>& sets, const RolloutStep& step) const {
    const bool restarts = step.kind == RolloutStep::Kind::kRestart;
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
    return FindUnhealthy(pods, ReadNodeStatuses(addresses, access), needs_replicas);
  }

  const Release* const release_;
  KubernetesApi api_;
  const std::string selector_;
  const std::string only_;
  std::vector<std::string> names_;
  JobLog log_;
  bool may_own_ = true;  // an earlier run may have been interrupted
  bool restarted_ = false;
};

}  // namespace

absl::Status RunRollout(const Release& release, const Arguments& arguments, Output& output) {
  if (arguments.Value("--selector").empty()) return absl::InvalidArgumentError("roll needs --selector");
  ASSIGN_OR_RETURN(KubernetesApi api, KubernetesApi::InCluster(arguments, std::chrono::seconds(30)));
  return Rollout(&release, std::move(api), arguments, &output).Run();
}

}  // namespace skein::admin
