#include "ops/admin/slot_mover.h"

#include <algorithm>
#include <functional>
#include <thread>

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

// For a change of owner to reach the node that is asked.
constexpr double kAgreementSeconds = 10;

// False if the time has run out. A first interrupt does not end the wait.
absl::StatusOr<bool> PollUntil(double seconds, const std::function<absl::StatusOr<bool>()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::duration<double>(seconds);
  for (int pause_ms = 2;; pause_ms = std::min(pause_ms + 2, 200)) {
    ASSIGN_OR_RETURN(const bool holds, condition());
    if (holds || std::chrono::steady_clock::now() >= deadline) return holds;
    std::this_thread::sleep_for(std::chrono::milliseconds(pause_ms));
  }
}

absl::StatusOr<std::vector<Reply>> JobsOf(Cluster& cluster, const Address& node) {
  ASSIGN_OR_RETURN(Reply jobs, cluster.Call(node, {"CLUSTER", "GETSLOTMIGRATIONS"}));
  return std::move(jobs.elements);
}

bool HasEnded(const Reply& job) {
  const std::string& state = job.Field("state").text;
  return state == "success" || state == "failed" || state == "cancelled";
}

absl::StatusOr<Slots> SlotsOutside(Cluster& cluster, Slots slots, const std::set<std::string>& shard) {
  RETURN_IF_ERROR(cluster.Refresh());
  for (const Node& node : cluster.map().nodes) {
    if (shard.contains(node.id)) slots &= ~node.slots;
  }
  return slots;
}

absl::Status Migrate(Cluster& cluster, const Slots& slots, const Address& source, const Node& target, double timeout) {
  ASSIGN_OR_RETURN(std::vector<Reply> jobs, JobsOf(cluster, source));
  std::set<std::string> earlier;
  for (const Reply& job : jobs) earlier.insert(job.Field("name").text);

  std::vector<std::string> words = {"CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"};
  for (const auto& [first, last] : RangesOf(slots))
    words.insert(words.end(), {std::to_string(first), std::to_string(last)});
  words.insert(words.end(), {"NODE", target.id});
  RETURN_IF_ERROR(cluster.Call(source, {words.begin(), words.end()}).status());

  const auto all_ended = [&]() -> absl::StatusOr<bool> {
    ASSIGN_OR_RETURN(jobs, JobsOf(cluster, source));
    std::erase_if(jobs, [&earlier](const Reply& job) { return earlier.contains(job.Field("name").text); });
    return std::ranges::all_of(jobs, HasEnded);
  };
  ASSIGN_OR_RETURN(const bool ended, PollUntil(timeout, all_ended));
  if (!ended) {
    return absl::DeadlineExceededError(
        fmt::format("a migration from {} is still running after {:g} s", source.Text(), timeout));
  }
  for (const Reply& job : jobs) {
    if (job.Field("state").text == "success") continue;
    return absl::AbortedError(fmt::format("the migration from {} to {} ended as {}: {}", source.Text(),
                                          target.address.Text(), job.Field("state").text, job.Field("message").text));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<bool> MigrationsRunning(Cluster& cluster) {
  for (const Node* primary : cluster.map().Primaries()) {
    ASSIGN_OR_RETURN(const std::vector<Reply> jobs, JobsOf(cluster, primary->address));
    if (!std::ranges::all_of(jobs, HasEnded)) return true;
  }
  return false;
}

absl::Status AwaitMigrations(Cluster& cluster, double timeout_seconds) {
  const auto none_running = [&cluster]() -> absl::StatusOr<bool> {
    ASSIGN_OR_RETURN(const bool running, MigrationsRunning(cluster));
    return !running;
  };
  ASSIGN_OR_RETURN(const bool idle, PollUntil(timeout_seconds, none_running));
  if (!idle) return absl::DeadlineExceededError("migrations are still running: see CLUSTER GETSLOTMIGRATIONS");
  return cluster.Refresh();
}

absl::Status MoveSlots(Cluster& cluster, const Slots& slots, const std::set<std::string>& shard,
                       double timeout_seconds) {
  ASSIGN_OR_RETURN(const Slots rest, SlotsOutside(cluster, slots, shard));
  if (rest.none()) return absl::OkStatus();
  const std::vector<Node>& nodes = cluster.map().nodes;
  const auto target = std::ranges::find_if(
      nodes, [&shard](const Node& node) { return shard.contains(node.id) && node.is_primary() && !node.failed; });
  const Node* const source = cluster.map().Owner(RangesOf(rest).back().last);
  if (target == nodes.end()) return absl::UnavailableError("the target has no working primary");
  if (source == nullptr) return absl::UnavailableError("the source has no working primary");
  const std::string missing =
      fmt::format("{} has not received the slots of {}", target->address.Text(), source->address.Text());
  RETURN_IF_ERROR(Migrate(cluster, rest, source->address, *target, timeout_seconds));

  const auto all_arrived = [&]() -> absl::StatusOr<bool> {
    ASSIGN_OR_RETURN(const Slots left, SlotsOutside(cluster, slots, shard));
    return left.none();
  };
  ASSIGN_OR_RETURN(const bool arrived, PollUntil(kAgreementSeconds, all_arrived));
  return arrived ? absl::OkStatus() : absl::DeadlineExceededError(missing);
}

}  // namespace skein::admin
