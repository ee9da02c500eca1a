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
  struct Options {
    int64_t batch_size = 1;  // 0 is no limit
    bool in_sync = false;    // whether updated pods start with write-commit in-sync
  };

  // The pointers must outlive this object.
  Rollout(const Release* release, KubernetesApi* api, const Options& options, JobLog* log)
      : release_(release), api_(api), options_(options), log_(log) {}

  // Takes the step if it is safe. Returns a description of the remaining work, or "" when the rollout is done.
  absl::StatusOr<std::string> Take(const RolloutStep& step, const std::vector<StatefulSetState>& sets);

 private:
  using Pods = std::vector<const PodState*>;

  absl::StatusOr<Pods> ChooseBatch(const std::vector<StatefulSetState>& sets, const PodState& next,
                                   const std::map<std::string, std::string>& node_ids) const;
  absl::Status Restart(const Pods& batch);
  absl::Status AlignCommitModes(const std::vector<StatefulSetState>& sets) const;
  absl::StatusOr<std::string> FindObstacle(const std::vector<StatefulSetState>& sets, const RolloutStep& step,
                                           std::map<std::string, std::string>* node_ids) const;

  const Release* const release_;
  KubernetesApi* const api_;
  const Options options_;
  JobLog* const log_;
  bool restarted_ = false;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_ROLLOUT_H_
