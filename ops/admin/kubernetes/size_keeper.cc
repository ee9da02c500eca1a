#include "ops/admin/kubernetes/size_keeper.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {

bool SizeKeeper::Observation::Update(const std::string& value) {
  if (value == value_) return false;
  value_ = value;
  since_ = std::chrono::steady_clock::now();
  return true;
}

absl::StatusOr<std::string> SizeKeeper::Advance(const std::vector<StatefulSetState>& sets) {
  std::string sizes;
  bool has_surplus = false, too_large = false;
  std::map<std::string, std::string>& ips = live_.pod_ips.emplace();
  for (size_t i = 0; i < sets.size(); ++i) {
    const int size = static_cast<int>(sets[i].pods.size());
    live_.sets[i].pods = options_.sets_sizes ? wanted_[i].pods : std::max(wanted_[i].pods, size);
    too_large |= size > live_.sets[i].pods;
    for (const PodState& pod : sets[i].pods) ips[pod.name] = pod.ip;
    for (const auto& [ordinal, pod] : sets[i].surplus) ips[pod.name] = pod.ip;
    sizes += fmt::format("{} ", sets[i].pods.size());
    has_surplus |= !sets[i].surplus.empty();
  }
  std::erase_if(ips, [](const auto& entry) { return entry.second.empty(); });
  const bool changed = sizes_.Update(sizes);
  fits_ = fits_ && !changed && !has_surplus;
  StopWaitingPods(sets);
  ASSIGN_OR_RETURN(std::string pending, Enlarge(sets, changed));
  if (!pending.empty() || fits_) return pending;
  return too_large ? Shrink(sets) : FitCluster(has_surplus);
}

// Kubernetes learns the lower size only when the pods beyond it have left the cluster, so no grace period limits the
// drain.
absl::StatusOr<std::string> SizeKeeper::Shrink(const std::vector<StatefulSetState>& sets) {
  ASSIGN_OR_RETURN(const std::string pending, resize_.Advance());
  if (!pending.empty()) return pending;
  for (size_t i = 0; i < sets.size(); ++i) {
    if (std::ssize(sets[i].pods) > wanted_[i].pods) RETURN_IF_ERROR(api_->SetSize(sets[i], wanted_[i].pods));
  }
  return std::string("the drained pods are being removed");
}

absl::StatusOr<std::string> SizeKeeper::Enlarge(const std::vector<StatefulSetState>& sets, bool is_news) {
  std::string pending;
  for (size_t i = 0; i < sets.size(); ++i) {
    const int size = static_cast<int>(sets[i].pods.size());
    if (size >= wanted_[i].pods) continue;
    // The first StatefulSet is empty only while an operator keeps the release stopped.
    if (options_.sets_sizes && sets[i].surplus.empty() && !sets.front().pods.empty()) {
      RETURN_IF_ERROR(api_->SetSize(sets[i], wanted_[i].pods));
      pending = sets[i].name + " is growing";
      continue;
    }
    pending = fmt::format(
        "{} was scaled to {}, but the chart's values need {}. {}", sets[i].name, size, Count(wanted_[i].pods, "pod"),
        size == 0 ? "Its pods stop without being drained, and keep their keys only if they have volumes"
                  : "It will be scaled back. To shrink the cluster, lower primaries or replicasPerPrimary");
    // The log has the same text, and the lack of an event must not prevent the repair.
    if (is_news) api_->Warn(sets[i], "ScaledByHand", pending).IgnoreError();
    // The preStop hooks must see the lower size first, or all of their pods would stop together.
    if (size > 0 && sizes_.HasLasted(3 * options_.grace)) RETURN_IF_ERROR(api_->SetSize(sets[i], wanted_[i].pods));
  }
  return pending;
}

// Kubernetes calls no terminating pod ready, so only the nodes know whether another copy of the keys is current.
// Returns the ID of the pod's node if it may stop, and otherwise "".
absl::StatusOr<std::string> SizeKeeper::AskToStop(const std::string& pod) const {
  ASSIGN_OR_RETURN(const Reply id, live_.Ask(pod, {"CLUSTER", "MYID"}));
  Words question = {"CLUSTER", "CAN-STOP", id.text};
  for (const auto& [uid, stopping] : terminating_) {
    if (!stopping.empty() && stopping != id.text) question.push_back(stopping);
  }
  ASSIGN_OR_RETURN(const Reply verdict, live_.Ask(pod, question));
  if (verdict.Field("can-stop").integer == 1) return id.text;
  // Some releases have too few copies or voters for any stop, even while all their nodes are well.
  const auto is_by_design = [this](const Reply& reason) {
    const std::string& code = reason.Field("code").text;
    return code == "no-copy" ? live_.replicas == 0 : code != "not-serving" && code != "indexing";
  };
  const bool is_alone = verdict.Field("nodes").elements.size() == 1 && verdict.Field("down").elements.empty();
  return is_alone && std::ranges::all_of(verdict.Field("reasons").elements, is_by_design) ? id.text : "";
}

// The deletion of a pod cannot be revoked. Those that wait for a drain that will not come must therefore be stopped,
// before all their grace periods end together.
void SizeKeeper::StopWaitingPods(const std::vector<StatefulSetState>& sets) {
  std::vector<const PodState*> waiting;
  std::map<std::string, std::string> terminating;
  const auto note = [&](const PodState& pod, bool waits) {
    if (!pod.terminating) return;
    if (!terminating_.contains(pod.uid)) last_deletion_.Update(pod.uid);
    terminating[pod.uid] = terminating_[pod.uid];
    if (waits) waiting.push_back(&pod);
  };
  for (size_t i = 0; i < sets.size(); ++i) {
    for (const PodState& pod : sets[i].pods) note(pod, /*waits=*/true);
    for (const auto& [ordinal, pod] : sets[i].surplus) note(pod, sets[i].pods.empty() && wanted_[i].pods != 0);
  }
  terminating_ = std::move(terminating);
  // A pod that is only restarting stops by itself, whatever the others do.
  if (!last_deletion_.HasLasted(options_.grace)) return;
  std::vector<std::string> stopped;
  for (auto pod = waiting.rbegin(); pod != waiting.rend(); ++pod) {
    std::string id = AskToStop((*pod)->name).value_or("");
    if (id.empty()) continue;
    terminating_[(*pod)->uid] = std::move(id);
    // A node that stops does not reply. If it has not stopped, the next round repeats the command.
    live_.Ask(stopped.emplace_back((*pod)->name), {"SHUTDOWN"}).IgnoreError();
  }
  if (!stopped.empty()) JobLog(output_).Say(fmt::format("Stopping {}.", fmt::join(stopped, ", ")));
}

absl::StatusOr<std::string> SizeKeeper::FitCluster(bool has_surplus) {
  if (!options_.resize_job.empty()) {
    // The hook runs before the next values are applied, so it knows a newer size than this controller.
    ASSIGN_OR_RETURN(const bool hook_runs, api_->HasRunningPod(options_.resize_job));
    if (hook_runs) return std::string("a Job is resizing the cluster");
  }
  if (!resizing_ && !has_surplus) {
    // A resize without a need would cancel the drains that an operator has begun.
    ASSIGN_OR_RETURN(const bool needed, resize_.IsNeeded());
    fits_ = !needed;
    if (fits_) return std::string();
  }
  resizing_ = true;
  ASSIGN_OR_RETURN(const std::string pending, resize_.Advance());
  resizing_ = !pending.empty();
  if (resizing_) return pending;
  return std::string(has_surplus ? "the removed pods are stopping" : "the nodes have yet to confirm the new size");
}

}  // namespace skein::admin
