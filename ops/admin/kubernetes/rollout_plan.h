// Decides the next step of a rolling update from the state of the StatefulSets and their pods. No I/O.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_ROLLOUT_PLAN_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_ROLLOUT_PLAN_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace skein::admin {

struct PodState {
  std::string name;
  std::string uid;
  std::string ip;
  // All three are false for a pod that is missing or terminating.
  bool outdated = false;    // has another revision than the StatefulSet's template
  bool ready = false;       // passes its readiness probe
  bool disposable = false;  // its node is not running, and deleting the pod deletes no data

  bool terminating = false;
  std::string claim;    // the name of its PersistentVolumeClaim, if it has one
  std::string trouble;  // why it does not run, if Kubernetes says so
};

struct StatefulSetState {
  std::string name;
  int64_t generation = 0;
  bool observed = false;       // the status reflects this generation
  bool selected = true;        // this rollout updates the StatefulSet
  std::vector<PodState> pods;  // by ordinal
  bool on_delete = false;      // Kubernetes updates exactly the pods that are deleted

  std::string uid;
  std::string version;              // changes with the specification or the status
  std::string revision;             // of the template
  std::string checksum;             // the checksum of the chart values that produced the StatefulSet
  bool has_stray_owner = false;     // see KubernetesApi::Disown
  bool has_applied_size = false;    // see KubernetesApi::ForgetAppliedSize
  std::map<int, PodState> surplus;  // the pods beyond its size, by ordinal
};

struct RolloutStep {
  enum class Kind : uint8_t {
    kWait,
    kDeletePod,
    kSetOnDelete,
    kRestartBatch,  // delete a safe batch of pods, or else the one at `ordinal`, provided that the nodes are healthy
    kDone,
  };

  Kind kind = Kind::kDone;
  size_t set = 0;
  int ordinal = 0;
  std::string reason;  // of kWait
};

// For the controller, which evicts pods. The StatefulSets keep the strategy OnDelete, so Kubernetes restarts nothing
// by itself, and they never differ from what was applied. kDone means that all pods are also ready.
RolloutStep PlanDeletions(const std::vector<StatefulSetState>& sets);

// Says which pod other than `except` is not ready, and why. Empty if there is none.
std::string FindUnreadyPod(const std::vector<StatefulSetState>& sets, const std::string& except = "");

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_ROLLOUT_PLAN_H_
