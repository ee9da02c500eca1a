#include "bus/quorum/copy_check.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

using Verdict = CopyCheck::Verdict;

// Node 2 has restarted. Node 1 is the other member, and node 3 a replica that is not in sync.
class RestartedCopy : public testing::Test {
 protected:
  RestartedCopy() {
    configuration_.members.push_back(CopyOn(2));
    groups_.Learn(Shared(configuration_));
    Report(100, 100);
    Tend();
    cluster_.now += cluster_.timeout_ms();
  }
  static std::vector<LogTip> Logs(uint64_t first, uint64_t second) { return {{5, 50, first}, {5, 51, second}}; }
  void Report(uint64_t first, uint64_t second, bool shortened = false) {
    check_.OnReport({.replicas = {}, .logs = Logs(first, second), .shortened = shortened});
  }
  Verdict Answer(int n, std::vector<LogTip> logs, uint64_t leads_term = 0) {
    check_.OnAnswer(Id(n), {CopyOn(n).copy, leads_term, false, std::move(logs)});
    return Tend();
  }
  Verdict Tend() {
    check_.Tend(configuration_, Id(2));
    return check_.verdict();
  }

  FakeCluster cluster_;
  Configuration configuration_ = FirstConfiguration();
  Acceptor groups_;
  CopyCheck check_{&cluster_, &groups_};
};

TEST_F(RestartedCopy, WaitsForAMemberUntilItIsSuspected) {
  EXPECT_EQ(Tend(), Verdict::kComparing);
  cluster_.suspected = {Id(1)};
  EXPECT_EQ(Tend(), Verdict::kBest);
}

TEST_F(RestartedCopy, FetchesEachStorageShardFromTheLongestLog) {
  Answer(1, Logs(120, 90));
  EXPECT_EQ(Answer(3, Logs(110, 130)), Verdict::kComparing);
  EXPECT_EQ(check_.sources(), (std::vector{Id(1), Id(3)}));
  EXPECT_EQ(check_.source_end(1), 130u);
  Report(120, 130);
  EXPECT_EQ(Tend(), Verdict::kBest);
}

TEST_F(RestartedCopy, YieldsToALaterReignOnlyOfAMemberThatDoesNotYieldItself) {
  EXPECT_EQ(Answer(1, {{6, 60, 90}, {5, 51, 100}}), Verdict::kComparing);
  EXPECT_EQ(Answer(1, {{6, 60, 90}, {4, 41, 100}}), Verdict::kBest);
  EXPECT_EQ(Answer(3, {{9, 90, 500}, {9, 91, 500}}), Verdict::kBest);
}

TEST_F(RestartedCopy, FillsAnEmptyLogFromAMemberInItsFirstReign) {
  check_.OnReport({.replicas = {}, .logs = std::vector<LogTip>(2)});
  Answer(3, {{0, 90, 500}, {0, 91, 500}});
  EXPECT_EQ(Answer(1, {{0, 50, 100}, {}}), Verdict::kComparing);
  EXPECT_EQ(check_.sources(), (std::vector{Id(1), NodeId()}));
}

TEST_F(RestartedCopy, DoesNotStandWithoutWhatWasSyncedOrCommitted) {
  cluster_.suspected = {Id(1)};
  Report(100, 100, /*shortened=*/true);
  EXPECT_EQ(Tend(), Verdict::kShortened);
  Report(100, 100);
  groups_.LearnCommitted(configuration_, 200);
  EXPECT_EQ(Tend(), Verdict::kBest);
  groups_.LearnCommitted(configuration_, 201);
  EXPECT_EQ(Tend(), Verdict::kShortened);
}

TEST_F(RestartedCopy, IsVerifiedForOneTermByThePrimarysFirstAnswer) {
  Answer(1, Logs(110, 100), kTerm);
  EXPECT_EQ(Answer(1, Logs(150, 150), kTerm), Verdict::kComparing);
  EXPECT_TRUE(check_.sources().empty());
  Report(110, 100);
  EXPECT_EQ(Tend(), Verdict::kVerified);
  ++configuration_.term;
  EXPECT_EQ(Tend(), Verdict::kComparing);
}

}  // namespace
}  // namespace skein::bus::quorum
