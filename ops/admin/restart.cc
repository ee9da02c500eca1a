// skein-admin restart: has a program of the operator restart the nodes, in as few rounds as is safe.
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <map>
#include <set>
#include <thread>
#include <utility>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/rolling.h"

namespace skein::admin {
namespace {

absl::Status CannotRunProgram(const std::string& program, int error) {
  return absl::InvalidArgumentError(fmt::format("cannot run {}: {}", program, std::strerror(error)));
}

absl::Status AwaitRestartProgram(const std::string& program, pid_t child) {
  int status = 0;
  for (pid_t ended = 0; (ended = waitpid(child, &status, WNOHANG)) != child;) {
    if (ended < 0) return absl::InternalError(fmt::format("cannot wait for {}: {}", program, std::strerror(errno)));
    if (Aborted())
      return absl::CancelledError(fmt::format("interrupted; {} is still running as process {}", program, child));
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  if (status == 0) return absl::OkStatus();
  RETURN_IF_ERROR(CheckInterrupt());
  return absl::AbortedError(WIFEXITED(status) ? fmt::format("{} exited with code {}", program, WEXITSTATUS(status))
                                              : fmt::format("{} was ended by signal {}", program, WTERMSIG(status)));
}

// Runs the program without a shell. Its output goes to standard error, because standard output may be JSON.
absl::Status RunRestartProgram(std::string program, std::vector<std::string> addresses) {
  std::vector<char*> argv = {program.data()};
  for (std::string& address : addresses) argv.push_back(address.data());
  argv.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
  sigset_t ignored;  // by this process, which the program must not inherit
  sigemptyset(&ignored);
  sigaddset(&ignored, SIGPIPE);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigdefault(&attributes, &ignored);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
  pid_t child = 0;
  // Ctrl-C must not end the program between stopping and starting a node, so it inherits that SIGINT is ignored. A
  // process group of its own would keep it from asking for a password.
  std::signal(SIGINT, SIG_IGN);
  const int error = posix_spawnp(&child, program.c_str(), &actions, &attributes, argv.data(), environ);
  InstallSignalHandlers();
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  return error != 0 ? CannotRunProgram(program, error) : AwaitRestartProgram(program, child);
}

Json AddressesAsJson(const std::vector<std::string>& addresses) {
  Json list = Json::Array();
  for (const std::string& address : addresses) list.Add(address);
  return list;
}

class RollingRestart {
 public:
  RollingRestart(Cluster cluster, int64_t batch_size, std::chrono::seconds timeout, Output* output)
      : cluster_(std::move(cluster)), batch_size_(batch_size), timeout_(timeout), output_(output) {}

  absl::Status Run(const Arguments& arguments) {
    RETURN_IF_ERROR(Await([&] { return CheckHealth(); }));
    RETURN_IF_ERROR(Select({arguments.operands().begin() + 1, arguments.operands().end()}));
    WarnOfOnlyCopies();
    DeferInterrupts();
    absl::Status status = RunRounds(arguments);
    if (!status.ok() && !absl::IsDeadlineExceeded(status) && !Aborted()) {
      if (const absl::Status health = CheckHealth(); !health.ok()) output_->Say("Note: " + Message(health));
    }
    const std::vector<std::string> left = AddressesOf(pending_);
    Json result = Json::Object().Set("rounds", rounds_).Set("pending", AddressesAsJson(left));
    if (!status.ok()) {
      result.Set("error", Message(status));
      if (!left.empty())
        output_->Say(fmt::format("To continue, start any node that is down, and name the remaining nodes: {}",
                                 fmt::join(left, " ")));
    }
    output_->Result(result);
    return status;
  }

 private:
  using Ids = std::vector<std::string>;

  void WarnOfOnlyCopies() {
    std::set<std::string> followed;
    for (const auto& [id, node] : nodes_) followed.insert(node.primary_id);
    for (const std::string& id : pending_) {
      if (nodes_.at(id).slots.none() || followed.contains(id)) continue;
      output_->Say(
          fmt::format("{} has no replica, and will not be restarted until it has one.", nodes_.at(id).address.Text()));
    }
  }

  absl::Status RunRounds(const Arguments& arguments) {
    const size_t total = pending_.size();
    for (size_t number = 1;; ++number) {
      Ids batch;
      RETURN_IF_ERROR(Await([&]() -> absl::Status {
        RETURN_IF_ERROR(CheckHealth());
        if (pending_.empty()) return absl::OkStatus();
        // If the program leaves nodes unable to start, the first round loses only one.
        ASSIGN_OR_RETURN(batch, ChooseBatch(number == 1 ? 1 : batch_size_));
        return absl::OkStatus();
      }));
      if (pending_.empty()) {
        output_->Say(fmt::format("Restarted {} in {}.", Count(total, "node"), Count(number - 1, "round")));
        return absl::OkStatus();
      }
      const std::vector<std::string> addresses = AddressesOf(batch);
      if (arguments.dry_run()) {
        rounds_.Add(AddressesAsJson(addresses));
        output_->Say(fmt::format("Would restart {}, beginning with {}.", Count(total, "node"), addresses.front()));
        return absl::OkStatus();
      }
      RETURN_IF_ERROR(CheckInterrupt());
      output_->Say(fmt::format("Round {}: restarting {}.", number, fmt::join(addresses, ", ")));
      rounds_.Add(AddressesAsJson(addresses));
      for (const std::string& id : batch) former_run_ids_[id] = nodes_.at(id).run_id;
      planner_ = batch.front();
      RETURN_IF_ERROR(RunRestartProgram(arguments.Value("--exec"), addresses));
    }
  }

  // Repeats `attempt` for as long as it returns Unavailable.
  template <typename Attempt>
  absl::Status Await(const Attempt& attempt) {
    const auto deadline = std::chrono::steady_clock::now() + timeout_;
    for (std::string last;;) {
      absl::Status status = attempt();
      if (!absl::IsUnavailable(status)) return status;
      if (timeout_.count() == 0) return absl::DeadlineExceededError(Message(status));
      if (std::chrono::steady_clock::now() >= deadline) {
        return absl::DeadlineExceededError(fmt::format("gave up after {} s: {}", timeout_.count(), Message(status)));
      }
      if (std::exchange(last, Message(status)) != Message(status)) output_->Say("Waiting: " + last);
      RETURN_IF_ERROR(Sleep(std::chrono::seconds(1)));
    }
  }

  // Succeeds if every member is healthy and those of the last round have new processes, which completes that round.
  absl::Status CheckHealth() {
    RETURN_IF_ERROR(cluster_.Refresh());
    std::vector<Address> addresses;
    std::vector<std::string> names;
    for (const Node& node : cluster_.map().nodes) {
      addresses.push_back(node.address);
      names.push_back(node.address.Text());
    }
    const std::vector<NodeStatus> nodes = ReadNodeHealth(addresses, cluster_.access());
    std::string why = FindUnhealthy(names, nodes, /*needs_replicas=*/false);
    for (const NodeStatus& node : nodes) {
      const auto former = former_run_ids_.find(node.id);
      if (former == former_run_ids_.end() || !node.up()) continue;
      if (former->second != node.run_id) {
        std::erase(pending_, node.id);
      } else if (why.empty()) {
        why = node.address.Text() + " has not restarted";
      }
    }
    if (!why.empty()) return absl::UnavailableError(why);
    nodes_.clear();
    for (const NodeStatus& node : nodes) nodes_.emplace(node.id, node);
    std::erase_if(pending_, [&](const std::string& id) { return !nodes_.contains(id); });
    return absl::OkStatus();
  }

  absl::Status Select(const std::vector<std::string>& names) {
    std::set<std::string> named;
    for (const std::string& name : names) {
      Ids ids;
      for (const Node* node : cluster_.map().Named(name)) ids.push_back(node->id);
      for (const auto& [id, node] : nodes_) {
        if (!name.empty() && (name == node.own_zone || name == node.address.host)) ids.push_back(id);
      }
      if (ids.empty()) return absl::InvalidArgumentError("no node has the address, ID or zone " + Quote(name));
      named.insert(ids.begin(), ids.end());
    }
    for (const auto& [id, node] : nodes_) {
      if (names.empty() || named.contains(id)) pending_.push_back(id);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<Ids> ChooseBatch(int64_t limit) {
    const Address& address = nodes_.contains(planner_) ? nodes_.at(planner_).address : cluster_.entry();
    ASSIGN_OR_RETURN(const std::unique_ptr<Connection> connection, Connection::Open(address, cluster_.access()));
    ASSIGN_OR_RETURN(Ids batch, AskForBatch(*connection, pending_, limit));
    if (!batch.empty()) return batch;
    // The verdict on a single node gives the reason for a refusal.
    const std::string& id =
        *std::ranges::min_element(pending_, {}, [&](const std::string& one) { return nodes_.at(one).slots.any(); });
    ASSIGN_OR_RETURN(const Reply verdict, connection->Call({"CLUSTER", "CAN-STOP", id}));
    if (verdict.Field("can-stop").integer == 1) return Ids{id};
    return absl::UnavailableError(fmt::format("{} cannot stop. {}", nodes_.at(id).address.Text(),
                                              verdict.Field("reasons").At(0).Field("text").text));
  }

  std::vector<std::string> AddressesOf(const Ids& ids) const {
    std::vector<std::string> addresses;
    addresses.reserve(ids.size());
    for (const std::string& id : ids) addresses.push_back(nodes_.at(id).address.Text());
    std::ranges::sort(addresses);
    return addresses;
  }

  Cluster cluster_;
  const int64_t batch_size_;
  const std::chrono::seconds timeout_;
  Output* const output_;
  std::map<std::string, NodeStatus> nodes_;            // by ID, from the last time that all were healthy
  Ids pending_;                                        // the keys of `nodes_` that have no new process yet
  std::map<std::string, std::string> former_run_ids_;  // by ID, for the nodes that were passed to the program
  std::string planner_;                                // a restarted node, which has the new release in an upgrade
  Json rounds_ = Json::Array();
};

absl::Status RunRestart(const Arguments& arguments, Output& output) {
  if (arguments.Value("--exec").empty() && !arguments.dry_run()) {
    return absl::InvalidArgumentError("give --exec PROGRAM, which restarts the nodes whose addresses it is passed");
  }
  const std::string program = arguments.Value("--exec");
  if (program.find('/') != std::string::npos && access(program.c_str(), X_OK) != 0)
    return CannotRunProgram(program, errno);
  ASSIGN_OR_RETURN(const int64_t batch_size, arguments.Integer("--batch-size", 0, 0, kMaxBatchSize));
  ASSIGN_OR_RETURN(const int64_t timeout, arguments.Integer("--timeout", arguments.dry_run() ? 0 : 3600, 0, 86400));
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::Open(arguments.operands()[0], arguments));
  if (!cluster.map().clustered) return NotClustered(cluster.entry());
  return RollingRestart(std::move(cluster), batch_size, std::chrono::seconds(timeout), &output).Run(arguments);
}

}  // namespace

Command RestartCommand() {
  return {.name = "restart",
          .operands = "HOST:PORT [NODE|IP|ZONE...]",
          .min_operands = 1,
          .max_operands = Command::kAnyNumber,
          .summary = "restart the nodes in the largest safe batches",
          .about =
              "Restarts all nodes, or those named after HOST:PORT, while the cluster keeps serving. NODE is an\n"
              "address or an ID. In each round, PROGRAM is run once with the addresses of a batch as its arguments.\n"
              "The next round begins when these nodes have new processes and all replicas are synchronized.\n",
          .options = {{"--exec", "PROGRAM", "stops the given nodes with SIGTERM or SHUTDOWN, and starts them again"},
                      {"--batch-size", "N", "the most nodes in one round (default 0: as many as is safe)"},
                      {"--timeout", "SECONDS", "the longest wait for the cluster between rounds (default 3600)"}},
          .examples = {"skein-admin restart 127.0.0.1:7000 --dry-run"},
          .run = RunRestart};
}

}  // namespace skein::admin
