// skein-admin kubernetes pre-stop: the preStop hook of a node. Kubernetes deletes the pods beyond a StatefulSet's size
// at once, but signals a node only after this hook has ended. That gives the controller the time to drain it.
#include <cstdlib>

#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/kubernetes/actions.h"
#include "ops/admin/kubernetes/api.h"

namespace skein::admin {
namespace {

constexpr std::chrono::seconds kPreStopRequestTimeout(5);
// Without this limit, every stop of a pod that cannot reach the API would take the whole grace period.
constexpr std::chrono::seconds kPreStopPatience(30);

// No size of the release leaves the first StatefulSet empty, so that means that an operator is stopping the pods.
absl::StatusOr<bool> IsPodRemoved(KubernetesApi& api, const std::string& pod, const std::string& first_set) {
  const size_t dash = pod.rfind('-');
  ASSIGN_OR_RETURN(const int size, api.ReadSize(pod.substr(0, dash)));
  if (size > 0) return ops::ParseNumber(pod.substr(dash + 1)).value_or(0) >= static_cast<uint64_t>(size);
  ASSIGN_OR_RETURN(const int first_size, api.ReadSize(first_set));
  return first_size > 0;
}

// True for a node that has been reset, or has never joined.
absl::StatusOr<bool> IsOutsideCluster(const Release& release, const std::string& ip) {
  ASSIGN_OR_RETURN(const Access access, release.MakeAccess(/*verify=*/false));  // The address is this pod's own.
  ASSIGN_OR_RETURN(const std::unique_ptr<Connection> connection, Connection::Open({ip, release.port}, access));
  ASSIGN_OR_RETURN(const Reply info, connection->Call({"CLUSTER", "INFO"}));
  return InfoField(info.text, "cluster_slots_assigned") == "0";
}

}  // namespace

absl::Status RunPreStopHook(const Release& release, const Arguments& arguments, Output& output) {
  const char* const pod = std::getenv("POD_NAME");
  const char* const ip = std::getenv("POD_IP");
  const std::string first_set = arguments.Value("--first-set");
  if (pod == nullptr || ip == nullptr || first_set.empty()) {
    return absl::InvalidArgumentError("pre-stop needs --first-set and the variables POD_NAME and POD_IP");
  }
  ASSIGN_OR_RETURN(const int64_t grace, arguments.Integer("--grace", 10, 0, 3600));
  ASSIGN_OR_RETURN(KubernetesApi api, KubernetesApi::InCluster(arguments, kPreStopRequestTimeout));
  const auto deadline = std::chrono::steady_clock::now() + kPreStopPatience;
  absl::StatusOr<bool> removed = IsPodRemoved(api, pod, first_set);
  while (!removed.ok() && !IsMissingOrDenied(removed.status()) && std::chrono::steady_clock::now() < deadline) {
    RETURN_IF_ERROR(Sleep(std::chrono::seconds(1)));
    removed = IsPodRemoved(api, pod, first_set);
  }
  RETURN_IF_ERROR(Sleep(std::chrono::seconds(grace)));
  if (IsMissingOrDenied(removed.status())) return absl::OkStatus();  // The release is being uninstalled.
  if (!removed.value_or(false)) return removed.status();

  // If the size is raised again, the waiting pods must not all stop together. The controller shuts them down in turn.
  output.Say("This pod is being removed, and waits until it has been drained.");
  while (!IsOutsideCluster(release, ip).value_or(false)) {
    const absl::StatusOr<int> size = api.ReadSize(first_set);
    // Unauthenticated does not show that the release is gone, because the token of a terminating pod can expire.
    if (size.ok() ? *size == 0 : absl::IsNotFound(size.status()) || absl::IsPermissionDenied(size.status())) break;
    RETURN_IF_ERROR(Sleep(std::chrono::seconds(2)));
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
