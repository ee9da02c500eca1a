#include "node/balance/balancer.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <random>

#include "bus/state/slots.h"
#include "node/balance/cluster_testing.h"
#include "storage/base/database_id.h"

namespace skein::node {
namespace {

using enum bus::GroupStage;

// Plays the migrations as well: a job runs until the test ends it.
class BalancerTest : public testing::Test, public SlotMigrations {
 protected:
  absl::StatusOr<std::string> Export(const ExportOrder& order) override {
    MigrationJob job;
    job.name = std::to_string(jobs_.size());
    job.target_id = order.target_id;
    job.slots = order.slots;
    jobs_.insert(jobs_.begin(), job);
    return job.name;
  }
  // The balancer has no business with these.
  absl::Status ExportAll(const std::vector<ExportOrder>&) override { std::abort(); }
  absl::StatusOr<std::string> Import(const std::vector<bus::SlotRange>&) override { std::abort(); }
  void Accept(Call&, SlotFlowRequest) override { std::abort(); }
  void ReviewLogins() override { std::abort(); }
  void CopyFunctions(const std::string&, std::function<void(const absl::Status&)>) override { std::abort(); }
  void CheckOtherDatabases(const std::string&, uint16_t, std::function<void(const absl::Status&)>) override {}
  void PrepareImport(const std::string&, uint16_t, std::function<void(const absl::Status&)>) override { std::abort(); }
  absl::Status AdmitKey(const bus::Topology&, const Config&, uint16_t, uint64_t) override { std::abort(); }
  AttemptFence& attempts() override { std::abort(); }
  void SyncSlot(uint16_t, std::function<void(const absl::Status&)>) override { std::abort(); }
  void AssignSlot(const bus::SetSlotCommand&, std::function<void(bus::OperatorReply)>) override { std::abort(); }
  absl::Status SettleSlot(uint16_t, uint64_t) override { std::abort(); }

  JobSummary Summary() const override { return summary_; }
  std::vector<MemoryReport> MemoryOfGroups(const bus::Topology& topology) override {
    std::vector<MemoryReport> reports(topology.nodes.size());
    for (size_t i = 0; i < reports.size(); ++i) reports[i] = reports_[static_cast<bus::NodeIndex>(i)];
    return reports;
  }
  std::vector<MigrationJob> Jobs() const override { return jobs_; }
  bool Cancel(std::string_view name) override {
    EXPECT_EQ(name, jobs_.front().name);
    jobs_.front().state = MigrationState::kCancelled;
    return true;
  }

  // How many jobs there have been by then.
  size_t Pass(int64_t ms) {
    for (const int64_t end = now_ + ms; now_ < end; now_ += 100) {
      for (const auto& command : balancer_.Tick({cluster_, settings_, now_, has_data_}, *this))
        told_.push_back(command);
    }
    return jobs_.size();
  }
  template <typename Command>
  auto Told() const {
    return std::count_if(told_.begin(), told_.end(), [](const auto& c) { return std::holds_alternative<Command>(c); });
  }
  bool Says(const std::string& line) const {
    return balancer_.Status(cluster_, settings_, /*unserved_keys=*/false).find(line + "\r\n") != std::string::npos;
  }
  bool Waits(MigrationNeed need, bool stalled, const std::string& words) const {
    const MigrationWait wait = balancer_.wait();
    return wait.need == need && wait.stalled == stalled && wait.text.find(words) != std::string::npos;
  }
  void FailNextJob(const std::string& message) {
    while (jobs_.empty() || jobs_[0].ended()) Pass(100);
    jobs_[0].state = MigrationState::kFailed;
    jobs_[0].message = message;
    Pass(100);
  }
  void Follow(size_t replica, bus::NodeIndex primary) {
    cluster_.nodes[replica].primary = false;
    cluster_.nodes[replica].primary_index = primary;
  }

  bus::Topology cluster_ = ClusterOf({{16384}, {0, kFilling}});
  BalanceSettings settings_{.scale = {0, 1, true}, .delay_ms = 3000, .bytes_per_second = 1000};
  int64_t now_ = 1'000'000;
  bool has_data_ = true;
  std::vector<MigrationJob> jobs_;
  JobSummary summary_;
  std::map<bus::NodeIndex, MemoryReport> reports_;
  std::vector<bus::OperatorCommand> told_;
  Balancer balancer_;
};

TEST_F(BalancerTest, EachJoinStartsTheDelayAgain) {
  EXPECT_EQ(Pass(2000), 0u);
  cluster_ = ClusterOf({{16384}, {0, kFilling}, {0, kFilling}});
  EXPECT_EQ(Pass(2900), 0u);
  ASSERT_EQ(Pass(9000), 1u);
  EXPECT_EQ(jobs_[0].slots[0].first, bus::kSlots - Balancer::kSlotsPerJob);
}

TEST_F(BalancerTest, AGroupWithoutItsReplicasGetsNothing) {
  cluster_.nodes[1].stage = kForming;
  EXPECT_EQ(Pass(9000), 0u);
}

TEST_F(BalancerTest, TheRateHoldsAcrossJobs) {
  ASSERT_EQ(Pass(3100), 1u);
  jobs_[0].state = MigrationState::kSuccess;
  jobs_[0].bytes = 5000;
  EXPECT_EQ(Pass(4800), 1u);
  EXPECT_EQ(Pass(300), 2u);
}

TEST_F(BalancerTest, AnOperatorComesFirst) {
  cluster_.migrating = {{1, "b"}};
  EXPECT_EQ(Pass(9000), 0u);
  cluster_.migrating.clear();
  EXPECT_EQ(Pass(2000), 0u);
  ASSERT_TRUE(Export({"b", {{1, 1}}}).ok());
  jobs_[0].state = MigrationState::kSuccess;
  EXPECT_EQ(Pass(2900), 1u);
  ASSERT_EQ(Pass(300), 2u);
  jobs_[0].state = MigrationState::kCancelled;
  EXPECT_EQ(Pass(2900), 2u);
  EXPECT_EQ(Pass(300), 3u);
}

TEST_F(BalancerTest, SwitchingOffCancels) {
  ASSERT_EQ(Pass(4000), 1u);
  settings_.scale.auto_balance = false;
  EXPECT_EQ(Pass(9000), 1u);
  EXPECT_EQ(jobs_[0].state, MigrationState::kCancelled);
  EXPECT_EQ(Told<bus::ScaleCommand>(), 2);
}

TEST_F(BalancerTest, ADrainStartsAtOnceAndTriesAnotherTargetAfterAFailure) {
  settings_.scale.auto_balance = false;
  cluster_ = ClusterOf({{1000, kDraining}, {10}, {10}});
  ASSERT_EQ(Pass(100), 1u);
  jobs_[0].state = MigrationState::kFailed;
  jobs_[0].message = "no\nroom";
  EXPECT_EQ(Pass(400), 1u);
  EXPECT_TRUE(Says("state:draining") && Says("last_error:no room"));
  ASSERT_EQ(Pass(300), 2u);
  EXPECT_NE(jobs_[0].target_id, jobs_[1].target_id);
  cluster_.nodes[0].stage = kNone;
  EXPECT_EQ(Pass(9000), 2u);
  EXPECT_EQ(jobs_[0].state, MigrationState::kCancelled);
  EXPECT_TRUE(Says("state:none") && Says("last_error:"));
}

TEST_F(BalancerTest, ADrainThatDoesNotFitMovesNothing) {
  cluster_ = ClusterOf({{1000, kDraining}, {10}, {10}, {10, kDraining}});
  reports_[0].data = reports_[3].data = 400;
  reports_[1].memory = GroupMemory{.used = 500, .maxmemory = 1000};
  reports_[2] = {.memory = GroupMemory{.used = 700, .replica_maxmemory = 1000}, .current = false};
  EXPECT_EQ(Pass(9000), 0u);
  EXPECT_TRUE(Says("last_error:"));
  reports_[2].current = true;
  EXPECT_EQ(Pass(9000), 0u);
  EXPECT_TRUE(Waits(MigrationNeed::kMemory, true, "the rest of the cluster has no room"));
  EXPECT_EQ(balancer_.wait().peer_id, "c");
  reports_[2].memory->allows_eviction = true;
  EXPECT_EQ(Pass(16000), 1u);
}

// Each slot takes one unit of memory.
TEST_F(BalancerTest, ADrainEndsWheneverTheTargetsHaveRoom) {
  for (uint32_t seed = 0; seed < 30; ++seed) {
    std::mt19937 random(seed);
    const auto below = [&random](uint32_t end) { return static_cast<uint32_t>(random() % end); };
    std::vector<TestGroup> groups = {{0, kDraining}};
    std::vector<uint32_t> room = {0};
    for (uint32_t targets = 1 + below(4); targets != 0; --targets) {
      groups.push_back({1 + below(2000)});
      groups[0].slots += room.emplace_back(below(3) == 0 ? 0 : below(1500));
    }
    jobs_.clear();
    for (int ticks = 0; groups[0].slots != 0; ++ticks) {
      ASSERT_LT(ticks, 20000) << "seed " << seed;
      cluster_ = ClusterOf(groups);
      if (Pass(100) == 0 || jobs_[0].ended()) continue;
      const size_t target = jobs_[0].target_id[0] - 'a';
      const uint32_t slots = bus::CountSlots(jobs_[0].slots);
      jobs_[0].state = slots <= room[target] ? MigrationState::kSuccess : MigrationState::kFailed;
      jobs_[0].message = "the target has no room for the keys (maxmemory)";
      if (slots > room[target]) continue;
      room[target] -= slots;
      groups[target].slots += slots;
      groups[0].slots -= slots;
    }
    cluster_ = ClusterOf(groups);
    Pass(200);
  }
}

TEST_F(BalancerTest, RepeatedFailuresAreAStallUntilAJobSucceeds) {
  settings_.node_timeout_ms = 15000;
  Pass(2000);
  EXPECT_TRUE(Waits(MigrationNeed::kNone, false, "cluster-auto-balance-delay"));
  FailNextJob("the library differs");
  EXPECT_TRUE(Waits(MigrationNeed::kRepair, false, "the library differs"));
  FailNextJob("the library differs");
  FailNextJob("the library differs");
  ASSERT_EQ(Pass(9000), 4u);
  EXPECT_TRUE(Waits(MigrationNeed::kRepair, true, "the library differs"));
  jobs_[0].state = MigrationState::kSuccess;
  Pass(100);
  EXPECT_EQ(balancer_.wait().text, "");
}

TEST_F(BalancerTest, EachLongWaitSaysWhatItNeeds) {
  settings_.node_timeout_ms = 15000;
  const auto stalls = [this](MigrationNeed need, const std::string& words) {
    Pass(9000);
    EXPECT_TRUE(Waits(need, false, words)) << balancer_.wait().text;
    Pass(2000);
    EXPECT_TRUE(Waits(need, true, words)) << balancer_.wait().text;
  };
  cluster_.migrating = {{7, "b"}};
  stalls(MigrationNeed::kRepair, "migration of slot 7");
  cluster_.migrating.clear();
  settings_.scale.auto_balance = false;
  stalls(MigrationNeed::kConfiguration, "cluster-auto-balance yes");
  cluster_ = ClusterOf({{8192, kDraining}, {8192}});
  cluster_.nodes[1].pfail = true;
  stalls(MigrationNeed::kNodes, "a reachable primary");
  cluster_ = ClusterOf({{16384}});
  cluster_.nodes[0].leaving = true;
  stalls(MigrationNeed::kNodes, "a replica that stays to take over");
  settings_.scale = {2, 1, true};
  cluster_ = ClusterOf({{0, kForming}, {16384}});
  stalls(MigrationNeed::kNodes, "cluster-replicas");
  cluster_ = ClusterOf({{16384}, {0}, {0}});
  stalls(MigrationNeed::kNodes, "2 shards need 4, and there are 3");
  summary_.waiting = "replica c has not caught up";
  stalls(MigrationNeed::kRepair, summary_.waiting);
  cluster_.transfers = {{"name", bus::TransferStage::kGiven, {}}};
  stalls(MigrationNeed::kNodes, "cutover of migration name");
}

TEST_F(BalancerTest, FailuresOfAnOperatorsJobsAreReportedForAMinute) {
  cluster_ = ClusterOf({{8192}, {8192}});
  summary_ = {.failed = 2, .failed_in_a_row = 2, .last_error = "refused", .last_target_id = "b"};
  Pass(1000);
  EXPECT_EQ(balancer_.wait().text, "");
  summary_.failed = summary_.failed_in_a_row = 3;
  Pass(59000);
  EXPECT_TRUE(Waits(MigrationNeed::kRepair, true, "refused"));
  Pass(2000);
  EXPECT_EQ(balancer_.wait().text, "");
}

TEST_F(BalancerTest, FillingEndsWithTheShare) {
  cluster_ = ClusterOf({{8191, kFilling}, {8193}});
  Pass(100);
  EXPECT_EQ(Told<bus::MarkCommand>(), 0);
  cluster_ = ClusterOf({{8192, kFilling}, {8192}});
  Pass(100);
  EXPECT_EQ(Told<bus::MarkCommand>(), 1);
}

TEST_F(BalancerTest, AReplicaWithDataSucceedsAPrimaryThatLeaves) {
  cluster_ = ClusterOf({{0}, {16384}});
  Follow(0, 1);
  cluster_.nodes[1].leaving = true;
  has_data_ = false;
  Pass(1000);
  EXPECT_EQ(Told<bus::FailoverCommand>(), 0);
  has_data_ = true;
  Pass(9000);
  EXPECT_EQ(Told<bus::FailoverCommand>(), 1);
}

TEST_F(BalancerTest, AReplicaIsDrainedWhenAnotherHasItsPlace) {
  settings_.scale.primaries = 1;
  cluster_ = ClusterOf({{0}, {16384}, {0}});
  Follow(0, 1);
  Follow(2, 1);
  cluster_.nodes[0].leaving = cluster_.nodes[2].loading = true;
  EXPECT_TRUE(Says("state:draining"));
  cluster_.nodes[2].loading = false;
  EXPECT_TRUE(Says("state:drained"));
}

TEST_F(BalancerTest, AShardIsNotDrainedBeforeTheLastOwnerHasNamedItsVoters) {
  cluster_ = ClusterOf({{0, kDraining}, {16384}, {0, kDraining}});
  Pass(9000);
  EXPECT_TRUE(Says("waiting_for:another node to vote in its place"));
  cluster_.electorates = {{1, {1}}};
  Pass(500);
  EXPECT_TRUE(Says("state:draining"));
  Pass(2000);
  EXPECT_TRUE(Says("state:drained"));
}

TEST_F(BalancerTest, AShardStillVotesJustAfterItsLastSlotHasMoved) {
  cluster_ = ClusterOf({{1, kDraining}, {16382}, {1, kDraining}});
  Pass(100);
  cluster_ = ClusterOf({{0, kDraining}, {16384}, {0, kDraining}});
  cluster_.electorates = {{1, {1}}};
  EXPECT_TRUE(Says("state:draining"));
  Pass(2000);
  EXPECT_TRUE(Says("state:drained"));
}

TEST_F(BalancerTest, UnderQuorumANodeIsDrainedWhenOthersAreInSyncAndVote) {
  settings_.scale.primaries = 1;
  cluster_ = ClusterOf({{0}, {16384}, {0}});
  Follow(0, 1);
  Follow(2, 1);
  cluster_.nodes[0].leaving = true;
  bus::ShardConfiguration& group = cluster_.quorum.groups.emplace_back();
  group = {cluster_.nodes[2].shard_id(), 1, 0, 1, /*members=*/{0, 1}, /*voters=*/{0, 1, 2}};
  EXPECT_TRUE(Says("waiting_for:another replica to take its place"));
  group.members.push_back(2);
  EXPECT_TRUE(Says("waiting_for:another node to vote in its place"));
  group.voters = {1};
  EXPECT_TRUE(Says("state:drained"));
}

class WholeBalanceTest : public BalancerTest {
 protected:
  static constexpr uint64_t kSlotBytes = 10'000;

  // `sizes` gives the size of each whole database as a number of average slots.
  void Begin(const std::vector<TestGroup>& groups, const std::map<uint32_t, uint64_t>& sizes) {
    cluster_ = ClusterOf(groups);
    for (size_t i = 0; i < groups.size(); ++i) {
      const auto node = static_cast<bus::NodeIndex>(i);
      for (const bus::SlotRange range : cluster_.nodes[i].slots)
        std::fill_n(cluster_.owner.begin() + range.first, groups[i].slots, node);
      reports_[node].sharded_data = groups[i].slots * kSlotBytes;
      for (const auto& [number, size] : sizes) reports_[node].whole_databases[number] = size * kSlotBytes;
    }
    for (const auto& size : sizes)
      cluster_.databases.Merge(bus::DatabasePlacement{.database = size.first, .change = 1, .whole = true});
  }
  // Ends every job for a minute. The target `refusing` has no room for database 0.
  void Balance(const std::string& refusing = "") {
    for (int tick = 0; tick < 600; ++tick) {
      if (Pass(100) == 0 || jobs_[0].ended()) continue;
      const bus::SlotSet moved = bus::ToSet(jobs_[0].slots);
      if (moved[0] && jobs_[0].target_id == refusing) {
        FailNextJob("the target has no room for the keys");
        continue;
      }
      jobs_[0].state = MigrationState::kSuccess;
      const auto to = static_cast<bus::NodeIndex>(jobs_[0].target_id[0] - 'a');
      for (uint32_t slot = 0; slot < bus::kSlots; ++slot) {
        if (moved[slot]) cluster_.owner[slot] = to;
      }
      for (bus::TopologyNode* node : {&cluster_.nodes[0], &cluster_.nodes[to]}) {
        node->slots = bus::ToRanges(bus::ToSet(node->slots) ^ moved);
        node->slot_count = bus::CountSlots(node->slots);
      }
    }
  }
  int OwnerOf(uint32_t number) const { return cluster_.owner[storage::WholeSlot(number)]; }
};

TEST_F(WholeBalanceTest, AFillSeparatesDatabasesAndCountsTheirSizes) {
  Begin({{16384}, {0, kFilling}}, {{1, 3000}, {2, 1000}});
  Balance();
  EXPECT_EQ(OwnerOf(1), 0);
  EXPECT_EQ(OwnerOf(2), 1);
  EXPECT_EQ(cluster_.me().slot_count, 8192u - 1000);
}

TEST_F(WholeBalanceTest, AShardKeepsHalfOfItsShare) {
  Begin({{16384}, {0, kFilling}}, {{1, 1'000'000}});
  Balance();
  EXPECT_EQ(cluster_.me().slot_count, 4096u);
}

TEST_F(WholeBalanceTest, ADrainAvoidsAShardThatHasADatabase) {
  Begin({{6384, kDraining}, {5000}, {5000}}, {{0, 2000}, {1, 1000}});
  Balance();
  EXPECT_EQ(OwnerOf(0), 2);
  EXPECT_EQ(cluster_.nodes[2].slot_count, 8192u - 500);
}

TEST_F(WholeBalanceTest, ATargetThatRefusesADatabaseTakesOtherSlots) {
  Begin({{6384, kDraining}, {5000}, {5000}}, {{0, 2000}});
  Balance("b");
  EXPECT_EQ(OwnerOf(0), 2);
  EXPECT_EQ(cluster_.nodes[1].slot_count, 8192u + 1000);
}

TEST_F(WholeBalanceTest, ARefusedDatabaseIsRetriedAfterTheOtherSlots) {
  Begin({{6384, kDraining}, {10000}}, {{0, 2000}});
  Balance("b");
  EXPECT_EQ(cluster_.me().slot_count, 1u);
  Balance();
  EXPECT_EQ(cluster_.me().slot_count, 0u);
}

}  // namespace
}  // namespace skein::node
