#include "node/replication/send/commit_wait.h"

#include "gtest/gtest.h"
#include "storage/base/thread.h"

namespace skein::node {
namespace {

constexpr storage::Lsn kCommitGoals[] = {2, 3};

TEST(CommitWait, WaitsForEveryLog) {
  CommitWait wait(2);
  wait.Report(0, 9);
  const auto advance = [&wait] {
    wait.Report(1, wait.committed(1) + 1);
    return absl::OkStatus();
  };
  EXPECT_TRUE(wait.Await(kCommitGoals, advance).ok());
  EXPECT_EQ(wait.committed(1), 3u);
}

// The commit points of a log that has been replaced say nothing about the changes of the old one.
TEST(CommitWait, AnErrorCountsEvenIfTheGoalsWereReached) {
  CommitWait wait(2);
  const auto replaced = [&wait] {
    wait.Report(0, 9);
    wait.Report(1, 9);
    return absl::AbortedError("replaced");
  };
  EXPECT_TRUE(absl::IsAborted(wait.Await(kCommitGoals, replaced)));
}

TEST(CommitWait, AnotherThreadCanCancelIt) {
  CommitWait wait(2);
  storage::Thread other;
  const auto cancel = [&] { return other.joinable() ? absl::OkStatus() : other.Start("test", [&] { wait.Cancel(); }); };
  EXPECT_TRUE(absl::IsCancelled(wait.Await(kCommitGoals, cancel)));
}

}  // namespace
}  // namespace skein::node
