// Decides the next steps of a resize from one node's view of the cluster. No I/O.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_RESIZE_PLAN_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_RESIZE_PLAN_H_

#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/base/cluster_map.h"
#include "ops/admin/kubernetes/release.h"

namespace skein::admin {

struct ResizePlan {
  struct Drain {
    std::string pod;
    std::string_view mode;  // the argument of CLUSTER DRAIN

    bool operator==(const Drain&) const = default;
  };

  std::vector<Drain> drains;
  std::vector<std::string> staying;   // running pods within the new size
  std::vector<std::string> leaving;   // pods beyond the new size
  std::vector<std::string> gone;      // pods beyond the new size that are down and empty; not in `leaving`
  std::vector<std::string> emptying;  // staying pods that give up their slots
  std::vector<std::string> forget;    // IDs of the nodes beyond the size, and of the former nodes of any pod
  std::vector<std::string> waits;     // what has yet to happen
};

// `drain_status` is the reply to CLUSTER DRAIN STATUS. `sets` and `primaries` are the new size.
ResizePlan PlanResize(const ClusterMap& map, std::string_view drain_status, const std::vector<StatefulSetSize>& sets,
                      int primaries);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_RESIZE_PLAN_H_
