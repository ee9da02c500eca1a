// Runs the real machines against simulated clusters, with crashes, failovers, late requests and competing commands.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "ops/admin/standby/machine/tools_testing.h"

namespace skein::admin::simulated {
namespace {

using Kind = Command::Kind;
using role::HandOverStep;

class Simulation {
 public:
  explicit Simulation(uint64_t seed, std::vector<HandOverStep> steps = role::HandOverSteps())
      : world_(seed), steps_(std::move(steps)) {}

  World& world() { return world_; }
  int switchovers() const { return switchovers_; }

  // Returns the promise that has been broken, or "".
  std::string Run() {
    Follow();
    RunFaults();
    if (world_.Violation().empty()) Recover();
    if (world_.Violation().empty()) SwitchCalmly();
    return world_.Violation();
  }

  // Runs a command without faults, until it ends or `done` holds.
  std::unique_ptr<Command> RunCalmly(Kind kind, size_t first, const std::function<bool(const Command&)>& done = {}) {
    auto command = std::make_unique<Command>(&world_, kind, first, steps_);
    for (int step = 0; step < 5000 && !command->result() && !(done && done(*command)); ++step) {
      world_.Tick();
      command->Step();
      world_.Settle();
    }
    return command;
  }

  // Runs a link until the standby is complete, and returns the number of its copies.
  int Follow() {
    const auto has_caught_up = [began = world_.now()](const Command& command) {
      return command.link() != nullptr && command.link()->machine().complete() > began;
    };
    const std::unique_ptr<Command> command = RunCalmly(Kind::kStandby, 0, has_caught_up);
    if (!has_caught_up(*command)) {
      world_.Violate("the link does not catch up: " + command->failure().ToString());
      return 0;
    }
    for (uint16_t slot = 0; slot < kShards; ++slot) {
      for (size_t index = 0; index < 2; ++index) world_.CheckWrites(world_.cluster(index), slot);
      if (world_.cluster(0).shards[slot].data != world_.cluster(1).shards[slot].data)
        world_.Violate("the standby differs from its source");
    }
    return command->link()->copies();
  }

 private:
  struct Process {
    std::unique_ptr<Command> command;
    int stalled_until = 0;
  };

  // Probabilities in percent.
  struct Mix {
    size_t stall, failover;  // after each effect of a handover
    size_t defiance;         // that a displaced link takes another step
    size_t write;            // after each step of a switchover's preparation
  };

  // The cluster that has been the source last.
  size_t Source() {
    const ClusterRole &east = world_.cluster(0).role(), &west = world_.cluster(1).role();
    return west.writable() || east.name == kStandbyRole ? 1 : 0;
  }

  void Start(Kind kind, int most) {
    const auto is_of_kind = [kind](const Process& process) { return process.command->kind() == kind; };
    if (std::ranges::count_if(processes_, is_of_kind) < most)
      processes_.push_back({std::make_unique<Command>(&world_, kind, Source(), steps_)});
  }

  // A switchover displaces other links, but these can take a while to notice.
  bool IsDisplaced(const Command& command) const {
    const auto displaces = [](const Process& process) {
      return process.command->kind() == Kind::kSwitchover && process.command->link() != nullptr;
    };
    return command.kind() == Kind::kStandby && std::ranges::any_of(processes_, displaces);
  }

  // A failover makes a link start again. Up to two effects later, such a link works for a while, and then crashes.
  void DisturbHandOver(const Mix& mix) {
    if (world_.Chance(mix.failover)) {
      world_.FailOver();
      effects_until_link_ = 1 + world_.Below(3);
    }
    if (effects_until_link_ == 0 || --effects_until_link_ != 0) return;
    Command link(&world_, Kind::kStandby, Source(), steps_);
    for (int step = 0; step < 20 && !link.result(); ++step) link.Step();
  }

  void StepProcess(int step, const Mix& mix) {
    if (processes_.empty()) return;
    const auto process = processes_.begin() + static_cast<int>(world_.Below(processes_.size()));
    Command& command = *process->command;
    if (process->stalled_until > step || (IsDisplaced(command) && !world_.Chance(mix.defiance))) return;
    const bool had_link = command.link() != nullptr;
    command.Step();
    const bool pauses = had_link && command.link() == nullptr;  // as the tool does before it retries
    if (pauses || world_.Chance(command.handed_on() ? mix.stall : 1))
      process->stalled_until = step + static_cast<int>(world_.Below(100));
    if (command.handed_on()) {
      DisturbHandOver(mix);
    } else if (command.kind() == Kind::kSwitchover && world_.Chance(mix.write)) {
      world_.Write();
    }
    if (!command.result()) return;
    if (command.kind() == Kind::kSwitchover && command.result()->ok()) ++switchovers_;
    processes_.erase(process);
  }

  // Each seed has its own mix, because some orders of events need one kind of event to be rare.
  void RunFaults() {
    const auto any_of = [this](std::vector<size_t> values) { return values[world_.Below(values.size())]; };
    const Mix mix{any_of({0, 10, 30}), any_of({0, 10, 20}), any_of({0, 10, 100}), any_of({0, 30, 30})};
    const int links = static_cast<int>(any_of({1, 2})), switchovers = static_cast<int>(any_of({1, 1, 2}));
    world_.set_fault_percent(any_of({0, 1, 5}));
    int step = 0;
    const std::vector<std::pair<size_t, std::function<void()>>> actions = {
        {1000, [&] { StepProcess(step, mix); }},
        {any_of({10, 60}), [this] { world_.Write(); }},
        {any_of({0, 10}), [this] { world_.Prepare(); }},
        {any_of({15, 60}), [this] { world_.RunPrepared(); }},
        {any_of({0, 10}), [this] { world_.Define(); }},
        {any_of({5, 100}), [this] { world_.Replicate(); }},
        {any_of({60, 300}), [this] { world_.SpreadRole(/*to_replica=*/false); }},
        {any_of({10, 40, 300}), [this] { world_.SpreadRole(/*to_replica=*/true); }},
        {any_of({0, 2, 8}), [this] { world_.FailOver(); }},
        {any_of({2, 20}), [this] { world_.DeliverLateRequest(); }},
        {any_of({0, 1, 3}), [this] { Crash(); }},
        {20, [&] { Start(Kind::kStandby, links); }},
        {20, [&] { Start(Kind::kSwitchover, switchovers); }},
        {any_of({0, 0, 3}), [this] { Start(Kind::kCancel, 1); }},
        {any_of({0, 0, 3}), [this] { Start(Kind::kCancelWithoutTarget, 1); }},
    };
    size_t total = 0;
    for (const auto& [weight, action] : actions) total += weight;
    for (; step < 4000 && world_.Violation().empty(); ++step) {
      world_.Tick();
      auto chosen = actions.begin();
      for (size_t draw = world_.Below(total); draw >= chosen->first; ++chosen) draw -= chosen->first;
      chosen->second();
    }
    processes_.clear();
    world_.Settle();
  }

  void Crash() {
    if (!processes_.empty()) processes_.erase(processes_.begin() + static_cast<int>(world_.Below(processes_.size())));
  }

  // The manual says that an interrupted switchover can be run again, or cancelled.
  void Recover() {
    if (!world_.cluster(Source()).role().writable() && world_.Chance(50)) RunCalmly(Kind::kSwitchover, Source());
    if (!world_.cluster(Source()).role().writable()) RunCalmly(Kind::kCancel, Source());
    if (!world_.cluster(Source()).role().writable()) world_.Violate("no cluster accepts writes");
    Follow();
  }

  void SwitchCalmly() {
    const size_t source = Source();
    for (int i = 0; i < 4; ++i) world_.Write();
    RunCalmly(Kind::kSwitchover, source);
    const ClusterRole &former = world_.cluster(source).role(), &promoted = world_.cluster(1 - source).role();
    if (!promoted.writable() || !former.Follows(promoted)) return world_.Violate("the roles have not been exchanged");
    for (int i = 0; i < 4; ++i) world_.Write();
    if (Follow() != 0) world_.Violate("the reversed link has needed a copy");
  }

  World world_;
  const std::vector<HandOverStep> steps_;
  std::vector<Process> processes_;
  size_t effects_until_link_ = 0;
  int switchovers_ = 0;  // those that have succeeded among faults
};

void ExpectNoViolation(uint64_t first_seed, int seeds) {
  int switchovers = 0;
  for (uint64_t seed = first_seed; seed < first_seed + static_cast<uint64_t>(seeds); ++seed) {
    Simulation simulation(seed);
    EXPECT_EQ(simulation.Run(), "") << "seed " << seed;
    switchovers += simulation.switchovers();
  }
  EXPECT_GT(switchovers, seeds);
  testing::Test::RecordProperty("switchovers", switchovers);
}

TEST(SwitchoverSimulation, LosesNoWriteAndLeavesOneWritableCluster) { ExpectNoViolation(0, 20); }

TEST(SwitchoverSimulation, HoldsForManySeeds) { ExpectNoViolation(20, 300); }

TEST(SwitchoverSimulation, FailsWithoutAnyStepWithinManySeeds) {
  const std::map<HandOverStep, std::string> harm = {
      {HandOverStep::kFence, "have not been exchanged"},
      {HandOverStep::kConfirmFence, "both clusters accept writes"},
      {HandOverStep::kAwaitParts, "lacks"},
      {HandOverStep::kMark, "has needed a copy"},
      {HandOverStep::kCatchUp, "lacks"},
      {HandOverStep::kMatchDefinitions, "other definitions"},
      {HandOverStep::kNoteLogEnds, "has needed a copy"},
      {HandOverStep::kConfirmData, "lacks"},
      {HandOverStep::kCheckLogEnds, "repeated"},
      {HandOverStep::kReverse, "has needed a copy"},
      {HandOverStep::kCommit, "both clusters accept writes"},
      {HandOverStep::kPromote, "no cluster accepts writes"},
      {HandOverStep::kDemote, "have not been exchanged"},
  };
  for (const HandOverStep removed : role::HandOverSteps()) {
    std::vector<HandOverStep> steps = role::HandOverSteps();
    std::erase(steps, removed);
    uint64_t seed = 0;
    constexpr uint64_t kMaxSeeds = 1000;
    while (seed < kMaxSeeds && Simulation(seed, steps).Run().find(harm.at(removed)) == std::string::npos) ++seed;
    EXPECT_LT(seed, kMaxSeeds) << "step " << static_cast<int>(removed) << " should prevent: " << harm.at(removed);
    RecordProperty("first_seed_without_step_" + std::to_string(static_cast<int>(removed)), static_cast<int>(seed));
  }
}

TEST(RoleChanges, AReplicaWithAnOutdatedRoleKeepsTheWritesOfItsPromotedCluster) {
  for (const bool seals : {true, false}) {
    Simulation simulation(0);
    World& world = simulation.world();
    if (!seals) world.OmitSeals();
    Cluster& west = world.cluster(1);
    simulation.Follow();
    Link outdated(&world, &world.cluster(0), &west, west.role().generation);
    ASSERT_TRUE(outdated.Start(LinkTime::max()).ok());
    const size_t standby_role = west.roles.size() - 1;
    ASSERT_TRUE(simulation.RunCalmly(Kind::kPromote, 0)->result()->ok());
    while (west.shards[0].data.empty()) world.Write();
    west.shards[0].primary_role = standby_role;
    const std::string written = west.shards[0].data;
    for (int step = 0; step < 200; ++step) outdated.Step().IgnoreError();
    EXPECT_EQ(west.shards[0].data == written, seals);
  }
}

TEST(RoleChanges, ALinkStopsAReplacedSourceUntilItRejoins) {
  Simulation simulation(0);
  World& world = simulation.world();
  const Cluster &east = world.cluster(0), &west = world.cluster(1);
  simulation.Follow();
  world.Write();
  EXPECT_TRUE(absl::IsFailedPrecondition(*simulation.RunCalmly(Kind::kRejoin, 1)->result()));
  ASSERT_TRUE(simulation.RunCalmly(Kind::kPromote, 0)->result()->ok());
  ASSERT_TRUE(east.AcceptsWrites() && west.AcceptsWrites());

  const auto link = simulation.RunCalmly(Kind::kStandby, 0, [](const Command& own) { return !own.failure().ok(); });
  EXPECT_TRUE(link->failure().ToString().ends_with("waiting for skein-admin rejoin")) << link->failure();
  EXPECT_TRUE(east.role().YieldsTo(west.role()) && west.AcceptsWrites());

  world.Write();
  ASSERT_TRUE(simulation.RunCalmly(Kind::kRejoin, 1)->result()->ok());
  EXPECT_TRUE(east.role().Follows(west.role()));
  EXPECT_EQ(simulation.Follow(), kShards);
  for (uint16_t slot = 0; slot < kShards; ++slot) EXPECT_EQ(east.shards[slot].data, west.shards[slot].data);
}

TEST(RoleChanges, ALinkStopsAFormerSourceOnlyOnceWhateverItsOtherRoles) {
  Simulation simulation(0);
  World& world = simulation.world();
  Cluster &east = world.cluster(0), &west = world.cluster(1);
  const auto run_link = [&] {
    simulation.RunCalmly(Kind::kStandby, 0, [](const Command& own) { return !own.failure().ok(); });
  };
  // A switchover to a third cluster and back leaves such a role.
  const auto drill = [&] {
    ASSERT_TRUE(world.SetRole(east, east.role().Join(kPrimaryRole, {.cluster = "north", .generation = 5}), "").ok());
    world.Settle();
  };
  simulation.Follow();
  ASSERT_TRUE(simulation.RunCalmly(Kind::kPromote, 0)->result()->ok());
  drill();
  run_link();
  ASSERT_TRUE(east.role().YieldsTo(west.role()));

  ASSERT_TRUE(simulation.RunCalmly(Kind::kPromote, 1)->result()->ok());
  run_link();
  ASSERT_TRUE(east.role().writable());
  drill();
  run_link();
  EXPECT_TRUE(east.role().writable() && west.role().writable());
  EXPECT_TRUE(absl::IsFailedPrecondition(*simulation.RunCalmly(Kind::kRejoin, 1)->result()));
}

}  // namespace
}  // namespace skein::admin::simulated
