// Takes the steps of rollout_plan.h, and asks the nodes before it stops one of them.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_ROLLOUT_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_ROLLOUT_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "ops/admin/kubernetes/api.h"

namespace skein::admin {

class Rollout {
 public:
  // The pointers must outlive this object. A `batch_size` of 0 is no limit.
  Rollout(const Release* release, KubernetesApi* api, int64_t batch_size, JobLog* log)
      : release_(release), api_(api), batch_size_(batch_size), log_(log) {}

  // Takes the step if it is safe. Returns a description of the remaining work, or "" when the rollout is done.
  absl::StatusOr<std::string> Take(const RolloutStep& step, const std::vector<StatefulSetState>& sets);

 private:
  using Pods = std::vector<const PodState*>;

  absl::StatusOr<Pods> ChooseBatch(const std::vector<StatefulSetState>& sets, const PodState& next,
                                   const std::map<std::string, std::string>& node_ids) const;
  absl::Status Restart(const Pods& batch);
  absl::StatusOr<std::string> FindObstacle(const std::vector<StatefulSetState>& sets, const RolloutStep& step,
                                           std::map<std::string, std::string>* node_ids) const;

  const Release* const release_;
  KubernetesApi* const api_;
  const int64_t batch_size_;
  JobLog* const log_;
  bool restarted_ = false;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_ROLLOUT_H_
