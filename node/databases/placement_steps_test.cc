#include "node/databases/placement_steps.h"

#include <deque>
#include <random>
#include <vector>

#include "gtest/gtest.h"
#include "storage/base/database_id.h"

namespace skein::node {
namespace {

// Members whose records, votes and writes are delayed at random.
class PlacingCluster {
 public:
  static constexpr uint32_t kDatabase = 1;

  explicit PlacingCluster(uint32_t seed) : random_(seed), members_(2 + seed % 3) {
    for (Member& member : members_) member.view.nodes.resize(members_.size());
  }

  void Disturb() {
    Member& member = members_[random_() % members_.size()];
    const bus::DatabasePlacement known = member.view.databases.Of(kDatabase);
    const uint32_t roll = random_() % 8;
    if (roll == 0 && !known.changing()) member.queued.push_back({.entries = {known.NextChange()}});
    if (roll == 1 && !known.changing()) member.held.with_keys.insert(IdOf(known));
    if (roll == 2) member.queued.clear();  // A restart loses what was not saved.
    if (roll > 3) member.held.with_keys.clear();
    member.view.nodes.back().pfail = roll == 3;
  }

  void Step() {
    const size_t index = random_() % members_.size(), distance = random_() % members_.size();
    Member& member = members_[index];
    if (random_() % 3 == 0) {
      member.view.nodes[distance].placements = members_[(index + distance) % members_.size()].record;
      member.view.databases.Merge(member.view.nodes[distance].placements);
      member.queued.push_back(NextPlacementSteps(member.view, &member.held));
    } else if (!member.queued.empty()) {
      member.queued.front().ApplyTo(&member.record);
      member.queued.pop_front();
    }
  }

  // Whether a member serves the database under one ID while another has keys under the other.
  bool HidesKeys() const {
    for (const Member& server : members_) {
      const bus::DatabasePlacement known = server.view.databases.Of(kDatabase);
      for (const Member& holder : members_) {
        if (!known.changing() && holder.held.with_keys.contains(IdOf(known) ^ storage::kWholeDatabase)) return true;
      }
    }
    return false;
  }

  bus::DatabasePlacement outcome() const { return members_[0].view.databases.Of(kDatabase); }
  bool settled() const { return !outcome().changing() && AwaitedMembers(members_[0].view, outcome()).empty(); }

 private:
  struct Member {
    bus::Topology view;
    bus::DatabasePlacements record;
    HeldDatabases held{16, {}};
    std::deque<bus::PlaceDatabasesCommand> queued;
  };

  static uint32_t IdOf(const bus::DatabasePlacement& known) {
    return known.whole ? storage::WholeId(kDatabase) : kDatabase;
  }

  std::mt19937 random_;
  std::vector<Member> members_;
};

TEST(PlacementSteps, NoOrderOfEventsHidesAKey) {
  int whole = 0, refused = 0;
  for (uint32_t seed = 0; seed < 90; ++seed) {
    PlacingCluster cluster(seed);
    for (int step = 0; step < 4000; ++step) {
      step < 2500 && step % 4 == 0 ? cluster.Disturb() : cluster.Step();
      ASSERT_FALSE(cluster.HidesKeys()) << "seed " << seed << ", step " << step;
    }
    ASSERT_TRUE(cluster.settled()) << "seed " << seed;
    whole += cluster.outcome().whole ? 1 : 0;
    refused += cluster.outcome().refused() ? 1 : 0;
  }
  EXPECT_GT(whole, 0);
  EXPECT_GT(refused, 0);
}

TEST(PlacementSteps, AReplicaAgreesOnlyAfterItsPrimary) {
  const bus::DatabasePlacement change = bus::DatabasePlacement{.database = 3}.NextChange();
  const bus::DatabasePlacement agreed = change.At(bus::DatabasePlacement::Stage::kAgreed);
  const HeldDatabases held{16, {}};
  bus::Topology topology;
  topology.nodes.resize(2);
  topology.nodes[0].primary = false;
  topology.nodes[0].primary_index = 1;
  topology.databases.Merge(change);
  EXPECT_TRUE(NextPlacementSteps(topology, &held).votes.empty());
  topology.nodes[1].placements.Merge(agreed);
  EXPECT_EQ(NextPlacementSteps(topology, &held).votes, std::vector{agreed});
}

TEST(PlacementSteps, AnAgreementIsNeverWithdrawn) {
  const bus::DatabasePlacement change =
      bus::DatabasePlacement{.database = 1023, .change = 70000, .whole = true}.NextChange();
  bus::DatabasePlacements record;
  EXPECT_TRUE(record.Vote(change.At(bus::DatabasePlacement::Stage::kAgreed)));
  EXPECT_FALSE(record.Vote(change.At(bus::DatabasePlacement::Stage::kNodeFailed)));
  EXPECT_EQ(bus::DatabasePlacements::Decode(record.Encode()).all(), record.all());
}

}  // namespace
}  // namespace skein::node
