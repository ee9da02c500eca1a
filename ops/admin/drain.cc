// skein-admin drain: starts CLUSTER DRAIN and waits for it. The nodes do the work, so it continues without this
// program.
#include <algorithm>
#include <set>

#include "fmt/format.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/drain_preflight.h"
#include "ops/admin/lost_keys.h"

namespace skein::admin {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kDrainPollInterval{200};
// A node that has just restarted or changed its role may briefly not know that its shard is being drained.
constexpr std::chrono::seconds kCancelGrace{3};

class DrainWatcher {
 public:
  DrainWatcher(Cluster& cluster, const Node& node, bool whole_node)
      : cluster_(cluster), address_(cluster.entry()), whole_node_(whole_node), total_(node.slots.count()) {
    for (const Node& member : cluster.map().nodes) {
      if (whole_node ? member.id == node.id : member.shard() == node.shard()) leaving_.insert(member.id);
    }
  }

  absl::Status Await(std::chrono::seconds timeout, Output& output) {
    const Clock::time_point start = Clock::now();
    Clock::time_point last_marked = start;
    std::string shown;
    while (true) {
      const absl::StatusOr<Reply> status = cluster_.Call(address_, {"CLUSTER", "DRAIN", "STATUS"});
      Update(status);
      if (state_ == "drained") break;
      if (IsPermanentRefusal(status.status())) {
        return absl::AbortedError("the drain continues, but cannot be watched: " + Message(status.status()));
      }
      if (state_ != "none") last_marked = Clock::now();
      if (Clock::now() - last_marked > kCancelGrace) return absl::AbortedError("the drain has been cancelled");
      if (state_ != "none" && waiting_for_ != shown) output.Say("Waiting for " + (shown = waiting_for_) + ".");
      if (!whole_node_)
        output.Progress("Draining", total_ - std::min(total_, left_), total_, Count(left_, "slot") + " left");
      if (Clock::now() - start > timeout) {
        return absl::DeadlineExceededError(fmt::format(
            "still waiting for {} after {} s. The drain continues; --cancel ends it", shown, timeout.count()));
      }
      RETURN_IF_ERROR(Sleep(kDrainPollInterval));
    }
    CheckLostKeys(output);
    return absl::OkStatus();
  }

 private:
  void CheckLostKeys(Output& output) {
    for (const Node& node : cluster_.map().nodes) {
      if (!leaving_.contains(node.id)) continue;
      absl::StatusOr<Reply> status = absl::UnavailableError("it is down");
      if (!node.failed) status = cluster_.Call(node.address, {"CLUSTER", "DRAIN", "STATUS"});
      WarnOfLostKeys(node.address.Text(), status, output);
    }
  }

  // Takes the node's answer to CLUSTER DRAIN STATUS.
  void Update(const absl::StatusOr<Reply>& status) {
    if (status.ok()) {
      state_ = InfoField(status->text, "state");
      left_ = InfoNumber(status->text, "slots");
      waiting_for_ = InfoField(status->text, "waiting_for");
      const std::string error = InfoField(status->text, "last_error");
      if (!error.empty()) waiting_for_ += " (last error: " + error + ")";
      return;
    }
    state_ = "draining";
    waiting_for_ = "the node (" + Message(status.status()) + ")";
    // After a failover, its successor moves the remaining slots.
    if (whole_node_ || !cluster_.Refresh().ok() || !cluster_.map().Assigned().all()) return;
    left_ = 0;
    for (const Node& node : cluster_.map().nodes) left_ += leaving_.contains(node.id) ? node.slots.count() : 0;
    if (left_ != 0) return;
    // The rest of its shard may still be needed as voters.
    for (const Node& node : cluster_.map().nodes) {
      if (!leaving_.contains(node.id) || node.failed || node.address == address_) continue;
      const absl::StatusOr<Reply> other = cluster_.Call(node.address, {"CLUSTER", "DRAIN", "STATUS"});
      if (!other.ok() || InfoField(other->text, "state") != "draining") continue;
      waiting_for_ = InfoField(other->text, "waiting_for");
      return;
    }
    state_ = "drained";
  }

  Cluster& cluster_;
  const Address address_;
  const bool whole_node_;
  const size_t total_;
  std::set<std::string> leaving_;  // node IDs
  std::string state_;
  std::string waiting_for_;
  size_t left_ = 0;
};

// What the drain will do, or why it cannot.
absl::StatusOr<std::string> DescribeDrain(const ClusterMap& map, const Node& node, bool whole_node) {
  const std::string name = node.address.Text();
  if (node.witness) {
    if (whole_node) return name + " is a witness, and leaves the cluster.";
    return absl::FailedPreconditionError(name + " is a witness and has no slots: use --node");
  }
  if (whole_node && node.slots.any() && map.ReplicasOf(node.id).empty()) {
    return name + " has no replica to take over its slots, so the drain waits until it gets one.";
  }
  if (whole_node) {
    return name + (node.slots.any() ? " fails over to a replica and" : "") +
           " leaves its shard, which keeps its slots.";
  }
  if (!node.is_primary()) {
    return absl::FailedPreconditionError(name + " is a replica and has no slots: drain its primary, or use --node");
  }
  if (std::ranges::none_of(map.Primaries(), [&node](const Node* other) { return other->id != node.id; })) {
    return absl::FailedPreconditionError("no other primary is left to take the slots of " + name);
  }
  return fmt::format("{} gives its {} to the other primaries.", name, Count(node.slots.count(), "slot"));
}

// Returns the state that the drain has reached.
absl::StatusOr<std::string> Drain(Cluster& cluster, const Node& node, const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const int64_t timeout, arguments.Integer("--timeout", 3600, 1, int64_t{7} * 86400));
  const bool whole_node = arguments.Has("--node");
  const Address address = cluster.entry();
  ASSIGN_OR_RETURN(const Reply before, cluster.Call(address, {"CLUSTER", "DRAIN", "STATUS"}));
  if (arguments.Has("--cancel")) {
    output.Say(fmt::format("{} stays in the cluster. Slots that have moved are not moved back.", address.Text()));
    if (arguments.dry_run()) return InfoField(before.text, "state");
    RETURN_IF_ERROR(cluster.Call(address, {"CLUSTER", "DRAIN", "CANCEL"}).status());
    return "none";
  }
  // A primary that has failed over during its drain is now a replica, and can still be waited for.
  const bool started = InfoField(before.text, whole_node ? "leaving_nodes" : "draining_primaries")
                           .find(whole_node ? node.id : node.shard()) != std::string::npos;
  if (started) {
    output.Say(fmt::format("The drain of {} has already been started.", address.Text()));
  } else {
    ASSIGN_OR_RETURN(const std::string description, DescribeDrain(cluster.map(), node, whole_node));
    output.Say(description);
    if (!whole_node) RETURN_IF_ERROR(PreflightDrain(cluster, node, before.text, output));
  }
  if (arguments.dry_run()) return InfoField(before.text, "state");
  if (!started) {
    if (!arguments.Has("--yes") && !output.Confirm("Drain " + address.Text() + "?")) {
      return absl::AbortedError("nothing was changed; --yes drains without asking");
    }
    RETURN_IF_ERROR(cluster.Call(address, {"CLUSTER", "DRAIN", whole_node ? "NODE" : "SLOTS"}).status());
  }
  if (arguments.Has("--no-wait")) return "draining";
  DeferInterrupts();
  const absl::Status status = DrainWatcher(cluster, node, whole_node).Await(std::chrono::seconds(timeout), output);
  if (absl::IsCancelled(status)) return absl::CancelledError("interrupted. The drain continues; --cancel ends it");
  RETURN_IF_ERROR(status);
  output.Say(address.Text() + " is drained and can be removed.");
  return "drained";
}

absl::Status RunDrain(const Arguments& arguments, Output& output) {
  RETURN_IF_ERROR(Address::Parse(arguments.operands()[0]).status());  // It names the node, so it cannot be a list.
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::Open(arguments.operands()[0], arguments));
  if (!cluster.map().clustered || cluster.map().Myself() == nullptr) return NotClustered(cluster.entry());
  const Node node = *cluster.map().Myself();
  Json result = Json::Object().Set("address", cluster.entry().Text()).Set("id", node.id);
  ASSIGN_OR_RETURN(const std::string state, Drain(cluster, node, arguments, output));
  if (arguments.dry_run()) output.Say("Dry run: nothing was changed.");
  output.Result(result.Set("state", state).Set("dry_run", arguments.dry_run()));
  return absl::OkStatus();
}

}  // namespace

Command DrainCommand() {
  return {.name = "drain",
          .operands = "HOST:PORT",
          .min_operands = 1,
          .max_operands = 1,
          .summary = "prepare a node for removal",
          .about =
              "Moves all slots of the primary at HOST:PORT to the other primaries, and waits until it can be\n"
              "removed. The drain continues after Ctrl-C or a timeout, and the same command waits for it again.\n"
              "It is refused if the other primaries lack the memory for the keys.\n",
          .options = {{"--node", "", "remove only this node; its shard keeps the slots"},
                      {"--cancel", "", "cancel a drain"},
                      {"--yes", "", "do not ask for confirmation"},
                      {"--no-wait", "", "return once the drain has started"},
                      {"--timeout", "SECONDS", "how long to wait for the drain (3600)"}},
          .examples = {"skein-admin drain 127.0.0.1:7003 --yes"},
          .run = RunDrain};
}

}  // namespace skein::admin
