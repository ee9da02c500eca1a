// Tells the nodes a new size, drains the pods beyond it, and removes them from the cluster. Every step follows from the
// state of the nodes, so a resize can be abandoned and begun again.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_RESIZE_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_RESIZE_H_

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "ops/admin/kubernetes/release.h"
#include "ops/admin/kubernetes/resize_plan.h"

namespace skein::admin {

class Resize {
 public:
  // `release` has the new size, and must outlive this object. Drained pods keep redirecting clients for `grace`.
  Resize(const Release* release, int primaries, std::chrono::seconds grace, Output* output)
      : release_(release), primaries_(primaries), grace_(grace), output_(output) {}

  // Whether a node is configured for another size, or a member's pod is beyond the new size. Fails if this cannot be
  // determined.
  absl::StatusOr<bool> IsNeeded() const;
  // Takes the steps that are possible now. Returns a description of the remaining work, or "" when the resize is done.
  absl::StatusOr<std::string> Advance();

 private:
  std::vector<std::string> ExtraPods() const;
  std::optional<ResizePlan> ReadPlan() const;
  void CheckDrained(const std::string& pod, std::vector<std::string>* pending) const;
  absl::StatusOr<std::vector<std::string>> Drain() const;
  absl::Status Insist(const std::string& pod, const Words& words) const;
  absl::Status RemoveLeaving() const;

  const Release* const release_;
  const int primaries_;
  const std::chrono::seconds grace_;
  Output* const output_;
  ResizePlan plan_;
  std::optional<std::chrono::steady_clock::time_point> drained_at_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_RESIZE_H_
