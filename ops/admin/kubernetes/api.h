// The Kubernetes API, as the service account of this pod and within its namespace.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_API_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_API_H_

#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "ops/admin/base/command.h"
#include "ops/admin/http/client.h"
#include "ops/admin/kubernetes/release.h"
#include "ops/admin/kubernetes/rollout_plan.h"

namespace skein::admin {

struct ServiceState {
  std::string name;
  std::string version;
  std::string pod;  // the pod that the Service selects; empty if none
};

struct ControllerState {
  bool done = false;  // its only pod is up to date and ready
  std::string stall;  // what it waits for, if its Deployment has exceeded the progress deadline
};

// Whether an error of the API is one that an uninstalled release causes. An API server that has just started also
// denies requests for some seconds.
inline bool IsMissingOrDenied(const absl::Status& status) {
  return absl::IsNotFound(status) || absl::IsPermissionDenied(status) || absl::IsUnauthenticated(status);
}

// Errors are Unauthenticated, PermissionDenied, NotFound, FailedPrecondition if repeating the request is pointless, or
// else temporary. After a response with Retry-After, the next request waits that long. Used by one thread.
class KubernetesApi {
 public:
  // FailedPrecondition outside a pod that has a service account token.
  static absl::StatusOr<KubernetesApi> InCluster(const Arguments& arguments, std::chrono::seconds timeout);

  // The pods have only their names until ReadPods fills them in.
  absl::StatusOr<std::vector<StatefulSetState>> ReadSets(const std::vector<StatefulSetSize>& wanted);
  // `selector` matches the pods of all these StatefulSets.
  absl::Status ReadPods(const std::string& selector, std::vector<StatefulSetState>* sets);
  // Needs only the right to read the subresource `scale`.
  absl::StatusOr<int> ReadSize(const std::string& set);
  absl::StatusOr<bool> HasRunningPod(const std::string& selector);
  absl::StatusOr<ControllerState> ReadController(const std::string& deployment);
  // Stores what the controller waits for, or "" if it is done, in the status of its Deployment. With `progress`, the
  // Deployment's progress deadline starts again. Returns whether Kubernetes still counts the controller as available.
  absl::StatusOr<bool> ReportController(const std::string& deployment, const std::string& pending, bool progress);

  // These fail if the StatefulSet has been changed, or the pod replaced, since it was read.
  absl::Status SetSize(const StatefulSetState& set, int pods);
  absl::Status SetOnDelete(const StatefulSetState& set);
  absl::Status DeletePod(const PodState& pod);
  // Also fails while the PodDisruptionBudget allows no disruption.
  absl::Status EvictPod(const PodState& pod);
  // Forbids Argo CD to delete a PersistentVolumeClaim. With label tracking, it regards a claim as its own whenever the
  // StatefulSet is missing.
  absl::Status ProtectClaim(const std::string& name);
  // Ends the ownership of fields that these methods or `kubectl scale` have taken. Otherwise a server-side apply would
  // report a conflict.
  absl::Status Disown(const std::string& set);
  // Removes `replicas` from kubectl's record of the last manifest. Otherwise `kubectl apply` would reset that field to
  // 1 as soon as a manifest omits it.
  absl::Status ForgetAppliedSize(const std::string& set);
  // Adds an event that `kubectl describe` shows.
  absl::Status Warn(const StatefulSetState& set, std::string_view reason, const std::string& message);

  // Adds these keys to a Secret, unless the Secret already has a value for the first key.
  absl::Status CompleteSecret(const std::string& name, const std::vector<std::pair<std::string, std::string>>& keys);

  absl::StatusOr<ServiceState> ReadService(const std::string& name);
  // Replaces the selector. Fails if the Service has changed since it was read.
  absl::Status SelectPod(const ServiceState& service, const std::string& pod);

 private:
  explicit KubernetesApi(const HttpOptions& options) : http_(options) {}
  std::string SetPath(const std::string& name) const;
  std::string ServicePath(const std::string& name) const;
  std::string PodPath(const std::string& name) const;
  std::string DeploymentPath(const std::string& name) const;
  Json DeleteOptions(const PodState& pod) const;
  // The body of a PATCH is a JSON patch if it is an array, and otherwise a strategic merge patch.
  absl::StatusOr<std::string> Request(std::string_view method, const std::string& path, const std::string& body = "");

  HttpClient http_;
  std::string url_;
  std::string account_;  // the folder of the token
  std::chrono::steady_clock::time_point next_request_;
  std::string namespace_;
  // The grace period of a pod that is deleted or evicted. 0 selects the pod's own grace period, which includes the time
  // for a drain.
  int64_t stop_seconds_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_API_H_
