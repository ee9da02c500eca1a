#include "bus/quorum/consensus.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "bus/quorum/quorum_testing.h"
#include "bus/state/invariants.h"

namespace skein::bus::quorum {
namespace {

// Five voters that all propose, while messages are lost, repeated and reordered, and nodes restart.
class Contest {
 public:
  Contest(uint64_t seed, bool keeps_votes) : random_(seed), keeps_votes_(keeps_votes) {
    for (int n = 0; n < kNodes; ++n) Restart(n);
  }

  // The terms of all successors that any node has learned.
  std::set<uint64_t> Run() {
    std::set<uint64_t> chosen;
    for (int step = 0; step < 1500; ++step) {
      const int n = static_cast<int>(random_.Below(kNodes));
      cluster_.now += 2;
      Act(n);
      for (Consensus::Outgoing& out : nodes_[n]->Poll()) {
        // Without announcements, every proposer has to find the chosen value by itself.
        if (out.message.step != proto::Paxos::DECIDED) network_.emplace_back(Id(n + 1), std::move(out));
      }
      const ConfigurationPtr newest = nodes_[n]->groups().Newest(base_->group);
      if (newest->version != base_->version) chosen.insert(newest->term);
    }
    return chosen;
  }

 private:
  static constexpr int kNodes = 5;

  void Restart(int n) {
    nodes_[n].emplace(&cluster_, &random_);
    nodes_[n]->SetSelf(Id(n + 1));
    EXPECT_TRUE(nodes_[n]->Load(keeps_votes_ ? disks_[n] : proto::NodeState()));
    nodes_[n]->Learn(base_);
    nodes_[n]->Propose(base_, Elected(*base_, ++terms_));
  }

  void Act(int n) {
    const uint64_t what = random_.Below(100);
    if (what == 0) return Restart(n);
    if (what < 30 && nodes_[n]->needs_save()) {
      disks_[n].Clear();
      nodes_[n]->groups().Save(&disks_[n]);
      nodes_[n]->BeginWrite(++writes_);
      return nodes_[n]->OnSaved(writes_);
    }
    const auto mine = [&](const auto& entry) { return entry.second.to == Id(n + 1) && random_.Below(2) == 0; };
    const auto found = std::ranges::find_if(network_, mine);
    if (found == network_.end()) return;
    if (what >= 40 || what < 30) nodes_[n]->OnMessage(found->first, found->second.message);
    if (what < 90) network_.erase(found);
  }

  const ConfigurationPtr base_ = Shared(FirstConfiguration(kNodes));
  FakeCluster cluster_;
  Random random_;
  const bool keeps_votes_;
  std::optional<Consensus> nodes_[kNodes];
  proto::NodeState disks_[kNodes];
  std::vector<std::pair<NodeId, Consensus::Outgoing>> network_;
  uint64_t terms_ = 100, writes_ = 0;
};

TEST(Consensus, AtMostOneSuccessorIsChosen) {
  size_t decided = 0;
  for (uint64_t seed = 0; seed < 200; ++seed) {
    const size_t chosen = Contest(seed, /*keeps_votes=*/true).Run().size();
    ASSERT_LE(chosen, 1u) << "seed " << seed;
    decided += chosen;
  }
  EXPECT_GT(decided, 100u);
}

TEST(Consensus, VotersThatForgetChooseSeveral) {
  uint64_t seed = 0;
  while (seed < 200 && Contest(seed, /*keeps_votes=*/false).Run().size() <= 1) ++seed;
  EXPECT_LT(seed, 200u);
}

class Voter : public testing::Test {
 protected:
  Voter() { consensus_.SetSelf(Id(2)); }
  void Save(uint64_t write) {
    proto::NodeState state;
    consensus_.groups().Save(&state);
    consensus_.BeginWrite(write);
  }

  FakeCluster cluster_;
  Random random_{1};
  Consensus consensus_{&cluster_, &random_};
  Message prepare_{proto::Paxos::PREPARE, Shared(FirstConfiguration()), {1, 1}};
};

TEST_F(Voter, AnswersOnlyWhenItsPromiseIsOnDisk) {
  Save(1);
  consensus_.OnMessage(Id(3), prepare_);
  Save(2);
  consensus_.OnSaved(1);
  consensus_.OnMessage(Id(3), prepare_);
  EXPECT_TRUE(consensus_.Poll().empty());
  consensus_.OnSaved(2);
  EXPECT_FALSE(consensus_.Poll().empty());
}

TEST_F(Voter, IgnoresASuspicionThatItDoesNotShare) {
  prepare_.suspects_primary = true;
  consensus_.OnMessage(Id(3), prepare_);
  EXPECT_FALSE(consensus_.needs_save());
  cluster_.suspected.insert(Id(1));
  consensus_.OnMessage(Id(3), prepare_);
  EXPECT_TRUE(consensus_.needs_save());
}

TEST_F(Voter, AnswersAHeldRequestWhenItsOwnProbeFails) {
  prepare_.suspects_primary = true;
  consensus_.OnMessage(Id(3), prepare_);
  EXPECT_EQ(consensus_.accusations().held().size(), 1u);
  cluster_.silent.insert(Id(1));
  consensus_.Poll();
  EXPECT_TRUE(consensus_.needs_save());
}

TEST_F(Voter, DropsAHeldRequestWhenThePrimaryAnswers) {
  prepare_.suspects_primary = true;
  consensus_.OnMessage(Id(3), prepare_);
  cluster_.answered_ms = ++cluster_.now;
  consensus_.Poll();
  cluster_.silent.insert(Id(1));
  consensus_.Poll();
  EXPECT_FALSE(consensus_.needs_save());
}

TEST_F(Voter, JudgesAClientPortByItsOwnConnection) {
  prepare_.suspects_primary = prepare_.suspects_port = true;
  for (const bool open : {true, false}) {
    cluster_.port_open.reset();
    consensus_.OnMessage(Id(3), prepare_);
    cluster_.answered_ms = ++cluster_.now;
    consensus_.Poll();
    cluster_.port_open = open;
    consensus_.Poll();
    EXPECT_EQ(consensus_.needs_save(), !open);
    EXPECT_TRUE(consensus_.accusations().held().empty());
  }
}

TEST(Consensus, TheHighestValidNumberGetsNoSuccessor) {
  FakeCluster cluster;
  Random random(1);
  Consensus consensus(&cluster, &random);
  consensus.SetSelf(Id(1));
  Configuration last = FirstConfiguration();
  last.version.number = kMaxNumber;
  consensus.Learn(Shared(last));
  consensus.Propose(Shared(last), Elected(last, 8));
  EXPECT_TRUE(consensus.Poll().empty());
}

}  // namespace
}  // namespace skein::bus::quorum
