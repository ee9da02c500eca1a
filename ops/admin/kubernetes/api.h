// The Kubernetes API, as the service account of this pod and within its namespace.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_API_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_API_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "ops/admin/base/access.h"
#include "ops/admin/kubernetes/rollout_plan.h"

namespace skein::admin {

// Errors are PermissionDenied, NotFound, or those of a request that may succeed when it is repeated.
class KubernetesApi {
 public:
  // FailedPrecondition outside a pod that has a service account token.
  static absl::StatusOr<KubernetesApi> InCluster();

  // `selector` matches the pods of all these StatefulSets.
  absl::StatusOr<std::vector<StatefulSetState>> Read(const std::vector<std::string>& names,
                                                     const std::string& selector) const;
  // These fail if the StatefulSet has been changed, or the pod replaced, since it was read.
  absl::Status SetPartition(const StatefulSetState& set, int partition) const;
  absl::Status DeletePod(const PodState& pod) const;
  // Gives up the ownership of the partition that SetPartition has taken. Otherwise Helm's server-side apply would
  // report a conflict.
  absl::Status Disown(const std::string& set) const;

 private:
  KubernetesApi() = default;
  std::string SetPath(const std::string& name) const;
  absl::StatusOr<std::string> Request(std::string_view method, const std::string& path,
                                      const std::string& body = "") const;

  Address address_;
  Access access_;
  std::string namespace_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_API_H_
