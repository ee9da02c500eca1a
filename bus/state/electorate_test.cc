// Who decides about a primary, by the number of owners of slots and of replicas.
#include "bus/state/electorate.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

namespace skein::bus {
namespace {

// A cluster in which this node is the first of some owners of slots, and has some replicas.
struct Cluster {
  Cluster(int owners, int replicas) : electorate(&table, &dirty, 64) {
    for (int i = 0; i < owners; ++i) Add(i == 0)->owned = 100;
    for (int i = 0; i < replicas; ++i) this->replicas.push_back(Add(false, table.self()->id()));
    electorate.Count();
  }
  Node* Add(bool self, const NodeId& primary = NodeId()) {
    Record record;
    record.id = NodeId::Make(&random);
    record.version = 1;
    record.primary_id = primary;
    return self ? table.AddSelf(Share(std::move(record))) : table.Add(Share(std::move(record)));
  }
  // This node's record says so from now on.
  void Obey(const Electorate::Choice& choice) {
    Record record = table.self()->record();
    record.own_electorate = choice.own;
    record.witnesses = choice.witnesses;
    table.SetRecord(table.self(), Share(std::move(record)));
    electorate.Count();
  }
  static bool Has(const Electorate::Choice& choice, const Node* node) {
    return std::find(choice.witnesses.begin(), choice.witnesses.end(), node->id()) != choice.witnesses.end();
  }

  Random random{1};
  Dirty dirty;
  NodeTable table{&dirty};
  Electorate electorate;
  std::vector<Node*> replicas;
};

TEST(Electorate, ThreeDecideOrAllOwnersOrNobodyElse) {
  const struct {
    int owners, replicas;
    bool own;
    size_t witnesses;
    bool lonely;
    uint32_t voters;
  } kCases[] = {
      {1, 0, true, 0, false, 1}, {1, 1, true, 0, true, 1},  {1, 2, true, 2, false, 3},  {1, 5, true, 2, false, 3},
      {2, 0, true, 0, false, 1}, {2, 1, true, 2, false, 3}, {3, 0, false, 0, false, 3}, {7, 9, false, 0, false, 7},
  };
  for (const auto& c : kCases) {
    SCOPED_TRACE(testing::Message() << c.owners << " owners, " << c.replicas << " replicas");
    Cluster cluster(c.owners, c.replicas);
    const Electorate::Choice choice = cluster.electorate.Choose();
    EXPECT_EQ(choice.own, c.own);
    EXPECT_EQ(choice.witnesses.size(), c.witnesses);
    EXPECT_EQ(choice.lonely, c.lonely);
    cluster.Obey(choice);
    EXPECT_EQ(cluster.electorate.Voters(cluster.table.self()), c.voters);
    EXPECT_EQ(cluster.electorate.Quorum(cluster.table.self()), c.voters / 2 + 1);
    EXPECT_EQ(cluster.electorate.own_voters().size(), c.voters - 1);
  }
}

TEST(Electorate, WitnessesStayUnlessTheyFail) {
  Cluster cluster(1, 4);
  cluster.Obey(cluster.electorate.Choose());
  const Electorate::Choice before = cluster.electorate.Choose();
  EXPECT_EQ(before.witnesses, cluster.table.self()->record().witnesses);
  Node* witness = cluster.table.Find(before.witnesses[0]);
  cluster.table.SetFailed(witness, true);
  const Electorate::Choice after = cluster.electorate.Choose();
  EXPECT_FALSE(Cluster::Has(after, witness));
  EXPECT_TRUE(Cluster::Has(after, cluster.table.Find(before.witnesses[1])));
  EXPECT_EQ(after.witnesses.size(), 2u);
}

TEST(Electorate, AFailedWitnessStaysIfItsReplacementWouldGiveADomainTheMajority) {
  for (const auto domain : {&Record::zone, &Record::machine, &Record::ip}) {
    Cluster cluster(1, 2);
    const auto place = [&](Node* node, const char* name) {
      Record record = node->record();
      record.*domain = name;
      cluster.table.SetRecord(node, Share(std::move(record)));
      return node;
    };
    place(cluster.table.self(), "a");
    place(cluster.replicas[0], "b");
    Node* const paused = place(cluster.replicas[1], "c");
    place(cluster.Add(false, cluster.table.self()->id()), "a");
    cluster.Obey(cluster.electorate.Choose());
    cluster.table.SetFailed(paused, true);
    EXPECT_TRUE(Cluster::Has(cluster.electorate.Choose(), paused));
    const Node* const spare = place(cluster.Add(false, cluster.table.self()->id()), "c");
    EXPECT_TRUE(Cluster::Has(cluster.electorate.Choose(), spare));
    EXPECT_FALSE(Cluster::Has(cluster.electorate.Choose(), paused));
  }
}

// Those that may still believe in it are no majority of it any more, nor of it without this node.
TEST(Electorate, APastOneIsObeyedUntilTooFewBelieveInIt) {
  Cluster cluster(1, 2);
  cluster.electorate.AddPast({{cluster.replicas[0]->id(), cluster.replicas[1]->id()}, 5});
  EXPECT_FALSE(cluster.electorate.DropPast(5));
  cluster.replicas[0]->knows_version = 5;
  EXPECT_FALSE(cluster.electorate.DropPast(4)) << "our own disk does not know better";
  EXPECT_TRUE(cluster.electorate.DropPast(5));
  EXPECT_TRUE(cluster.electorate.past().empty());
}

}  // namespace
}  // namespace skein::bus
