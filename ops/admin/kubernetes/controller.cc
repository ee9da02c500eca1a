// skein-admin kubernetes roll --watch: the controller, which brings the pods and the cluster in line with the
// StatefulSets, whatever has changed those. See README.md.
#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/kubernetes/actions.h"
#include "ops/admin/kubernetes/progress.h"
#include "ops/admin/kubernetes/rollout.h"
#include "ops/admin/kubernetes/size_keeper.h"
#include "storage/base/file.h"

namespace skein::admin {
namespace {

class ReleaseController {
 public:
  ReleaseController(const Release* release, const Arguments* arguments, KubernetesApi api, int64_t batch_size,
                    const SizeKeeper::Options& size, Output* output)
      : release_(release),
        arguments_(arguments),
        api_(std::move(api)),
        log_(output),
        rollout_(release, &api_, batch_size, &log_) {
    if (size.primaries > 0) size_keeper_.emplace(*release, size, &api_, output);
  }

  absl::Status Run() {
    RETURN_IF_ERROR(Report("Starting."));
    do {
      const absl::StatusOr<std::string> pending = Advance();
      if (!pending.ok()) {
        RETURN_IF_ERROR(Report("Retrying: " + Message(pending.status())));
      } else {
        RETURN_IF_ERROR(Report(pending->empty() ? "Ready: the rollout is complete." : "Waiting: " + *pending));
      }
      Publish(pending);
    } while (Sleep(std::chrono::seconds(1)).ok());
    return absl::OkStatus();
  }

 private:
  // The readiness probe reads the file.
  absl::Status Report(const std::string& state) {
    log_.Say(state);
    if (std::exchange(reported_, state) == state) return absl::OkStatus();
    return storage::RealFileSystem()->ReplaceFile(arguments_->Value("--folder", "/run/skein") + "/state", state + "\n");
  }

  // Keeps the Deployment --name from exceeding its progress deadline for as long as the rollout advances.
  void Publish(const absl::StatusOr<std::string>& pending) {
    const std::string name = arguments_->Value("--name"), text = pending.ok() ? *pending : Message(pending.status());
    if (pending.ok() && text.empty()) progress_ = {};
    if (pending.ok() && !text.empty()) advanced_ |= progress_.IsNew(fmt::format("{} {}", outdated_pods_, text));
    // Kubernetes never lets a complete Deployment time out, so a rollout that begins with an error must start the
    // clock.
    advanced_ |= !text.empty() && published_ == "";
    if (name.empty() || (published_ == text && !advanced_)) return;
    // The next round repeats a report that has failed.
    const absl::StatusOr<bool> available = api_.ReportController(name, text, advanced_);
    if (!available.ok()) return;
    published_ = text;
    // Until the readiness probe has failed, Kubernetes marks the Deployment as complete again.
    advanced_ &= *available && !text.empty();
  }

  // The Role does not cover pods that were added by hand.
  absl::Status ProtectClaims(const std::vector<StatefulSetState>& sets) {
    std::set<std::string> current;
    absl::Status status;
    for (size_t i = 0; i < sets.size(); ++i) {
      for (int ordinal = 0; ordinal < std::min<int>(release_->sets[i].pods, std::ssize(sets[i].pods)); ++ordinal) {
        const PodState& pod = sets[i].pods[ordinal];
        if (pod.claim.empty()) continue;
        if (status.ok() && !protected_pods_.contains(pod.uid)) status = api_.ProtectClaim(pod.claim);
        if (status.ok() || protected_pods_.contains(pod.uid)) current.insert(pod.uid);
      }
    }
    protected_pods_ = std::move(current);
    return status;
  }

  absl::Status GenerateSecrets() {
    for (const std::string& key : arguments_->Values("--generate")) {
      ASSIGN_OR_RETURN(const std::string mounted, release_->ReadFile("secret/" + key));
      if (!mounted.empty()) continue;
      ASSIGN_OR_RETURN(const std::string value, GeneratePassword());
      std::vector<std::pair<std::string, std::string>> keys = {{key, value}};
      if (key == "password") keys.emplace_back("auth.conf", fmt::format("requirepass {0}\nmasterauth {0}\n", value));
      RETURN_IF_ERROR(api_.CompleteSecret(arguments_->Value("--secret"), keys));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> Advance() {
    RETURN_IF_ERROR(GenerateSecrets());
    ASSIGN_OR_RETURN(std::vector<StatefulSetState> sets, api_.ReadSets(release_->sets));
    std::string versions;
    for (const StatefulSetState& set : sets) {
      if (set.checksum != arguments_->Value("--watch")) return set.name + " has other values than this controller";
      versions += set.version + " ";
    }
    // Every change of a pod that matters here also changes the status of its StatefulSet.
    if (versions == settled_versions_) return std::string();
    RETURN_IF_ERROR(api_.ReadPods(arguments_->Value("--selector"), &sets));
    // None of these prevents the update if it fails, because the update may be what repairs the cluster.
    absl::Status protection = ProtectClaims(sets);
    for (const StatefulSetState& set : sets) {
      if (set.has_applied_size && !arguments_->Has("--set-sizes")) protection.Update(api_.ForgetAppliedSize(set.name));
    }
    absl::StatusOr<std::string> resize = size_keeper_.has_value() ? size_keeper_->Advance(sets) : std::string();
    ASSIGN_OR_RETURN(std::string pending, Update(std::move(sets)));
    if (resize.ok() ? !resize->empty() : pending.empty()) return resize;
    if (!pending.empty()) return pending;
    RETURN_IF_ERROR(protection);
    settled_versions_ = versions;
    return pending;
  }

  absl::StatusOr<std::string> Update(std::vector<StatefulSetState> sets) {
    const std::string only = arguments_->Value("--only");
    std::string obstacle;
    outdated_pods_ = 0;
    for (size_t i = 0; i < sets.size(); ++i) {
      StatefulSetState& set = sets[i];
      const auto wanted = static_cast<size_t>(release_->sets[i].pods);
      set.selected = only.empty() || set.name == only;
      // The Role does not cover pods that were added by hand.
      for (size_t ordinal = wanted; ordinal < set.pods.size(); ++ordinal) set.pods[ordinal].outdated = false;
      outdated_pods_ += std::ranges::count(set.pods, true, &PodState::outdated);
      if (set.pods.size() > wanted && arguments_->Has("--set-sizes")) obstacle = set.name + " is shrinking";
      if (set.pods.size() < wanted) obstacle = set.name + " has fewer pods than the chart's values need";
      if (!set.surplus.empty()) obstacle = set.surplus.begin()->second.name + " is being removed";
    }
    RolloutStep step = PlanDeletions(sets);
    if (!obstacle.empty() && (step.kind == RolloutStep::Kind::kRestartBatch || step.kind == RolloutStep::Kind::kDone)) {
      step = {RolloutStep::Kind::kWait, 0, 0, obstacle};
    }
    return rollout_.Take(step, sets);
  }

  const Release* const release_;
  const Arguments* const arguments_;
  KubernetesApi api_;
  JobLog log_;
  Rollout rollout_;
  std::optional<SizeKeeper> size_keeper_;
  std::string settled_versions_;  // of the StatefulSets, when there was last nothing to do
  std::string reported_;
  std::set<std::string> protected_pods_;  // the UIDs of those whose claims have the annotation
  int64_t outdated_pods_ = 0;
  RolloutProgress progress_;
  bool advanced_ = false;  // since the last report to the Deployment
  std::optional<std::string> published_;
};

}  // namespace

absl::Status RunController(const Release& release, const Arguments& arguments, Output& output) {
  if (arguments.Value("--selector").empty()) return absl::InvalidArgumentError("roll needs --selector");
  if (arguments.Value("--watch").empty()) return absl::InvalidArgumentError("roll needs --watch with a checksum");
  if (arguments.Has("--generate") && arguments.Value("--secret").empty())
    return absl::InvalidArgumentError("--generate needs --secret");
  ASSIGN_OR_RETURN(const int64_t batch_size, arguments.Integer("--batch-size", 1, 0, kMaxBatchSize));
  ASSIGN_OR_RETURN(const int64_t primaries, arguments.Integer("--primaries", 0, 0, kSlots));
  ASSIGN_OR_RETURN(const int64_t grace, arguments.Integer("--grace", 10, 0, 3600));
  ASSIGN_OR_RETURN(KubernetesApi api, KubernetesApi::InCluster(arguments, std::chrono::seconds(30)));
  const SizeKeeper::Options size{static_cast<int>(primaries), std::chrono::seconds(grace),
                                 arguments.Value("--resize-job"), arguments.Has("--set-sizes")};
  DeferInterrupts();
  return ReleaseController(&release, &arguments, std::move(api), batch_size, size, &output).Run();
}

}  // namespace skein::admin
