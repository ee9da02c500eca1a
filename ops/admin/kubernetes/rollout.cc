#include "ops/admin/kubernetes/rollout.h"

#include <algorithm>
#include <span>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/kubernetes/actions.h"

namespace skein::admin {
namespace {

// A new Role takes a moment to apply. After that, a denial means that the release has been uninstalled.
constexpr int kMaxDenials = 30;

}  // namespace

absl::StatusOr<std::string> Rollout::Take(const RolloutStep& step, const std::vector<StatefulSetState>& sets) {
  using enum RolloutStep::Kind;
  for (const StatefulSetState& set : sets) {
    if (set.has_stray_owner) RETURN_IF_ERROR(api_->Disown(set.name));
  }
  std::map<std::string, std::string> node_ids;
  if (step.kind == kRestartBatch || (step.kind == kDone && restarted_)) {
    ASSIGN_OR_RETURN(std::string obstacle, FindObstacle(sets, step, &node_ids));
    if (!obstacle.empty()) return obstacle;
    restarted_ = step.kind != kDone;
  }
  if (step.kind == kWait || step.kind == kDone) return step.reason;
  const StatefulSetState& set = sets[step.set];
  if (step.kind == kDeletePod) {
    log_->Say("Replacing " + set.pods[step.ordinal].name + ", which is down.");
    RETURN_IF_ERROR(api_->DeletePod(set.pods[step.ordinal]));
  } else if (step.kind == kRestartBatch) {
    ASSIGN_OR_RETURN(const Pods batch, ChooseBatch(sets, set.pods[step.ordinal], node_ids));
    RETURN_IF_ERROR(Restart(batch));
  } else {
    RETURN_IF_ERROR(api_->SetOnDelete(set));
    api_->Disown(set.name).IgnoreError();  // This often races with an update of the status. The next step repeats it.
  }
  return set.name + " is being updated";
}

// `next` goes alone if the nodes name no batch, as without replicas.
absl::StatusOr<Rollout::Pods> Rollout::ChooseBatch(const std::vector<StatefulSetState>& sets, const PodState& next,
                                                   const std::map<std::string, std::string>& node_ids) const {
  if (!next.ready || batch_size_ == 1) return Pods{&next};
  const PodState* updated = nullptr;
  std::vector<std::string> pending;
  std::map<std::string, const PodState*> pods;  // by node ID
  for (const StatefulSetState& set : sets) {
    for (const PodState& pod : set.pods) {
      if (!pod.outdated) updated = &pod;
      if (pod.outdated && set.selected) pods[pending.emplace_back(node_ids.at(pod.name))] = &pod;
    }
  }
  // One pod must show that the new revision works.
  const Address planner{updated == nullptr ? next.ip : updated->ip, release_->port};
  ASSIGN_OR_RETURN(const Access access, release_->MakeAccess());
  ASSIGN_OR_RETURN(const std::unique_ptr<Connection> connection, Connection::Open(planner, access));
  ASSIGN_OR_RETURN(const std::vector<std::string> ids,
                   AskForBatch(*connection, pending, updated == nullptr ? 1 : batch_size_));
  if (ids.empty()) return Pods{&next};
  Pods batch(ids.size());
  std::ranges::transform(ids, batch.begin(), [&](const std::string& id) { return pods.at(id); });
  return batch;
}

absl::Status Rollout::Restart(const Pods& batch) {
  std::vector<std::string> names(batch.size());
  std::ranges::transform(batch, names.begin(), &PodState::name);
  // The eviction takes the only disruption that the budget allows, so no other eviction can stop another copy, and the
  // rest of the batch must be deleted. The budget of a single pod would never let it go while it is not ready.
  RETURN_IF_ERROR(release_->Pods().size() == 1 ? api_->DeletePod(*batch.front()) : api_->EvictPod(*batch.front()));
  log_->Say(fmt::format("Restarting {}.", fmt::join(names, ", ")));
  for (const PodState* pod : std::span(batch).subspan(1)) RETURN_IF_ERROR(api_->DeletePod(*pod));
  return absl::OkStatus();
}

// Asks the nodes themselves, since readiness lags behind them. Stores the node
// ID of each ready pod under the pod's name.
absl::StatusOr<std::string> Rollout::FindObstacle(const std::vector<StatefulSetState>& sets, const RolloutStep& step,
                                                  std::map<std::string, std::string>* node_ids) const {
  const bool restarts = step.kind != RolloutStep::Kind::kDone;
  if (std::string unready = FindUnreadyPod(sets); !restarts && !unready.empty()) return unready;
  std::vector<std::string> pods;
  std::vector<Address> addresses;
  for (const StatefulSetState& set : sets) {
    for (const PodState& pod : set.pods) {
      if (!pod.ready) continue;
      pods.push_back(pod.name);
      addresses.push_back({pod.ip, release_->port});
    }
  }
  // An unready pod may go if the others serve all slots without it.
  const bool needs_replicas = release_->replicas > 0 && restarts && sets[step.set].pods[step.ordinal].ready;
  ASSIGN_OR_RETURN(const Access access, release_->MakeAccess());
  const std::vector<NodeStatus> nodes = ReadNodeHealth(addresses, access);
  for (size_t i = 0; i < pods.size(); ++i) (*node_ids)[pods[i]] = nodes[i].id;
  return FindUnhealthy(pods, nodes, needs_replicas);
}

absl::Status AwaitController(const Release& /*release*/, const Arguments& arguments, Output& output) {
  const std::string name = arguments.Value("--name");
  if (name.empty()) return absl::InvalidArgumentError("await needs --name");
  ASSIGN_OR_RETURN(KubernetesApi api, KubernetesApi::InCluster(arguments, std::chrono::seconds(30)));
  JobLog log(&output);
  for (int denials = 0;;) {
    const absl::StatusOr<ControllerState> state = api.ReadController(name);
    if (state.ok() && state->done) break;
    if (state.ok() && !state->stall.empty()) {
      return absl::FailedPreconditionError("the rollout has made no progress for rollout.stallSeconds: " +
                                           state->stall);
    }
    denials = IsMissingOrDenied(state.status()) ? denials + 1 : 0;
    if (denials == kMaxDenials || absl::IsFailedPrecondition(state.status())) return state.status();
    log.Say(state.ok() ? "Waiting: the controller has not finished; see kubectl logs deployment/" + name
                       : "Retrying: " + Message(state.status()));
    RETURN_IF_ERROR(Sleep(std::chrono::seconds(1)));
  }
  log.Say("The rollout is complete.");
  return absl::OkStatus();
}

}  // namespace skein::admin
