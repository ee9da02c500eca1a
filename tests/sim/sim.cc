// sim --seed N                       replays a seed; on failure with its trace and the least that makes it fail
// sim --rounds N | --minutes M       random seeds from --seed on, over --jobs threads; prints a table
// sim --calm --nodes N --hours H     an idle cluster: how fast, and what a node sends
// sim --figures [--only NAME --nodes N]  promotion, false accusations, bytes, formation, many failures at once
// sim --availability [--only OUTAGE --nodes N --rounds N]  both modes under the same faults
// sim --bus --nodes N [--only A,B]   the cost of each situation on the whole bus, as lines of JSON for ops/bench
// sim --orders --nodes N --late K     all orders of the first messages of N new nodes with K of them late
// sim --plant NAME|all               an error planted on purpose: how many seeds until it is seen
#include <gflags/gflags.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "absl/strings/str_split.h"
#include "tests/sim/bus_costs.h"
#include "tests/sim/failovers.h"
#include "tests/sim/figures.h"
#include "tests/sim/key_move_runs.h"
#include "tests/sim/migrations.h"
#include "tests/sim/orders.h"
#include "tests/sim/quorum_runs.h"
#include "tests/sim/scenario.h"
#include "tests/sim/starts.h"

DEFINE_uint64(seed, 0, "replay this seed, or the first of --rounds");
DEFINE_uint64(rounds, 0, "how many seeds to run");
DEFINE_uint64(stride, 1, "from one seed to the next; 8 with --migrations runs one kind of life");
DEFINE_double(minutes, 0, "run seeds for so long; with --calm and accusations virtual time");
DEFINE_int32(jobs, 0, "threads of --rounds and --minutes; 0: all cores");
DEFINE_int32(nodes, 0, "nodes; 0: by the seed");
DEFINE_bool(calm, false, "let a cluster of --nodes idle for --hours and --minutes of virtual time");
DEFINE_double(hours, 0, "with --calm and accusations");
DEFINE_int32(replicas, 2, "of each primary, with --calm");
DEFINE_int64(timeout, 15000, "node timeout with --calm, ms");
DEFINE_bool(figures, false, "measure and print the table of figures");
DEFINE_string(
    only, "",
    "one figure: formation, promotion, accusations, bytes, many, quorum-resume or quorum-bytes; at --nodes, if given");
DEFINE_bool(availability, false, "compare both modes under the same faults; --only sixth, primaries, zone or cut");
DEFINE_bool(bus, false, "measure the whole bus at --nodes; --only takes a list of situations");
DEFINE_int64(handshake_us, 3500, "with --bus: the CPU time of a TLS handshake at each end; 0: no TLS");
DEFINE_int64(sync_ms, 1, "with --bus: the duration of an fsync");
DEFINE_string(plant, "", "an error to plant, or all");
DEFINE_bool(storms, false, "with --rounds, --minutes and --plant: storms; seeds from 1000000000 on are");
DEFINE_bool(operators, false, "like --storms, with unequal timeouts and operator commands; seeds from 1500000000 on");
DEFINE_bool(starts, false, "with --rounds and --minutes: many new nodes at once; seeds from 2000000000 on are");
DEFINE_bool(migrations, false, "with --rounds and --minutes: slots that move; seeds from 3000000000 on are");
DEFINE_bool(quorum, false, "with --rounds, --minutes and --plant: write-commit quorum; seeds from 4000000000 on");
DEFINE_bool(failovers, false, "with --rounds and --minutes: failovers after stalled flows; seeds from 5000000000 on");
DEFINE_bool(key_moves, false, "with --rounds and --minutes: key-by-key migration; seeds from 6000000000 on");
DEFINE_bool(orders, false,
            "every order in which the first messages of --nodes new nodes can come, of which --late are late");
DEFINE_int32(late, 2, "with --orders");
DEFINE_bool(shrink, true, "look for the least that fails");

// Read by the allocator: large clusters spend much of their time on address translation otherwise.
extern "C" const char* malloc_conf;
const char* malloc_conf = "thp:always,metadata_thp:always";

namespace skein::sim {
namespace {

int Replay(uint64_t seed) {
  if (seed >= kStarts) {
    const Outcome out = seed >= kKeyMoveRuns  ? RunKeyMoves(seed)
                        : seed >= kFailovers  ? RunFailovers(seed)
                        : seed >= kQuorumRuns ? RunQuorum(seed)
                        : seed >= kMigrations ? RunMigrations(seed)
                                              : RunStart(seed);
    std::printf("%s%s\n", out.trace.c_str(), out.failure.empty() ? "holds" : out.failure.c_str());
    return out.failure.empty() ? 0 : 1;
  }
  Plan plan = MakePlan(seed, FLAGS_nodes);
  Outcome out = RunPlan(plan);
  if (out.failure.empty()) {
    std::printf("%sseed %llu holds: %llu steps, %.1f virtual s\n", Show(plan).c_str(),
                static_cast<unsigned long long>(seed), static_cast<unsigned long long>(out.steps),
                static_cast<double>(out.virtual_ms) / 1e3);
    return 0;
  }
  Plan least = FLAGS_shrink ? Shrink(plan) : plan;
  Outcome again = RunPlan(least);
  std::printf("%s\nThe least that fails, %zu of %zu entries:\n%s\n%s\n%s\n", out.failure.c_str(), least.entries.size(),
              plan.entries.size(), Show(least).c_str(), again.trace.c_str(), again.failure.c_str());
  return 1;
}

int Campaign() {
  auto start = std::chrono::steady_clock::now();
  auto minutes = [&] { return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count() / 60; };
  std::atomic<uint64_t> next{FLAGS_seed};
  std::mutex mutex;
  uint64_t seeds = 0, failed = 0, steps = 0, migrations = 0, hash = 0;
  int64_t virtual_ms = 0, formed = 0, healed = 0;
  DataStats data;
  auto work = [&] {
    for (;;) {
      uint64_t seed = next.fetch_add(FLAGS_stride);
      if (FLAGS_rounds > 0 ? seed >= FLAGS_seed + FLAGS_rounds * FLAGS_stride : minutes() >= FLAGS_minutes) return;
      Outcome out = seed >= kKeyMoveRuns  ? RunKeyMoves(seed)
                    : seed >= kFailovers  ? RunFailovers(seed)
                    : seed >= kQuorumRuns ? RunQuorum(seed)
                    : seed >= kMigrations ? RunMigrations(seed)
                                          : RunScenario(seed, FLAGS_nodes);
      std::lock_guard lock(mutex);
      ++seeds;
      migrations += out.migrations;
      steps += out.steps;
      hash += out.hash;
      virtual_ms += out.virtual_ms;
      formed = std::max(formed, out.formed_ms);
      healed = std::max(healed, out.healed_ms);
      data.written += out.data.written;
      data.lost += out.data.lost;
      data.promotions += out.data.promotions;
      data.full_syncs += out.data.full_syncs;
      if (out.failure.empty()) continue;
      ++failed;
      std::printf("%s\n", out.failure.c_str());
      std::fflush(stdout);
    }
  };
  std::vector<std::thread> threads;
  unsigned jobs = FLAGS_jobs > 0 ? static_cast<unsigned>(FLAGS_jobs) : std::thread::hardware_concurrency();
  for (unsigned i = 0; i < jobs; ++i) threads.emplace_back(work);
  for (std::thread& t : threads) t.join();
  auto row = [](const char* what, double value, const char* unit) {
    std::printf("%-28s %14.0f %s\n", what, value, unit);
  };
  row("seeds", static_cast<double>(seeds), "");
  row("failed", static_cast<double>(failed), "");
  row("virtual time", static_cast<double>(virtual_ms) / 3.6e6, "hours");
  row("engine steps", static_cast<double>(steps), "");
  row("checksum of the traces", static_cast<uint32_t>(hash), "");
  row("promotions", static_cast<double>(data.promotions), "");
  row("migrations", static_cast<double>(migrations), "");
  row("writes acknowledged", static_cast<double>(data.written), "");
  row("of them lost by promotions", static_cast<double>(data.lost), "");
  row("full synchronisations", static_cast<double>(data.full_syncs), "");
  row("slowest formation", static_cast<double>(formed), "ms");
  row("slowest healing", static_cast<double>(healed), "ms");
  return failed != 0;
}

int AllOrders() {
  uint64_t runs = 0;
  std::string wrong;
  for (int clusters = 0; clusters <= 2 && wrong.empty(); ++clusters) {
    for (int64_t late_ms : {20, 300, 3000}) {
      if (!wrong.empty()) break;
      wrong = Explore({std::max(2, FLAGS_nodes), clusters, FLAGS_late, late_ms, FLAGS_seed + 1}, &runs);
      std::printf("%d with slots, %d ms late: %llu orders so far\n", clusters, static_cast<int>(late_ms),
                  static_cast<unsigned long long>(runs));
      std::fflush(stdout);
    }
  }
  std::printf("%s\n", wrong.empty() ? "all hold" : wrong.c_str());
  return wrong.empty() ? 0 : 1;
}

int BusFigures() {
  if (FLAGS_nodes < 6 || FLAGS_nodes % 2 != 0) {
    std::fprintf(stderr, "--bus needs an even number of --nodes, at least 6\n");
    return 2;
  }
  std::set<std::string> only = absl::StrSplit(FLAGS_only, ',', absl::SkipEmpty());
  std::vector<Situation> situations;
  for (int s = 0; s <= static_cast<int>(Situation::kLast); ++s) {
    const auto situation = static_cast<Situation>(s);
    if (FLAGS_only.empty() || only.erase(Name(situation)) != 0) situations.push_back(situation);
  }
  if (!only.empty()) {
    std::fprintf(stderr, "there is no situation '%s'\n", only.begin()->c_str());
    return 2;
  }
  WholeBus cluster(
      {.nodes = FLAGS_nodes, .seed = FLAGS_seed, .sync_ms = FLAGS_sync_ms, .handshake_us = FLAGS_handshake_us});
  for (const Situation situation : situations) {
    const BusCost cost = MeasureCost(&cluster, situation);
    if (!cluster.world().failure().empty()) {
      std::fprintf(stderr, "%s: %s\n", Name(situation), cluster.world().failure().c_str());
      return 1;
    }
    std::printf("%s\n", ToJson(situation, cost).c_str());
    std::fflush(stdout);
  }
  return 0;
}

int Plants() {
  bool all_seen = true;
  for (int p = 1; p <= static_cast<int>(Plant::kLast); ++p) {
    Plant plant = static_cast<Plant>(p);
    if (FLAGS_plant != "all" && FLAGS_plant != Name(plant)) continue;
    uint64_t most = FLAGS_rounds > 0 ? FLAGS_rounds : 500;
    std::string seen;
    for (uint64_t seed = FLAGS_seed; seed < FLAGS_seed + most && seen.empty(); ++seed) {
      seen = RunPlan(MakePlan(seed), plant).failure;
    }
    std::printf("%-18s %s\n", Name(plant), seen.empty() ? "NOT SEEN" : seen.c_str());
    std::fflush(stdout);
    all_seen &= !seen.empty();
  }
  return all_seen ? 0 : 1;
}

int QuorumPlants() {
  bool all_seen = true;
  for (int p = 1; p <= static_cast<int>(QuorumPlant::kLast); ++p) {
    const auto plant = static_cast<QuorumPlant>(p);
    if (FLAGS_plant != "all" && FLAGS_plant != Name(plant)) continue;
    const std::string seen = FindPlant(plant, FLAGS_seed, FLAGS_rounds > 0 ? FLAGS_rounds : 2000);
    std::printf("%-24s %s\n", Name(plant), seen.empty() ? "NOT SEEN" : seen.c_str());
    std::fflush(stdout);
    all_seen &= !seen.empty();
  }
  return all_seen ? 0 : 1;
}

}  // namespace
}  // namespace skein::sim

int main(int argc, char** argv) {
  gflags::ParseCommandLineFlags(&argc, &argv, true);
  if (FLAGS_storms && FLAGS_seed < skein::sim::kStorms) FLAGS_seed += skein::sim::kStorms;
  if (FLAGS_operators && FLAGS_seed < skein::sim::kOperatorStorms) FLAGS_seed += skein::sim::kOperatorStorms;
  if (FLAGS_starts && FLAGS_seed < skein::sim::kStarts) FLAGS_seed += skein::sim::kStarts;
  if (FLAGS_migrations && FLAGS_seed < skein::sim::kMigrations) FLAGS_seed += skein::sim::kMigrations;
  if (FLAGS_quorum && FLAGS_seed < skein::sim::kQuorumRuns) FLAGS_seed += skein::sim::kQuorumRuns;
  if (FLAGS_failovers && FLAGS_seed < skein::sim::kFailovers) FLAGS_seed += skein::sim::kFailovers;
  if (FLAGS_key_moves && FLAGS_seed < skein::sim::kKeyMoveRuns) FLAGS_seed += skein::sim::kKeyMoveRuns;
  if (FLAGS_bus) return skein::sim::BusFigures();
  if (FLAGS_orders) return skein::sim::AllOrders();
  if (FLAGS_availability) return skein::sim::Availability(FLAGS_only, FLAGS_nodes, FLAGS_rounds, FLAGS_seed);
  if (FLAGS_calm) {
    double seconds = FLAGS_hours * 3600 + FLAGS_minutes * 60;
    return skein::sim::Calm(FLAGS_nodes, FLAGS_replicas, FLAGS_timeout, seconds, FLAGS_seed);
  }
  if (FLAGS_figures) return skein::sim::Figures(FLAGS_only, FLAGS_nodes, FLAGS_hours * 60 + FLAGS_minutes, FLAGS_seed);
  if (!FLAGS_plant.empty()) return FLAGS_quorum ? skein::sim::QuorumPlants() : skein::sim::Plants();
  if (FLAGS_rounds > 0 || FLAGS_minutes > 0) return skein::sim::Campaign();
  return skein::sim::Replay(FLAGS_seed);
}
