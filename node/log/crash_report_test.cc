#include "node/log/crash_report.h"

#include <glog/logging.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <array>
#include <stdexcept>
#include <thread>

namespace skein::node {
namespace {

[[gnu::noinline]] int OverflowTheStack(int depth) {
  std::array<volatile int, 256> frame{};
  return depth < 0 ? 0 : OverflowTheStack(depth + 1) + frame[depth % 256];
}

void CrashOnAThread(void (*crash)()) {
  const rlimit no_core{};
  setrlimit(RLIMIT_CORE, &no_core);
  InstallCrashReport("test", "version 1.2.3\n", "");
  std::thread([crash] {
    const CrashStack stack;
    crash();
  }).join();
}

class CrashReportDeathTest : public testing::Test {
  void SetUp() override { GTEST_FLAG_SET(death_test_style, "threadsafe"); }
};

TEST_F(CrashReportDeathTest, StackOverflow) {
  EXPECT_DEATH(CrashOnAThread([] { OverflowTheStack(0); }), "version 1.2.3 ===.SIGSEGV.*OverflowTheStack.*END OF");
}

TEST_F(CrashReportDeathTest, FailedCheck) {
  EXPECT_DEATH(CrashOnAThread([] { LOG(FATAL) << "the reason"; }), "the reason.*version 1.2.3 ===.SIGABRT.*#3.*END OF");
}

TEST_F(CrashReportDeathTest, UncaughtException) {
  EXPECT_DEATH(CrashOnAThread([] { throw std::runtime_error("the reason"); }), "the reason.*SIGABRT.*END OF");
}

}  // namespace
}  // namespace skein::node
