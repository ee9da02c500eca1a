#include "node/stats/client_errors.h"

#include "gtest/gtest.h"

namespace skein::node {
namespace {

TEST(ClientErrors, ARefusalWithAnUnknownCodeIsAFailure) {
  const ClientError error = ClassifyError("NOVEL nobody has listed this\r\n+OK\r\n", ErrorOrigin::kRefusal);
  EXPECT_EQ(error.kind, ErrorKind::kFailure);
  EXPECT_EQ(error.code, "NOVEL");
  EXPECT_EQ(error.example, "NOVEL nobody has listed this");
  EXPECT_EQ(ClassifyError("EXECABORT Transaction discarded because of: OOM full", ErrorOrigin::kCommand).code, "OOM");
}

TEST(ClientErrors, MistakesAndTheErrorsOfScriptsAreNoFailures) {
  for (const char* message :
       {"", "ERR no such key", "BUSYGROUP exists", "UNBLOCKED client unblocked via CLIENT UNBLOCK"})
    EXPECT_EQ(ClassifyError(message, ErrorOrigin::kCommand).kind, ErrorKind::kMistake) << message;
  for (const char* message : {"BUSY the lock is taken", "TRYAGAIN later", "LIMIT exceeded"})
    EXPECT_EQ(ClassifyError(message, ErrorOrigin::kScript).kind, ErrorKind::kMistake) << message;
  EXPECT_EQ(ClassifyError("MOVED 1 h:1", ErrorOrigin::kRefusal).kind, ErrorKind::kRedirection);
}

TEST(ClientErrors, ExamplesHaveNoDataOfClients) {
  EXPECT_EQ(ClassifyError("OOM secret", ErrorOrigin::kScript).example, "OOM");
  EXPECT_EQ(ClassifyError("NOPERM no access to 'secret'", ErrorOrigin::kRefusal).example, "NOPERM");
}

TEST(ClientErrors, DenialsAreFailuresOnlyWhileNoCallSucceeds) {
  DenialStreak streak;
  for (int64_t ms = 0; ms < 30'000; ms += 1000) EXPECT_FALSE(streak.Add(7, ms));
  EXPECT_TRUE(streak.Add(7, 30'000));
  EXPECT_FALSE(DenialStreak(streak).Add(7, 90'000));
  EXPECT_FALSE(streak.Add(8, 30'001));
}

}  // namespace
}  // namespace skein::node
