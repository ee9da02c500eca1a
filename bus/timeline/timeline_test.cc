#include "bus/timeline/timeline.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "bus/timeline/file.h"
#include "bus/timeline/query.h"
#include "bus/timeline/timeline_testing.h"
#include "gmock/gmock.h"

namespace skein::bus::timeline {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Timelines that exchange messages in virtual time.
class TestCluster {
 public:
  struct Member {
    Topology topology;
    std::unique_ptr<Timeline> timeline;
    int64_t skew_ms = 0;
    bool cut_off = false;
    size_t received = 0;
  };

  explicit TestCluster(int size) : members(size) {
    for (int i = 0; i < size; ++i) {
      members[i].topology = TestTopology(size, i);
      Start(i);
    }
    Run(5000);
  }

  void Start(int i) {
    const auto send = [this, i](const std::vector<std::string>& ids, const std::string& bytes) {
      for (const std::string& id : ids) network_.push_back({i, std::stoi(id), bytes});
    };
    members[i].timeline =
        std::make_unique<Timeline>(std::make_shared<Topology>(members[i].topology), send, ++seed_, now(i));
  }

  void Change(int i, const std::function<void(Topology&)>& change) {
    change(members[i].topology);
    at(i).OnTopology(std::make_shared<Topology>(members[i].topology), now(i));
  }

  void Flag(int observer, int node, bool fail) {
    Change(observer, [&](Topology& t) { std::ranges::find(t.nodes, TestId(node), &TopologyNode::id)->fail = fail; });
  }

  void Set(int i, const std::string& what) { at(i).OnChange({.user = "u", .address = "a", .action = what}, now(i)); }

  void Run(int64_t ms) {
    for (const int64_t end = mono_ms_ + ms; mono_ms_ < end; mono_ms_ += 100) {
      for (int i = 0; i < std::ssize(members); ++i) at(i).Tick(now(i));
      for (; !network_.empty(); network_.pop_front()) {
        const auto& [from, to, bytes] = network_.front();
        if (members[from].cut_off || members[to].cut_off) continue;
        members[to].received += bytes.size();
        at(to).OnMessage(TestId(from), bytes, now(to));
      }
    }
  }

  // Oldest first.
  std::vector<std::string> Texts(int i, const Query& query) {
    const Entries entries = Select(at(i).entries().List(), members[i].topology, query).value();
    std::vector<std::string> texts;
    for (const EntryPtr& entry : entries) texts.insert(texts.begin(), entry->text());
    return texts;
  }

  bool Agrees() {
    return std::ranges::all_of(members, [&](const Member& m) {
      return m.timeline->entries().Fingerprints() == at(0).entries().Fingerprints();
    });
  }

  Timeline& at(int i) { return *members[i].timeline; }
  Now now(int i) const { return {mono_ms_, 1'800'000'000'000 + mono_ms_ + members[i].skew_ms}; }

  std::vector<Member> members;

 private:
  struct Packet {
    int from, to;
    std::string bytes;
  };

  std::deque<Packet> network_;
  int64_t mono_ms_ = 100'000;
  uint64_t seed_ = 0;
};

TEST(Timeline, NamesUnreachableNodesOnceInEachOutage) {
  TestCluster cluster(5);
  for (const bool down : {true, false, true}) {
    for (int i = 0; i < 2; ++i) {
      cluster.Change(i, [down](Topology& t) {
        t.ok = !down;
        for (size_t lost = 2; lost < 5; ++lost) t.nodes[lost].pfail = down;
      });
    }
    cluster.Run(5000);
  }
  std::vector<std::string> texts = cluster.Texts(1, {.kinds = {"state"}});
  std::erase_if(texts, [](const std::string& text) { return text.find("unreachable") == std::string::npos; });
  EXPECT_EQ(texts, std::vector<std::string>(2, "kv-2, kv-3 and kv-4 are unreachable, as seen by kv-0."));
}

// Node `number` owns 100 slots from 100 times its number, in a shard of its own.
void GiveEachNodeSlots(Topology& t) {
  for (size_t i = 0; i < t.nodes.size(); ++i) {
    TopologyNode& node = t.nodes[i];
    const auto first = static_cast<uint16_t>(100 * std::stoi(node.id()));
    node.SetIdentity({.id = node.id(), .shard_id = node.id(), .ip = node.ip(), .name = node.name()});
    node.slots = {{first, static_cast<uint16_t>(first + 99)}};
    std::fill_n(t.owner.begin() + first, 100, static_cast<NodeIndex>(i));
  }
}

TEST(Timeline, AShardsOutageHasItsStartItsEndAndItsSlots) {
  TestCluster cluster(4);
  for (int i = 0; i < 4; ++i) cluster.Change(i, GiveEachNodeSlots);
  const auto link = [&](bool up, int64_t ms) {
    for (int i = 0; i < 3; ++i) cluster.Change(i, [up](Topology& t) { t.nodes[3].link_up = up; });
    cluster.Run(ms);
  };
  link(false, 1000);
  link(true, 5000);
  const int64_t began_ms = cluster.now(0).unix_ms;
  link(false, 11'000);
  link(true, 5000);
  const Entries entries = Select(cluster.at(1).entries().List(), cluster.members[1].topology, {.count = 3}).value();
  EXPECT_EQ(entries[0]->text(), "kv-3 serves 100 slots (300-399) again. The outage lasted 11.0 s.");
  EXPECT_EQ(entries[1]->text(),
            "No node serves 100 slots (300-399), as seen by kv-0: their primary kv-3 is unreachable.");
  EXPECT_EQ(entries[1]->unix_ms(), began_ms);
  EXPECT_THAT(entries[2]->text(), ::testing::EndsWith("restarted."));
}

TEST(Timeline, NothingIsUpAgainWhileThePrimaryWaitsForItsCopy) {
  TestCluster cluster(5);
  const auto change = [&](const std::function<void(Topology&)>& edit) {
    for (int i = 0; i < 3; ++i) cluster.Change(i, edit);
    cluster.Run(5000);
  };
  const auto ends = [&] {
    return std::ranges::count_if(cluster.Texts(1, {.kinds = {"state"}}),
                                 [](const std::string& text) { return text.find("again") != std::string::npos; });
  };
  change([](Topology& t) {
    GiveEachNodeSlots(t);
    t.quorum.groups = {{.shard_id = t.nodes[3].shard_id(), .number = 1, .primary = 3, .members = {3, 4}, .voters = {}}};
  });
  change([](Topology& t) { t.ok = t.nodes[3].link_up = t.nodes[4].link_up = false; });
  change([](Topology& t) { t.ok = true; });
  change([](Topology& t) { t.nodes[3].link_up = true; });
  EXPECT_EQ(ends(), 0);
  change([](Topology& t) { t.quorum.groups[0].number = 2; });
  EXPECT_EQ(ends(), 2);
}

TEST(Timeline, ASurvivorNamesTheOthersBeforeTheNodeTimeout) {
  TestCluster cluster(3);
  cluster.Change(0, GiveEachNodeSlots);
  cluster.Change(0, [](Topology& t) { t.nodes[1].link_up = t.nodes[2].link_up = false; });
  cluster.Run(5000);
  const std::vector<std::string> texts = cluster.Texts(0, {.kinds = {"state"}});
  EXPECT_THAT(texts, ::testing::Contains("kv-1 and kv-2 are unreachable, as seen by kv-0."));
  EXPECT_THAT(texts, ::testing::Contains(::testing::StartsWith("No node serves 200 slots (100-299), as seen by kv-0")));
}

TEST(Timeline, OnlySomeNodesReportFailuresThatAllHave) {
  constexpr int kNodes = 24;
  TestCluster cluster(kNodes);
  for (int i = 0; i < kNodes; ++i) cluster.at(i).OnClients("fail with OOM", true, cluster.now(i));
  cluster.Run(15'000);
  EXPECT_EQ(cluster.Texts(0, {.kinds = {"clients"}}).size(), Symptoms::kEnough);
  cluster.at(23).OnClients("no longer fail with OOM", false, cluster.now(23));
  cluster.Run(4000);
  EXPECT_EQ(cluster.Texts(0, {.kinds = {"clients"}}).back(), "Clients of kv-23 no longer fail with OOM.");
}

TEST(Timeline, RecordsAFailureOnceEvenIfObserversCannotTalk) {
  TestCluster cluster(5);
  cluster.members[0].cut_off = cluster.members[2].cut_off = true;
  for (const bool fail : {true, false, true}) {
    for (int i = 0; i < 4; ++i) cluster.Flag(i, 4, fail);
    cluster.Run(3000);
  }
  const Query query{.kinds = {"fail", "return"}};
  const auto expected = ElementsAre("kv-4 was marked as failed.", "kv-4 is back.", "kv-4 was marked as failed.");
  EXPECT_THAT(cluster.Texts(3, query), expected);
  cluster.members[0].cut_off = cluster.members[2].cut_off = false;
  cluster.Run(20'000);
  EXPECT_TRUE(cluster.Agrees());
  EXPECT_THAT(cluster.Texts(3, query), expected);
}

TEST(Timeline, ObserversThatDisagreeDoNotTakeTurns) {
  TestCluster cluster(3);
  for (int round = 0; round < 10; ++round) {
    cluster.Flag(0, 2, true);
    cluster.Flag(1, 2, false);
    cluster.Run(2000);
  }
  EXPECT_EQ(cluster.Texts(1, {.kinds = {"fail", "return"}}).size(), 1u);
}

TEST(Timeline, AFloodDisplacesOnlyItsOwnKindAndNodesStillAgree) {
  TestCluster cluster(3);
  cluster.at(0).OnMigration({TestId(0), TestId(1), {{1, 5}, {9, 9}}, 1500}, cluster.now(0));
  cluster.members[1].cut_off = true;
  for (int i = 0; i < 600; ++i) {
    cluster.Set(i % 2, std::to_string(i));
    if (i % 100 == 0) cluster.Run(100);
  }
  cluster.members[1].cut_off = false;
  cluster.Start(2);
  cluster.Run(20'000);
  EXPECT_TRUE(cluster.Agrees());
  EXPECT_EQ(cluster.Texts(2, {.kinds = {"config"}}).size(), kSectionEntries);
  EXPECT_THAT(cluster.Texts(2, {.kinds = {"migration"}, .nodes = {"10.0.0.1:7001"}}),
              ElementsAre("kv-0 moved 6 slots (1-5, 9) to kv-1 in 1.5 s."));
  const Entries shown = Highlights(cluster.at(2).entries().List());
  EXPECT_LT(shown.size(), kSectionEntries);
  EXPECT_TRUE(std::ranges::any_of(shown, [](const EntryPtr& entry) { return entry->kind() == "migration"; }));
}

TEST(Timeline, WrongClocksDoNotReorderEvents) {
  TestCluster cluster(5);
  cluster.members[0].skew_ms = 86'400'000;
  cluster.members[2].skew_ms = -3'600'000;
  cluster.Run(60'000);
  for (int i = 0; i < 3; ++i) {
    cluster.Set(i, "acted");
    const int64_t right_ms = cluster.now(4).unix_ms;
    cluster.Run(100);
    EXPECT_EQ(cluster.at(4).entries().List()[0]->unix_ms(), right_ms);
  }
}

TEST(Timeline, LateAnswersDoNotSetTheClock) {
  ClusterClock clock;
  for (int i = 0; i < 4; ++i) clock.AddSample(TestId(i), 5000, 0, 60'000);
  EXPECT_EQ(clock.UnixTime({60'000, 65'000}), 65'000);
}

TEST(Timeline, AnIdleClusterOf120SendsAFewBytesASecond) {
  TestCluster cluster(120);
  ASSERT_TRUE(cluster.Agrees());
  for (auto& member : cluster.members) member.received = 0;
  cluster.Run(20'000);
  size_t bytes = 0;
  for (const auto& member : cluster.members) bytes += member.received;
  EXPECT_LT(bytes / 120 / 20, 10u);
}

TEST(Timeline, CountsRepetitionsAndKeepsTextsOnOneLine) {
  TestCluster cluster(2);
  for (int i = 0; i < 3; ++i) {
    cluster.Set(0, "a\nb" + std::string(5000, 'x'));
    cluster.Run(100);
  }
  EXPECT_THAT(cluster.Texts(1, {.kinds = {"config"}}), ElementsAre(::testing::StartsWith("User u at a a?bxx")));
  EXPECT_EQ(cluster.at(1).entries().List()[0]->times(), 3u);
}

TEST(Timeline, AFailoverHasTheCauseOfItsRequestUnlessThatIsOver) {
  const auto text = [](int64_t wait_ms, FailoverCause seen) {
    TestCluster cluster(2);
    cluster.at(1).OnFact({Fact::Type::kFailoverAsked, FailoverCause::kDrain}, cluster.now(1));
    cluster.Run(100);
    cluster.at(1).OnFact({Fact::Type::kFailoverAsked, FailoverCause::kHandedOver}, cluster.now(1));
    cluster.Run(wait_ms);
    cluster.at(1).OnFact({Fact::Type::kElected, seen, TestId(0), cluster.now(1).mono_ms - 2000}, cluster.now(1));
    cluster.Change(1, [](Topology& t) { t.nodes[0].primary = false; });
    cluster.Run(100);
    cluster.Change(1, [](Topology& t) { t.nodes[0].primary = true; });
    return cluster.Texts(1, {.kinds = {"failover"}}).at(0);
  };
  const std::string start = "kv-1 replaced kv-0 as primary because kv-0 ";
  EXPECT_EQ(text(100, FailoverCause::kUnusable), start + "was being drained. The failover took 300 ms.");
  EXPECT_EQ(text(100, FailoverCause::kSilent), start + "had stopped responding. The failover took 2.1 s.");
  EXPECT_EQ(text(9000, FailoverCause::kStalled), start + "had stalled. The failover took 2.1 s.");
}

TEST(Timeline, OnlyAnUnplannedRequestCountsFromAnEarlierFault) {
  const auto text = [](FailoverCause asked) {
    TestCluster cluster(2);
    const Now now = cluster.now(1);
    cluster.at(1).OnFact({Fact::Type::kFailoverAsked, asked}, now);
    cluster.at(1).OnFact({Fact::Type::kElected, FailoverCause::kSilent, TestId(0), now.mono_ms - 2000, "", true}, now);
    cluster.Change(1, [](Topology& t) { t.nodes[0].primary = false; });
    cluster.Run(100);
    cluster.Change(1, [](Topology& t) { t.nodes[0].primary = true; });
    return cluster.Texts(1, {.kinds = {"failover"}}).at(0);
  };
  const std::string start = "kv-1 replaced kv-0 as primary ";
  EXPECT_EQ(text(FailoverCause::kForced), start + "by CLUSTER FAILOVER FORCE. The failover took 2.1 s.");
  EXPECT_EQ(text(FailoverCause::kRequested), start + "in a manual failover. The failover took 100 ms.");
}

TEST(Timeline, TheRestartOfAShardIsAWarningEvenIfThePrimaryStays) {
  TestCluster cluster(2);
  const Now now = cluster.now(1);
  cluster.at(1).OnFact({Fact::Type::kFailoverAsked, FailoverCause::kLostData}, now);
  cluster.at(1).OnFact({Fact::Type::kFailoverAsked, FailoverCause::kLostData, "", 0, "started again"}, now);
  cluster.at(1).OnFact({Fact::Type::kElected, FailoverCause::kForgotten, TestId(1), now.mono_ms}, now);
  cluster.Change(1, [](Topology& t) { t.nodes[0].primary = true; });
  EXPECT_THAT(cluster.Texts(1, {.kinds = {"failover"}}),
              ElementsAre("kv-1 started again. Acknowledged writes may be lost."));
}

TEST(Timeline, AResetNodeForgetsItsClusterAndIgnoresTheOldFile) {
  TestCluster cluster(2);
  const proto::TimelineFile file = DecodeFile(EncodeFile("cluster", cluster.at(0).entries().List())).value();
  ASSERT_EQ(file.entries_size(), 2);
  cluster.members[0].cut_off = true;
  cluster.Change(0, [](Topology& t) {
    t.nodes.resize(1);
    t.cluster_id.clear();
    t.ok = false;
  });
  cluster.at(0).OnLoaded(file);
  cluster.Run(5000);
  EXPECT_THAT(cluster.Texts(0, {}), IsEmpty());
}

TEST(Timeline, AnyDamageToTheFileIsNoticed) {
  const std::string good = EncodeFile("cluster", TestCluster(2).at(0).entries().List());
  for (size_t i = 0; i < good.size(); ++i) {
    std::string bad = good;
    bad[i] ^= 1;
    EXPECT_FALSE(DecodeFile(bad).ok()) << i;
    EXPECT_FALSE(DecodeFile(good.substr(0, i)).ok()) << i;
  }
}

TEST(Timeline, RefusesMalformedEntries) {
  const Entry good = MakeEntry(Section::kUsers, "user", {}, "text");
  std::vector<Entry> bad(4, good);
  bad[0].set_section(kSections);
  bad[1].set_unix_ms(INT64_MIN);
  bad[2].set_unix_ms(INT64_MAX);
  bad[3].set_text(std::string(kMaxEntryBytes, 'x'));
  EntrySet entries;
  for (const Entry& entry : bad) EXPECT_FALSE(entries.Add(entry));
  EXPECT_TRUE(entries.Add(good));
}

}  // namespace

}  // namespace skein::bus::timeline
