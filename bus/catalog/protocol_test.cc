#include "bus/catalog/protocol.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "bus/catalog/network_testing.h"
#include "gtest/gtest.h"

namespace skein::bus::catalog {
namespace {

// A cluster whose nodes have finished probing each other.
class QuietCatalog : public MemoryNetwork {
 public:
  explicit QuietCatalog(int nodes, uint64_t seed = 1) : MemoryNetwork(nodes, seed) {
    Run(500 + 4 * nodes);
    messages = bytes = 0;
  }

  // The request must succeed, and be in effect on its node by then.
  void Put(int n, const std::string& key) {
    ++open_;
    const auto change = [key](const Entries&, bool) { return Changes{{key, ValueOf("on")}}; };
    const auto done = [this, n, key](const absl::Status& status) {
      --open_;
      EXPECT_EQ(status, absl::OkStatus()) << n;
      EXPECT_TRUE(at(n).host.entries.contains(key)) << n;
      fewest_copies = std::min(fewest_copies, CountCopies(key));
    };
    at(n).protocol->Submit({std::hash<std::string>()(key), change, done});
  }
  void PutOnAllFrom(int first) {
    for (int n = first; n < size(); ++n) Put(n, "user");
  }
  bool AwaitReplies(int64_t ms) {
    return RunUntil(ms, [this] { return open_ == 0; });
  }
  int CountCopies(const std::string& key) {
    int copies = 0;
    for (int n = 0; n < size(); ++n) copies += at(n).host.entries.contains(key) ? 1 : 0;
    return copies;
  }
  bool AwaitVoter(int voter) {
    return RunUntil(3000, [&] {
      const State& seen = state(voter);
      const auto found = seen.voters.find(Id(voter));
      return found != seen.voters.end() && found->second == at(voter).protocol->saved().token &&
             seen.former_voters.empty();
    });
  }

  int fewest_copies = size();  // at the time of any reply

 private:
  int open_ = 0;
};

class CatalogGrowthTest : public ::testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(FewNodes, CatalogGrowthTest, ::testing::Values(10, 40));
INSTANTIATE_TEST_SUITE_P(ManyNodes, CatalogGrowthTest, ::testing::Values(100));

TEST_P(CatalogGrowthTest, OneChangeHasAConstantCostForEachNode) {
  QuietCatalog cluster(GetParam());
  cluster.Put(3, "user");
  ASSERT_TRUE(cluster.AwaitReplies(100));
  cluster.Run(2500);
  EXPECT_LE(cluster.messages / cluster.size(), 8u);
  EXPECT_LE(cluster.bytes / cluster.size(), 700u);
}

TEST_P(CatalogGrowthTest, AChangeThatIsSentToAllNodesTakesTwoRounds) {
  QuietCatalog cluster(GetParam());
  cluster.PutOnAllFrom(0);
  ASSERT_TRUE(cluster.AwaitReplies(200));
  cluster.Run(2500);
  EXPECT_EQ(cluster.fewest_copies, cluster.size());
  EXPECT_LE(cluster.state(0).serial, 2u);
  EXPECT_LE(cluster.messages / cluster.size(), 20u);
  for (int n = 0; n < cluster.size(); ++n) EXPECT_TRUE(cluster.at(n).host.late.empty()) << n;
}

TEST_P(CatalogGrowthTest, ANewVoterHasAConstantCostForEachNode) {
  QuietCatalog cluster(GetParam());
  cluster.at(3).host.disk.clear();
  cluster.Restart(3);
  ASSERT_TRUE(cluster.AwaitVoter(3));
  cluster.Run(2000);
  EXPECT_LE(cluster.bytes / cluster.size(), 2000u);
  for (int n = 0; n < cluster.size(); ++n) EXPECT_EQ(cluster.at(n).host.Load().state.voters, cluster.state(3).voters);
}

TEST_P(CatalogGrowthTest, AfterARestartOfAllNodesEachPairComparesOnce) {
  MemoryNetwork cluster(GetParam());
  std::map<int, int> first_probes;
  cluster.drops = [&](int, int to) {
    if (cluster.now == Protocol::kBusyTickMs) ++first_probes[to];
    return false;
  };
  cluster.Run(2000);
  // Only the last probes cross each other.
  EXPECT_LE(cluster.messages / cluster.size(), cluster.size() + 34u);
  for (int n = 0; n < cluster.size(); ++n) {
    ASSERT_LE(first_probes[n], 16);
    EXPECT_TRUE(cluster.at(n).protocol->Informed());
    EXPECT_EQ(cluster.at(n).host.disk.size(), 1u);
  }
}

TEST(CatalogTurnsTest, DifferentChangesDoNotCollide) {
  QuietCatalog cluster(24);
  for (int n = 0; n < 24; ++n) cluster.Put(n, "user " + std::to_string(n));
  ASSERT_TRUE(cluster.AwaitReplies(2000));
  EXPECT_EQ(cluster.state(0).version.round, 1u + 24);
  EXPECT_LE(cluster.messages, 8u * 24 * 24);
}

TEST(CatalogTurnsTest, AnInvalidRequestIsRefusedByAllNodesAfterTwoRounds) {
  QuietCatalog cluster(24);
  int refused = 0;
  for (int n = 0; n < 24; ++n) {
    cluster.at(n).protocol->Submit({1, [](const Entries&, bool) { return absl::InvalidArgumentError("no"); },
                                    [&](const absl::Status& status) { refused += absl::IsInvalidArgument(status); }});
  }
  ASSERT_TRUE(cluster.RunUntil(200, [&] { return refused == 24; }));
  EXPECT_LE(cluster.state(0).version.round, 1u + 2);
}

TEST(CatalogTurnsTest, RequestsSucceedWheneverTheCoordinatorFails) {
  const std::map<std::string, std::function<void(QuietCatalog&)>> faults = {
      {"frozen", [](QuietCatalog& cluster) { cluster.at(0).frozen = true; }},
      {"cannot send", [](QuietCatalog& cluster) { cluster.drops = [](int from, int) { return from == 0; }; }},
      {"cannot receive", [](QuietCatalog& cluster) { cluster.drops = [](int, int to) { return to == 0; }; }},
      {"full disk", [](QuietCatalog& cluster) { cluster.at(0).host.disk_full = true; }},
      {"restarted", [](QuietCatalog& cluster) { cluster.Restart(0); }},
  };
  for (const auto& [name, fault] : faults) {
    for (const int64_t after_ms : {0, 10, 20, 30}) {
      SCOPED_TRACE(name + " after " + std::to_string(after_ms));
      QuietCatalog cluster(12);
      cluster.PutOnAllFrom(1);
      cluster.Run(after_ms);
      fault(cluster);
      // Each round waits two seconds for a member that is silent but counts as reachable.
      ASSERT_TRUE(cluster.AwaitReplies(6000));
      EXPECT_LE(cluster.state(1).serial, 3u);
      EXPECT_GE(cluster.fewest_copies, 11);
    }
  }
}

// A node that is saving answers nothing, which must not make the others give up their turns and compete.
TEST(CatalogTurnsTest, SlowDisksDoNotMakeRoundsCollide) {
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    const int64_t save_ms = seed % 3 == 2 ? 1000 : 700;
    SCOPED_TRACE(seed);
    QuietCatalog cluster(12, seed);
    cluster.latency_ms = seed % 2 == 0 ? 100 : 0;
    // One third, two thirds or all of the disks are slow.
    for (int n = 0; n < 12; ++n) cluster.at(n).host.save_ms = cluster.random.Below(3) <= seed % 3 ? save_ms : 0;
    cluster.PutOnAllFrom(0);
    EXPECT_TRUE(cluster.AwaitReplies(4 * (4 * save_ms + 6 * cluster.latency_ms)));
  }
}

TEST(CatalogTurnsTest, AMemberThatCannotUseItsTurnLosesIt) {
  for (const bool frozen : {false, true}) {
    QuietCatalog cluster(12);
    cluster.at(1).protocol->Submit({1, [](const Entries&, bool) { return Changes(); }, [](const absl::Status&) {}});
    cluster.at(1).frozen = frozen;
    cluster.drops = [](int from, int to) { return from == 1 && to != 0; };
    cluster.PutOnAllFrom(2);
    ASSERT_TRUE(cluster.AwaitReplies(frozen ? 4000 : 6000));
    EXPECT_LE(cluster.state(2).serial, 2u);
  }
}

TEST(CatalogTurnsTest, ARequestSucceedsIfNoCoordinatorAnswersInTime) {
  QuietCatalog cluster(21);
  for (int n = 0; n < 10; ++n) cluster.at(n).frozen = true;
  cluster.Put(20, "user");
  EXPECT_TRUE(cluster.AwaitReplies(7000));
}

// Node 2 has a ticket and the version of node 1's round, but learns only after a later change that it was chosen.
TEST(CatalogTurnsTest, ARoundDoesNotAnswerARequestThatIsNewerThanTheTicket) {
  QuietCatalog cluster(5);
  cluster.Put(1, "first");
  cluster.Put(2, "first");
  ASSERT_TRUE(cluster.RunUntil(100, [&] { return cluster.CountCopies("first") == 5; }));
  cluster.at(2).frozen = true;
  cluster.Put(3, "second");
  cluster.Run(4500);
  ASSERT_EQ(cluster.CountCopies("second"), 4);
  bool seen = false;
  const auto read = [&](const Entries& entries, bool) {
    seen = entries.contains("second");
    return Changes();
  };
  cluster.at(2).protocol->Submit({1, read, [](const absl::Status&) {}});
  cluster.at(2).frozen = false;
  EXPECT_TRUE(cluster.RunUntil(1000, [&] { return seen; }));
}

// Requests either read a counter or increment it. None may see less than an earlier reply has shown.
TEST(CatalogTurnsTest, RequestsAreLinearizableUnderFaults) {
  for (uint64_t seed = 1; seed <= 2 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    QuietCatalog cluster(5, seed);
    cluster.unreliable = true;
    int highest = 0, replies = 0;
    std::map<int, int> increments_to;
    for (uint64_t step = 0; step < 400; ++step) {
      const int n = static_cast<int>(cluster.random.Below(5));
      if (step % 20 == 0) cluster.drops = [n, step](int from, int to) { return (step % 40 == 0 ? from : to) == n; };
      if (step % 20 == 8) cluster.drops = nullptr;
      if (step % 50 == 0) cluster.Restart(n);
      const int added = cluster.random.Below(4) == 0 ? 1 : 0;
      const auto value = std::make_shared<int>();
      const auto change = [added, value](const Entries& entries, bool) {
        *value = added + (entries.empty() ? 0 : std::stoi(*entries.at("counter")));
        return Changes{{"counter", ValueOf(std::to_string(*value))}};
      };
      const auto done = [&, added, value, before = highest](const absl::Status& status) {
        if (!status.ok()) return;
        EXPECT_GE(*value, before + added);
        increments_to[*value] += added;
        EXPECT_LE(increments_to[*value], 1);
        highest = std::max(highest, *value);
        ++replies;
      };
      cluster.at(n).protocol->Submit({step, change, done});
      cluster.Run(static_cast<int64_t>(cluster.random.Below(600)));
    }
    EXPECT_GT(replies, 300);
  }
}

TEST(CatalogProbesTest, MembersThatTheProposerCannotReachGetTheChangeFromOthers) {
  QuietCatalog cluster(30);
  cluster.drops = [](int from, int to) { return from == 0 && to >= 20; };
  cluster.Put(0, "user");
  ASSERT_TRUE(cluster.RunUntil(4000, [&] { return cluster.CountCopies("user") == 30; }));
  for (int n = 0; n < 30; ++n) EXPECT_EQ(cluster.at(n).host.late.contains("user"), n >= 20) << n;
}

TEST(CatalogProbesTest, VotersChangeAlthoughTheLowestMembersCannotSave) {
  QuietCatalog cluster(30);
  cluster.at(0).host.disk_full = cluster.at(1).host.disk_full = true;
  cluster.Put(9, "user");
  ASSERT_TRUE(cluster.AwaitReplies(100));
  cluster.at(20).host.disk.clear();
  cluster.Restart(20);
  EXPECT_TRUE(cluster.AwaitVoter(20));
}

}  // namespace
}  // namespace skein::bus::catalog
