// The part of the controller that makes the cluster follow the size of its StatefulSets. README.md lists the cases.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_SIZE_KEEPER_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_SIZE_KEEPER_H_

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "ops/admin/kubernetes/api.h"
#include "ops/admin/kubernetes/resize.h"

namespace skein::admin {

class SizeKeeper {
 public:
  struct Options {
    int primaries = 0;
    std::chrono::seconds grace{0};  // longer than the preStop hook of a pod that is only restarting
    std::string resize_job;         // the labels of the hook's pod
    bool sets_sizes = false;        // the manifests leave the sizes of the StatefulSets to the controller
  };

  // `release` has the size of the chart's values. The pointers must outlive this object.
  SizeKeeper(const Release& release, const Options& options, KubernetesApi* api, Output* output)
      : wanted_(release.sets),
        options_(options),
        api_(api),
        output_(output),
        live_(release),
        resize_(&live_, options.primaries, options.grace, output) {}
  SizeKeeper(const SizeKeeper&) = delete;
  SizeKeeper& operator=(const SizeKeeper&) = delete;

  // `sets` are in the same order as in the release. Returns a description of the remaining work, or "" if the cluster
  // matches the sizes of the StatefulSets.
  absl::StatusOr<std::string> Advance(const std::vector<StatefulSetState>& sets);

 private:
  // Tracks how long a value has been unchanged.
  class Observation {
   public:
    // Returns whether the value has changed.
    bool Update(const std::string& value);
    bool HasLasted(std::chrono::seconds time) const { return std::chrono::steady_clock::now() - since_ >= time; }

   private:
    std::string value_;
    std::chrono::steady_clock::time_point since_;
  };

  absl::StatusOr<std::string> Enlarge(const std::vector<StatefulSetState>& sets, bool is_news);
  absl::StatusOr<std::string> AskToStop(const std::string& pod) const;
  void StopWaitingPods(const std::vector<StatefulSetState>& sets);
  absl::StatusOr<std::string> FitCluster(bool has_surplus);
  absl::StatusOr<std::string> Shrink(const std::vector<StatefulSetState>& sets);

  const std::vector<StatefulSetSize> wanted_;
  const Options options_;
  KubernetesApi* const api_;
  Output* const output_;
  Release live_;  // includes the pods that were added by hand
  Resize resize_;
  Observation sizes_;
  Observation last_deletion_;
  // By the UID of each terminating pod, the ID of its node if that has been told to stop.
  std::map<std::string, std::string> terminating_;
  bool fits_ = false;
  bool resizing_ = false;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_SIZE_KEEPER_H_
