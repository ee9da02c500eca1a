// skein-admin kubernetes resize: runs before the StatefulSets change. It tells the nodes the new size, drains the pods
// that will be deleted, and removes them from the cluster. It keeps no state, so it can be stopped and run again.
#include <netdb.h>

#include <algorithm>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/kubernetes/actions.h"
#include "ops/admin/kubernetes/resize_plan.h"
#include "ops/admin/lost_keys.h"

namespace skein::admin {
namespace {

constexpr int kMaxExtraPods = 6000;
constexpr int kMaxRemovalAttempts = 60;

bool Mentions(const absl::Status& status, std::string_view text) {
  return Message(status).find(text) != std::string::npos;
}

class Resize {
 public:
  Resize(const Release* release, int primaries, Output* output)
      : release_(release), primaries_(primaries), output_(output), log_(output) {}

  absl::Status Run(std::chrono::seconds grace) {
    RETURN_IF_ERROR(AwaitDrained());
    if (!plan_.leaving.empty()) {
      log_.Say(fmt::format("Drained; clients have {} s to learn of it.", grace.count()));
      RETURN_IF_ERROR(Sleep(grace));
      RETURN_IF_ERROR(AwaitDrained());
    }
    RETURN_IF_ERROR(RemoveLeaving());
    output_->Say(fmt::format("Ready for {} primaries with {} each.", primaries_, Count(release_->replicas, "replica")));
    return absl::OkStatus();
  }

 private:
  // The pods beyond the new size that DNS knows, members or not. A failure of DNS does not count as "no such pod".
  std::vector<std::string> ExtraPods() const {
    std::vector<std::string> pods;
    for (const StatefulSetSize& set : release_->sets) {
      for (int ordinal = set.pods; ordinal < set.pods + kMaxExtraPods; ++ordinal) {
        const absl::Status status = release_->Ask(PodName(set.name, ordinal), {"PING"}).status();
        if (Mentions(status, gai_strerror(EAI_NONAME)) || Mentions(status, gai_strerror(EAI_NODATA))) break;
        pods.push_back(PodName(set.name, ordinal));
        if (!status.ok()) break;
      }
    }
    return pods;
  }

  // From the first pod that stays and knows the whole cluster.
  std::optional<ResizePlan> ReadPlan() const {
    for (const std::string& pod : release_->Pods()) {
      const absl::StatusOr<Reply> status = release_->Ask(pod, {"CLUSTER", "DRAIN", "STATUS"});
      if (!status.ok() && ErrorOf(status.status()) != ServerError::kUnsupported) continue;
      const absl::StatusOr<Reply> nodes = release_->Ask(pod, {"CLUSTER", "NODES"});
      if (!nodes.ok()) continue;
      const absl::StatusOr<ClusterMap> map = ClusterMap::Parse(nodes->text, release_->AddressOf(pod));
      if (!map.ok() || !map->Assigned().all()) continue;
      return PlanResize(*map, status.ok() ? status->text : "", release_->sets, primaries_);
    }
    return std::nullopt;
  }

  void CheckDrained(const std::string& pod, std::vector<std::string>* pending) const {
    const absl::StatusOr<Reply> status = release_->Ask(pod, {"CLUSTER", "DRAIN", "STATUS"});
    if (!status.ok()) {
      pending->push_back(Message(status.status()));
    } else if (InfoField(status->text, "state") != "drained") {
      const std::string error = InfoField(status->text, "last_error");
      pending->push_back(fmt::format("{} waits for {}; its shard has {}{}", pod, InfoField(status->text, "waiting_for"),
                                     Count(InfoNumber(status->text, "slots"), "slot"),
                                     error.empty() ? "" : "; last error: " + error));
    }
  }

  // Takes the steps of the plan, and returns what has yet to happen.
  absl::StatusOr<std::vector<std::string>> Advance() const {
    // In every round, because a pod that restarts reads the old size. Those that are down read the new one later.
    const std::string primaries = std::to_string(primaries_), replicas = std::to_string(release_->replicas);
    for (const auto* pods : {&plan_.staying, &plan_.leaving}) {
      for (const std::string& pod : *pods) {
        release_->Ask(pod, {"CONFIG", "SET", "cluster-primaries", primaries, "cluster-replicas", replicas})
            .IgnoreError();
      }
    }
    std::vector<std::string> pending = plan_.waits;
    for (const auto& [pod, mode] : plan_.drains) {
      const absl::Status status = release_->Ask(pod, {"CLUSTER", "DRAIN", mode}).status();
      if (ErrorOf(status) == ServerError::kUnsupported) {
        return absl::FailedPreconditionError("these nodes have no CLUSTER DRAIN: upgrade the image, then scale down");
      }
      pending.push_back(fmt::format("{}: CLUSTER DRAIN {}: {}", pod, mode, status.ok() ? "OK" : Message(status)));
    }
    for (const std::string& pod : plan_.emptying) CheckDrained(pod, &pending);
    for (const std::string& pod : plan_.leaving) CheckDrained(pod, &pending);
    if (plan_.leaving.empty()) return pending;
    for (const std::string& pod : plan_.staying) {
      const absl::StatusOr<Reply> info = release_->Ask(pod, {"INFO", "replication"});
      if (!info.ok() ||
          (InfoField(info->text, "role") != "master" && InfoField(info->text, "master_link_status") != "up")) {
        pending.push_back(pod + " is not synchronized yet");
      }
    }
    return pending;
  }

  absl::Status AwaitDrained() {
    while (true) {
      const std::optional<ResizePlan> plan = ReadPlan();
      plan_ = plan.value_or(ResizePlan());
      ASSIGN_OR_RETURN(std::vector<std::string> pending, Advance());
      // Without a plan, this is a new cluster or one that the upgrade is to repair. That is fine if no pod is deleted.
      for (const std::string& pod : plan.has_value() ? std::vector<std::string>() : ExtraPods()) {
        pending.push_back(pod + " cannot be drained: no pod that stays knows the whole cluster");
      }
      if (pending.empty()) return absl::OkStatus();
      log_.Say(fmt::format("Waiting:\n  {}", fmt::join(pending, "\n  ")));
      RETURN_IF_ERROR(Sleep(std::chrono::seconds(2)));
    }
  }

  absl::Status Insist(const std::string& pod, const Words& words) const {
    for (int attempt = 1;; ++attempt) {
      absl::Status status = release_->Ask(pod, words).status();
      if (status.ok() || Mentions(status, "ERR Unknown node")) return absl::OkStatus();
      if (attempt == kMaxRemovalAttempts) return status;
      RETURN_IF_ERROR(Sleep(std::chrono::seconds(1)));
    }
  }

  absl::Status RemoveLeaving() const {
    std::vector<std::string> removed = plan_.leaving;
    // An interrupted run may have left pods that are forgotten but not reset.
    for (const std::string& pod : ExtraPods()) {
      if (std::ranges::count(removed, pod) != 0) continue;
      const absl::StatusOr<Reply> status = release_->Ask(pod, {"CLUSTER", "DRAIN", "STATUS"});
      if (status.ok() && InfoField(status->text, "state").starts_with("drain")) removed.push_back(pod);
    }
    for (const std::string& pod : removed) {
      WarnOfLostKeys(pod, release_->Ask(pod, {"CLUSTER", "DRAIN", "STATUS"}), *output_);
    }
    // Without seeds they do not join again. After the reset, their volumes are those of new nodes.
    for (const std::string& pod : removed) RETURN_IF_ERROR(Insist(pod, {"CONFIG", "SET", "cluster-seeds", ""}));
    for (const std::string& id : plan_.forget) {
      for (const std::string& pod : plan_.staying) RETURN_IF_ERROR(Insist(pod, {"CLUSTER", "FORGET", id}));
    }
    for (const std::string& pod : removed) {
      RETURN_IF_ERROR(Insist(pod, {"CLUSTER", "RESET", "HARD"}));
      output_->Say(pod + " has left the cluster.");
    }
    return absl::OkStatus();
  }

  const Release* const release_;
  const int primaries_;
  Output* const output_;
  JobLog log_;
  ResizePlan plan_;
};

}  // namespace

absl::Status RunResize(const Release& release, const Arguments& arguments, Output& output) {
  if (!arguments.Has("--primaries")) return absl::InvalidArgumentError("resize needs --primaries");
  ASSIGN_OR_RETURN(const int64_t primaries, arguments.Integer("--primaries", 1, 1, kSlots));
  ASSIGN_OR_RETURN(const int64_t grace, arguments.Integer("--grace", 10, 0, 3600));
  return Resize(&release, static_cast<int>(primaries), &output).Run(std::chrono::seconds(grace));
}

}  // namespace skein::admin
