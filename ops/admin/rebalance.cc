// skein-admin rebalance: measures the slots, shows a plan and carries it out. A cluster that cannot be rebalanced now
// gives exit code 1, as ops/rebalance always has.
#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/memory_survey.h"
#include "ops/admin/rebalance_plan.h"
#include "ops/admin/slot_mover.h"

namespace skein::admin {
namespace {

constexpr char kStoppedMessage[] = "\nStopped. The same command resumes.\n";

struct RebalanceOptions {
  std::string by;
  double threshold = 0;  // percent
  double sample = 0;     // seconds
  double timeout = 0;    // seconds
  int64_t batch = 0;
  int64_t retries = 0;
};

absl::StatusOr<RebalanceOptions> ReadRebalanceOptions(const Arguments& arguments) {
  RebalanceOptions options;
  options.by = arguments.Value("--by", "keys");
  if (!std::set<std::string>{"keys", "bytes", "memory", "slots", "load"}.contains(options.by)) {
    return absl::InvalidArgumentError("--by takes keys, bytes, memory, slots or load, not '" + options.by + "'");
  }
  ASSIGN_OR_RETURN(options.threshold, arguments.Decimal("--threshold", 2, 0, 100));
  ASSIGN_OR_RETURN(options.sample, arguments.Decimal("--sample", 10, 0.1, 3600));
  ASSIGN_OR_RETURN(options.timeout, arguments.Decimal("--timeout", 3600, 1, 86400));
  ASSIGN_OR_RETURN(options.batch, arguments.Integer("--batch", 256, 1, kSlots));
  ASSIGN_OR_RETURN(options.retries, arguments.Integer("--retries", 8, 0, 1000));
  return options;
}

absl::StatusOr<std::string> PrimaryIdNamed(const ClusterMap& map, const std::string& name) {
  const std::vector<const Node*> found = map.Named(name);
  if (found.size() != 1) {
    std::vector<std::string> primaries;
    for (const Node* primary : map.Primaries()) primaries.push_back(primary->address.Text());
    return absl::NotFoundError(
        fmt::format("'{}' does not name one node; the primaries are {}", name, fmt::join(primaries, ", ")));
  }
  if (found[0]->witness) return absl::NotFoundError(name + " is a witness, which never has slots");
  if (found[0]->is_primary()) return found[0]->id;
  return absl::NotFoundError(fmt::format("{} is a replica: name its primary, {}", name, found[0]->primary_id));
}

// Whether a field of CLUSTER DRAIN STATUS lists the node. A server without that command lists none.
bool IsListed(const Reply& drain_status, std::string_view field, const Node& node) {
  return InfoField(drain_status.text, field).find(node.id) != std::string::npos;
}

// Refuses a cluster that is not whole, or whose slots something else is moving.
absl::Status CheckSettled(Cluster& cluster) {
  if (const size_t assigned = cluster.map().Assigned().count(); assigned != kSlots) {
    return absl::AbortedError(fmt::format("{} slots have no owner", kSlots - assigned));
  }
  ASSIGN_OR_RETURN(const Reply drains, cluster.Try(cluster.entry(), {"CLUSTER", "DRAIN", "STATUS"}));
  for (const Node* primary : cluster.map().Primaries()) {
    const std::string name = primary->address.Text();
    if (IsListed(drains, "joining_primaries", *primary)) {
      return absl::AbortedError(name + " is receiving slots through cluster-auto-balance: wait, or disable it");
    }
    if (IsListed(drains, "draining_primaries", *primary) && primary->slots.any()) {
      return absl::AbortedError(name + " is being drained: wait, or send it CLUSTER DRAIN CANCEL");
    }
    ASSIGN_OR_RETURN(const Reply nodes, cluster.Call(primary->address, {"CLUSTER", "NODES"}));
    ASSIGN_OR_RETURN(const ClusterMap own_view, ClusterMap::Parse(nodes.text, primary->address));
    if (std::ranges::any_of(own_view.nodes, &Node::open_slots)) {
      return absl::AbortedError(name + " has open slots: redis-cli --cluster fix closes them");
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<Weights> SlotStatistic(Cluster& cluster, std::string_view metric) {
  Weights weights(kSlots);
  for (const Node* primary : cluster.map().Primaries())
    RETURN_IF_ERROR(ReadSlotStatistic(cluster, *primary, metric, &weights));
  return weights;
}

// Slots, keys, bytes, or microseconds of CPU time per second.
absl::StatusOr<Weights> MeasureSlots(Cluster& cluster, const RebalanceOptions& options, Output& output) {
  if (options.by == "slots") return Weights(kSlots, 1);
  if (options.by != "load") return SlotStatistic(cluster, options.by == "keys" ? "key-count" : "memory-bytes");
  output.Say(fmt::format("Measuring the load for {:g} s.", options.sample));
  ASSIGN_OR_RETURN(const Weights before, SlotStatistic(cluster, "cpu-usec"));
  RETURN_IF_ERROR(Sleep(std::chrono::milliseconds(static_cast<int64_t>(options.sample * 1000))));
  ASSIGN_OR_RETURN(Weights load, SlotStatistic(cluster, "cpu-usec"));
  for (int slot = 0; slot < kSlots; ++slot) load[slot] = std::max(0.0, load[slot] - before[slot]) / options.sample;
  if (std::ranges::max(load) > 0) return load;
  return absl::AbortedError(
      fmt::format("there was no load in {:g} s: sample for longer, or balance by keys", options.sample));
}

struct Plan {
  std::vector<Node> primaries;  // as Owners numbers them
  PlanInput input;
  Owners after;
  std::vector<bool> short_of_memory;
  size_t moves = 0;
};

absl::Status MeasureMemory(Cluster& cluster, Plan* plan) {
  plan->input.bytes.resize(kSlots);
  for (size_t i = 0; i < plan->primaries.size(); ++i) {
    ASSIGN_OR_RETURN(plan->input.primaries[i].memory, ReadGroupMemory(cluster, plan->primaries[i]));
    RETURN_IF_ERROR(ReadSlotBytes(cluster, plan->primaries[i], &plan->input.bytes));
  }
  return absl::OkStatus();
}

// Makes the level of each primary the part of its limit that it uses.
absl::Status WeighByMemory(Plan* plan) {
  PlanInput& input = plan->input;
  input.weights = input.bytes;
  const std::vector<double> in_slots = LoadsOf(input.owners, input.bytes, input.primaries.size());
  for (size_t i = 0; i < input.primaries.size(); ++i) {
    PlanInput::Primary& primary = input.primaries[i];
    if (!primary.keeps) continue;
    if (primary.memory.limit() == 0)
      return absl::AbortedError(plan->primaries[i].address.Text() + " has no maxmemory: set it, or use --by bytes");
    primary.capacity = static_cast<double>(primary.memory.limit());
    primary.fixed_load = std::max(0.0, static_cast<double>(primary.memory.used) - in_slots[i]);
  }
  return absl::OkStatus();
}

// A queue may be a single huge key, so a whole database counts as the number of average keys that have its size.
absl::Status WeighWholeDatabases(Cluster& cluster, PlanInput* input) {
  ASSIGN_OR_RETURN(const Slots whole, ReadWholeSlots(cluster));
  const bool has_other_keys = [&] {
    for (int slot = 0; slot < kSlots; ++slot) {
      if (!whole[slot] && input->weights[slot] > 0) return true;
    }
    return false;
  }();
  double keys = 0, bytes = 0;
  for (int slot = 0; slot < kSlots; ++slot) {
    if (whole[slot] && has_other_keys) continue;
    keys += input->weights[slot];
    bytes += input->bytes[slot];
  }
  for (int slot = 0; slot < kSlots; ++slot) {
    if (whole[slot] && bytes > 0) input->weights[slot] = input->bytes[slot] * keys / bytes;
  }
  return absl::OkStatus();
}

absl::Status NoRoomToEmpty(const Cluster& cluster, const PlanInput& input) {
  const std::vector<double> in_slots = LoadsOf(input.owners, input.bytes, input.primaries.size());
  double bytes = 0, room = 0;
  bool eviction_allowed = true;
  for (size_t i = 0; i < input.primaries.size(); ++i) {
    if (input.primaries[i].keeps) {
      room += PlannedRoom(input.primaries[i].memory);
      eviction_allowed &= input.primaries[i].memory.allows_eviction;
    } else {
      bytes += in_slots[i];
    }
  }
  return absl::FailedPreconditionError(NoRoomText(cluster, bytes, room, eviction_allowed));
}

absl::StatusOr<Plan> MakePlan(Cluster& cluster, const std::set<std::string>& emptied, const RebalanceOptions& options,
                              Output& output) {
  ASSIGN_OR_RETURN(const Reply drains, cluster.Try(cluster.entry(), {"CLUSTER", "DRAIN", "STATUS"}));
  Plan plan;
  PlanInput& input = plan.input;
  input.owners.resize(kSlots);
  input.counts_slots = options.by == "slots";
  for (const Node* primary : cluster.map().Primaries()) {
    for (int slot = 0; slot < kSlots; ++slot) {
      if (primary->slots[slot]) input.owners[slot] = plan.primaries.size();
    }
    plan.primaries.push_back(*primary);
    const bool drained =
        IsListed(drains, "draining_primaries", *primary) || IsListed(drains, "leaving_nodes", *primary);
    input.primaries.push_back({.keeps = !emptied.contains(primary->id) && (primary->slots.any() || !drained)});
  }
  if (std::ranges::none_of(input.primaries, &PlanInput::Primary::keeps)) {
    return absl::AbortedError("no primary would be left to take the slots");
  }
  if (options.by != "memory") {
    ASSIGN_OR_RETURN(input.weights, MeasureSlots(cluster, options, output));
  }
  RETURN_IF_ERROR(MeasureMemory(cluster, &plan));
  if (options.by == "memory") RETURN_IF_ERROR(WeighByMemory(&plan));
  if (options.by == "keys") RETURN_IF_ERROR(WeighWholeDatabases(cluster, &input));
  std::optional<PlannedOwners> planned = PlanOwners(input, options.threshold / 100);
  if (!planned.has_value()) return NoRoomToEmpty(cluster, input);
  plan.after = std::move(planned->owners);
  plan.short_of_memory = std::move(planned->short_of_memory);
  for (int slot = 0; slot < kSlots; ++slot) plan.moves += input.owners[slot] != plan.after[slot] ? 1 : 0;
  return plan;
}

std::string WeightText(double weight, std::string_view by) {
  if (by == "load") return fmt::format("{:.2f} % CPU", weight / 1e4);
  return by == "keys" || by == "slots" ? NumberText(static_cast<uint64_t>(weight)) : BytesText(weight);
}

// As a part of the limit, if there is one.
std::string UsedText(double used, uint64_t limit) {
  return limit == 0 ? BytesText(used) : fmt::format("{:.0f} %", 100 * used / static_cast<double>(limit));
}

// The memory that each primary will use, before any eviction.
std::vector<double> UsedAfter(const Plan& plan) {
  const PlanInput& input = plan.input;
  const std::vector<double> before = LoadsOf(input.owners, input.bytes, plan.primaries.size());
  std::vector<double> used = LoadsOf(plan.after, input.bytes, plan.primaries.size());
  for (size_t i = 0; i < used.size(); ++i)
    used[i] = std::max(0.0, used[i] - before[i] + static_cast<double>(input.primaries[i].memory.used));
  return used;
}

void ShowMemoryNotes(const Plan& plan, Output& output) {
  const std::vector<double> used = UsedAfter(plan);
  for (size_t i = 0; i < used.size(); ++i) {
    const node::GroupMemory& memory = plan.input.primaries[i].memory;
    const std::string name = plan.primaries[i].address.Text();
    const double excess = used[i] - static_cast<double>(std::max(memory.used, memory.limit()));
    if (memory.limit() != 0 && excess > 0) {
      output.Say(fmt::format("The shard of {} will evict about {} of keys.", name, BytesText(excess)));
    } else if (plan.short_of_memory[i]) {
      output.Say(fmt::format("The shard of {} would get more slots if its maxmemory had room for them.", name));
    }
  }
}

// Prints the plan, and returns it as JSON.
Json ShowPlan(const Plan& plan, const std::string& by, Output& output) {
  static constexpr std::string_view kRow = "  {:<24} {:<8} {:>7} {:>7} {:>14} {:>14} {:>10} {:>10}";
  const PlanInput& input = plan.input;
  const size_t count = plan.primaries.size();
  const std::vector<double> now = LoadsOf(input.owners, input.weights, count),
                            then = LoadsOf(plan.after, input.weights, count), used = UsedAfter(plan);
  Json primaries = Json::Array(), moves = Json::Array();
  output.Write(Paint(fmt::format(kRow, "primary", "id", "slots", "after", by, "after", "used", "after"), Style::kBold) +
               "\n");
  for (size_t i = 0; i < count; ++i) {
    const Node& node = plan.primaries[i];
    const node::GroupMemory& memory = input.primaries[i].memory;
    const auto slots_after = std::ranges::count(plan.after, i);
    output.Say(fmt::format(kRow, node.address.Text(), node.id.substr(0, 8), node.slots.count(), slots_after,
                           WeightText(now[i], by), WeightText(then[i], by),
                           UsedText(static_cast<double>(memory.used), memory.limit()),
                           UsedText(used[i], memory.limit())));
    Json json = Json::Object().Set("address", node.address.Text()).Set("id", node.id);
    json.Set("slots", node.slots.count()).Set("slots_after", slots_after);
    json.Set("memory", memory.used)
        .Set("memory_after", static_cast<uint64_t>(used[i]))
        .Set("maxmemory", memory.limit());
    json.Set("short_of_memory", static_cast<bool>(plan.short_of_memory[i]));
    primaries.Add(json.Set("weight", Json::Decimal(now[i])).Set("weight_after", Json::Decimal(then[i])));
  }
  output.Say("");
  for (const SlotBatch& batch : BatchesOf(input.owners, plan.after, kSlots)) {
    double weight = 0;
    for (int slot = 0; slot < kSlots; ++slot) weight += batch.slots[slot] ? input.weights[slot] : 0;
    const std::string from = plan.primaries[batch.source].address.Text(),
                      to = plan.primaries[batch.target].address.Text();
    output.Say(fmt::format("  {} -> {}: {} slots ({}: {})", from, to, batch.slots.count(), by, WeightText(weight, by)));
    Json json = Json::Object().Set("from", from).Set("to", to);
    moves.Add(json.Set("slots", batch.slots.count()).Set("weight", Json::Decimal(weight)));
  }
  ShowMemoryNotes(plan, output);
  return Json::Object().Set("by", by).Set("primaries", primaries).Set("moves", moves);
}

void ShowMoved(size_t done, size_t total, double seconds, Output& output) {
  constexpr size_t kWidth = 30;
  std::string text =
      fmt::format("  [{:<{}}] {} of {} slots", std::string(kWidth * done / total, '#'), kWidth, done, total);
  if (done > 0 && done < total) text += ", " + DurationText(seconds * (total - done) / done) + " left";
  const bool in_place = output.shows_progress() && (output.json() || OutputIsTerminal()) && done < total;
  in_place ? output.Progress(text) : output.Say(text);
}

absl::Status MoveWithRetries(Cluster& cluster, const Slots& slots, const std::set<std::string>& shard,
                             const RebalanceOptions& options, Output& output) {
  for (int64_t attempt = 0;; ++attempt) {
    RETURN_IF_ERROR(CheckInterrupt());
    absl::Status status = MoveSlots(cluster, slots, shard, options.timeout);
    if (status.ok() || absl::IsCancelled(status) || IsPermanentRefusal(status) || attempt == options.retries)
      return status;
    output.Write(Paint("  " + SafeText(Message(status)) + "; trying again", Style::kYellow) + "\n");
    RETURN_IF_ERROR(Sleep(std::chrono::seconds(attempt < 4 ? 1 << attempt : 15)));
  }
}

// Counts the slots that have moved in `done`.
absl::Status CarryOut(Cluster& cluster, const Plan& plan, const RebalanceOptions& options, Output& output,
                      size_t* done) {
  RETURN_IF_ERROR(cluster.Refresh());
  std::vector<std::set<std::string>> shards;
  for (const Node& primary : plan.primaries) {
    const Node* const now = cluster.map().Find(primary.id);
    if (now == nullptr || now->slots != primary.slots) {
      return absl::AbortedError("slots have changed their owner since the plan was made: run the command again");
    }
    shards.push_back({primary.id});
    for (const Node* replica : cluster.map().ReplicasOf(primary.id)) shards.back().insert(replica->id);
  }
  DeferInterrupts();
  const auto start = std::chrono::steady_clock::now();
  const auto elapsed = [start] {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  };
  for (const SlotBatch& batch : BatchesOf(plan.input.owners, plan.after, options.batch)) {
    ShowMoved(*done, plan.moves, elapsed(), output);
    const absl::Status status = MoveWithRetries(cluster, batch.slots, shards[batch.target], options, output);
    if (absl::IsCancelled(status)) {
      output.Write(kStoppedMessage);
      return absl::CancelledError("");
    }
    if (!status.ok()) {
      return absl::AbortedError(
          fmt::format("{}\n{} of {} slots have moved; the same command resumes", Message(status), *done, plan.moves));
    }
    *done += batch.slots.count();
  }
  ShowMoved(*done, plan.moves, 0, output);
  output.Say(fmt::format("\nMoved {} slots in {}.", *done, DurationText(elapsed())));
  return absl::OkStatus();
}

absl::Status RunRebalance(const Arguments& arguments, Output& output) {
  if (!output.json()) SetInterruptMessage(kStoppedMessage);
  ASSIGN_OR_RETURN(const std::vector<Address> seeds, Address::ParseList(arguments.operands()[0]));
  ASSIGN_OR_RETURN(const RebalanceOptions options, ReadRebalanceOptions(arguments));
  ASSIGN_OR_RETURN(Access access, ReadAccess(arguments));
  access.timeout = std::chrono::seconds(10);
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::OpenAny(seeds, access));
  const Address entry = cluster.entry();
  if (!cluster.map().clustered) return absl::AbortedError(NotClustered(entry).message());
  ASSIGN_OR_RETURN(const Reply info, cluster.Call(entry, {"CLUSTER", "INFO"}));
  if (InfoField(info.text, "cluster_sharding") == "no") {
    return absl::AbortedError(
        entry.Text() + " has 'cluster-sharding no': one primary holds all keys, so there is nothing to rebalance");
  }
  std::set<std::string> emptied;
  for (const std::string& name : arguments.Values("--empty")) {
    ASSIGN_OR_RETURN(const std::string id, PrimaryIdNamed(cluster.map(), name));
    emptied.insert(id);
  }
  RETURN_IF_ERROR(CheckSettled(cluster));
  ASSIGN_OR_RETURN(const bool busy, MigrationsRunning(cluster));
  if (busy) {
    output.Say("Waiting for the migrations that are running.");
    RETURN_IF_ERROR(AwaitMigrations(cluster, options.timeout));
    RETURN_IF_ERROR(CheckSettled(cluster));
  }
  ASSIGN_OR_RETURN(const Plan plan, MakePlan(cluster, emptied, options, output));
  Json result = ShowPlan(plan, options.by, output);
  absl::Status status;
  size_t moved = 0;
  if (plan.moves == 0) {
    output.Say(fmt::format("Nothing to move: no plan lowers the peak and changes a primary by more than {:g} %.",
                           options.threshold));
  } else if (!arguments.dry_run()) {
    const bool confirmed = arguments.Has("--yes") || output.Confirm(fmt::format("Move {} slots?", plan.moves));
    status = confirmed ? CarryOut(cluster, plan, options, output, &moved)
                       : absl::AbortedError("nothing was moved; --yes moves without asking");
  }
  if (!status.ok()) result.Set("error", absl::IsCancelled(status) ? "interrupted" : Message(status));
  output.Result(result.Set("slots_planned", plan.moves).Set("slots_moved", moved).Set("dry_run", arguments.dry_run()));
  return status;
}

}  // namespace

Command RebalanceCommand() {
  return {
      .name = "rebalance",
      .operands = "HOST:PORT",
      .min_operands = 1,
      .max_operands = 1,
      .summary = "even out keys, memory or load among the primaries",
      .about =
          "Spreads the slots evenly over the primaries, including empty ones. Shows a plan, asks, and moves the\n"
          "slots by atomic migration. Ctrl-C stops after the running migration, and a second one at once. The\n"
          "same command resumes. No primary gets more keys than its shard has memory for.\n\n"
          "Exit codes: 0 done, 1 failed or declined, 2 bad arguments, 130 stopped.\n",
      .options = {{"--by", "QUANTITY", "keys (default), bytes, memory (the part of maxmemory in use), slots or load"},
                  {"--empty", "NODE", "a primary to leave without slots, by HOST:PORT or ID prefix; repeatable"},
                  {"--yes", "", "do not ask for confirmation"},
                  {"--threshold", "PERCENT", "ignore imbalances below this percentage (2)"},
                  {"--sample", "SECONDS", "how long --by load measures (10)"},
                  {"--batch", "SLOTS", "the number of slots per migration (256)"},
                  {"--retries", "COUNT", "retries of a failed migration, after pauses of 1 to 15 s (8)"},
                  {"--timeout", "SECONDS", "the timeout for one migration (3600)"}},
      .abbreviates = true,
      .examples = {"skein-admin rebalance 127.0.0.1:7000 --by bytes --dry-run"},
      .run = RunRebalance};
}

}  // namespace skein::admin
