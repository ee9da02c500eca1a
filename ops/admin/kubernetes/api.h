// The Kubernetes API, as the service account of this pod and within its namespace.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_API_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_API_H_

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "ops/admin/base/command.h"
#include "ops/admin/http/client.h"
#include "ops/admin/kubernetes/rollout_plan.h"

namespace skein::admin {

struct ServiceState {
  std::string name;
  std::string version;
  std::string pod;  // that it selects; empty if none
};

// Errors are PermissionDenied, NotFound, FailedPrecondition if repeating the request is pointless, or else temporary.
// After a response with Retry-After, the next request waits that long. Used by one thread.
class KubernetesApi {
 public:
  // FailedPrecondition outside a pod that has a service account token.
  static absl::StatusOr<KubernetesApi> InCluster(const Arguments& arguments, std::chrono::seconds timeout);

  // `selector` matches the pods of all these StatefulSets.
  absl::StatusOr<std::vector<StatefulSetState>> Read(const std::vector<std::string>& names,
                                                     const std::string& selector);
  // These fail if the StatefulSet has been changed, or the pod replaced, since it was read.
  absl::Status SetPartition(const StatefulSetState& set, int partition);
  // Switches to the update strategy OnDelete. SetPartition switches back.
  absl::Status SetOnDelete(const StatefulSetState& set);
  absl::Status DeletePod(const PodState& pod);
  // Gives up the ownership of the update strategy that these have taken. Otherwise Helm's server-side apply would
  // report a conflict.
  absl::Status Disown(const std::string& set);

  absl::StatusOr<ServiceState> ReadService(const std::string& name);
  // Replaces the selector. Fails if the Service has changed since it was read.
  absl::Status SelectPod(const ServiceState& service, const std::string& pod);

 private:
  explicit KubernetesApi(const HttpOptions& options) : http_(options) {}
  std::string SetPath(const std::string& name) const;
  std::string ServicePath(const std::string& name) const;
  absl::StatusOr<std::string> Request(std::string_view method, const std::string& path, const std::string& body = "");

  HttpClient http_;
  std::string url_;
  std::string account_;  // the folder of the token
  std::chrono::steady_clock::time_point next_request_;
  std::string namespace_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_API_H_
