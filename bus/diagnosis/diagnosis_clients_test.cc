// The findings about clients, disk space and backups, and the options of suggested commands.
#include "bus/diagnosis/diagnosis_testing.h"

namespace skein::bus {
namespace {

TEST_F(Diagnosis, FailuresAreOneProblemForEachCode) {
  Make(3, 6);
  for (const size_t node : {1, 2}) {
    proto::ClientTrouble::Failure* const failure = accounts_[node].mutable_trouble()->add_failure();
    failure->set_code("CLUSTERDOWN");
    failure->set_example("CLUSTERDOWN why");
    failure->set_count(5);
    failure->set_duration_ms(4000);
  }
  EXPECT_EQ(Codes(), Lines{"clients-failing"});
  EXPECT_EQ(First().severity, Finding::Severity::kProblem);
  EXPECT_EQ(First().text, "Clients of h:7001, h:7002 have failed 10 times in the last 4 s with CLUSTERDOWN why");
}

TEST_F(Diagnosis, SlowCommitsNameTheSilentReplica) {
  MakeGoverned(1, 3, 3);
  accounts_[0].mutable_trouble()->mutable_slow_commits()->set_wait_ms(1500);
  Lose({2});
  EXPECT_EQ(First().text, "Clients of h:7000 have waited at least 1500 ms for a replica: h:7002");
  EXPECT_EQ(First().caused_by, std::vector<NodeIndex>{2});
}

TEST_F(Diagnosis, PausedBackfillsAreARiskOfTheirNode) {
  Make(3, 6);
  accounts_[4].set_search_backfills_paused(2);
  EXPECT_EQ(Codes(), Lines{"backfill-paused"});
  EXPECT_EQ(First().severity, Finding::Severity::kRisk);
  EXPECT_EQ(First().text, "h:7004 has paused the backfill of 2 search indexes at maxmemory");
}

TEST_F(Diagnosis, LittleDiskSpaceIsJudgedByTheSizeOfTheData) {
  Make(3, 6);
  accounts_[1].mutable_disk()->set_total_bytes(uint64_t{1000} << 30);
  accounts_[1].mutable_disk()->set_free_bytes(uint64_t{50} << 30);
  EXPECT_EQ(Codes(), Lines{});
  accounts_[1].set_data(uint64_t{20} << 30);
  EXPECT_EQ(Codes(), Lines{"disk-space"});
  accounts_[1].mutable_disk()->set_total_bytes(uint64_t{100} << 30);
  EXPECT_EQ(Codes(), Lines{});
}

TEST_F(Diagnosis, TheNewestBackupThatAnyNodeKnowsCounts) {
  Make(3, 6);
  for (proto::NodeStatus& status : accounts_) status.mutable_backups()->set_last_backup_time(kNow - 108'000);
  EXPECT_EQ(Codes(), Lines{}) << "without keys";
  accounts_[1].set_keys(1);
  EXPECT_EQ(First().severity, Finding::Severity::kNote);
  accounts_[2].mutable_backups()->set_max_age(3600);
  EXPECT_EQ(First().severity, Finding::Severity::kRisk);
  EXPECT_EQ(First().text, "The last complete backup is 30 h old (backup-max-age is 60 min)");
  accounts_[3].mutable_backups()->set_last_backup_time(kNow - 3600);
  EXPECT_EQ(Codes(), Lines{});
}

TEST_F(Diagnosis, AnExpectedArchiveMustBeReportedInTime) {
  Make(3, 6);
  for (proto::NodeStatus& status : accounts_) status.mutable_backups()->set_max_lag(60);
  EXPECT_EQ(Codes(), Lines{});
  accounts_[1].set_uptime_ms(61'000);
  EXPECT_EQ(Codes(), Lines{"archive-behind"});
}

TEST_F(Diagnosis, CommandsHaveTheUserAndTheTlsFilesOfTheAskedNode) {
  Make(3, 5);
  for (TopologyNode& node : topology_.nodes) std::swap(node.port, node.tls_port);
  accounts_[0].set_cli_tls_options(" --cacert /ca");
  accounts_[2].set_cli_tls_options(" --cacert /other");
  std::vector<Finding> findings = {First()};
  AddUserToCommands("o'p", &findings);
  ASSERT_EQ(findings[0].commands.size(), 2U);
  for (const std::string& command : findings[0].commands)
    EXPECT_TRUE(command.starts_with("redis-cli --user 'o'\\''p' --tls --cacert /ca -h ")) << command;
}

}  // namespace
}  // namespace skein::bus
