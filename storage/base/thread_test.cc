// tests/e2e/configuration/test_thread_limit.py has the tests in which the system refuses a thread.
#include "storage/base/thread.h"

#include <jemalloc/jemalloc.h>
#include <pthread.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <future>
#include <latch>
#include <memory>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

extern "C" decltype(mallctl) mallctl __attribute__((weak));

namespace skein::storage {
namespace {

TEST(Thread, HasItsNameAndLeavesSignalsToTheMainThread) {
  std::array<char, 16> name{};
  sigset_t blocked, own;
  Thread thread;
  const auto body = [&] {
    pthread_getname_np(pthread_self(), name.data(), name.size());
    pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  };
  ASSERT_TRUE(thread.Start("a-name-that-is-too-long", body).ok());
  thread.Join();
  pthread_sigmask(SIG_BLOCK, nullptr, &own);
  EXPECT_STREQ(name.data(), "a-name-that-is-");
  EXPECT_TRUE(sigismember(&blocked, SIGTERM));
  EXPECT_FALSE(sigismember(&blocked, SIGSEGV));
  EXPECT_FALSE(sigismember(&own, SIGTERM));
}

TEST(Thread, AReservedThreadCanBeReleasedOrMoved) {
  Thread first;
  ASSERT_TRUE(first.Reserve("unused").ok());
  first.Join();
  EXPECT_FALSE(first.joinable());
  ASSERT_TRUE(first.Reserve("moved").ok());
  bool ran = false;
  {
    Thread second = std::move(first);
    EXPECT_FALSE(second.finished());
    second.Run([&] { ran = true; });
  }
  EXPECT_TRUE(ran);
}

TEST(Thread, IsFinishedOnlyWhenItsBodyHasBeenDestroyed) {
  std::latch destroying(1), may_end(1);
  std::shared_ptr<void> capture(nullptr, [&](void*) {
    destroying.count_down();
    may_end.wait();
  });
  Thread thread;
  ASSERT_TRUE(thread.Start("slow-end", [capture = std::move(capture)] {}).ok());
  destroying.wait();
  EXPECT_FALSE(thread.finished());
  may_end.count_down();
  while (!thread.finished()) std::this_thread::yield();
}

TEST(Thread, ADetachedThreadOutlivesItsOwner) {
  std::promise<void> owner_gone;
  const auto ended = std::make_shared<std::promise<void>>();
  const std::future<void> end = ended->get_future();
  {
    Thread thread;
    ASSERT_TRUE(thread.Reserve("detached").ok());
    thread.Run([gone = owner_gone.get_future().share(), ended] {
      gone.wait();
      ended->set_value();
    });
    thread.Detach();
  }
  owner_gone.set_value();
  end.wait();
}

TEST(Thread, SharedWorkRunsAtOnceAndIsAwaited) {
  std::latch all(3);
  std::atomic<int> calls = 0;
  const auto work = [&] {
    all.arrive_and_wait();
    ++calls;
  };
  EXPECT_TRUE(ShareWork("shared", 3, work).ok());
  EXPECT_EQ(calls, 3);
}

TEST(Thread, AFailureIsRecentForFiveMinutes) {
  ResetThreadFailures();
  EXPECT_FALSE(ReadThreadFailures().recent);
  const auto before = std::chrono::steady_clock::now();
  const absl::Status failure = NoteThreadFailure("saver", EAGAIN);
  EXPECT_THAT(std::string(failure.message()), testing::HasSubstr("ulimit -u"));
  EXPECT_TRUE(IsThreadFailure(failure));
  EXPECT_FALSE(IsThreadFailure(absl::UnavailableError(failure.message())));
  EXPECT_TRUE(ReadThreadFailures(before + std::chrono::minutes(4)).recent);
  const ThreadFailures later = ReadThreadFailures(std::chrono::steady_clock::now() + std::chrono::minutes(5));
  EXPECT_EQ(later.count, 1u);
  EXPECT_FALSE(later.recent);
}

// Reads a setting of jemalloc on a new thread with this name.
template <typename T>
T HeapSettingOf(const char* thread_name, const char* setting) {
  T value{};
  size_t size = sizeof(value);
  Thread thread;
  EXPECT_TRUE(thread.Start(thread_name, [&] { EXPECT_EQ(mallctl(setting, &value, &size, nullptr, 0), 0); }).ok());
  thread.Join();
  return value;
}

TEST(Thread, OnlyThoseThatRarelyAllocateHaveNoCache) {
  if (mallctl == nullptr) GTEST_SKIP() << "jemalloc is not linked";
  EXPECT_FALSE(HeapSettingOf<bool>("bus-persist", "thread.tcache.enabled"));
  EXPECT_TRUE(HeapSettingOf<bool>("bus", "thread.tcache.enabled"));
}

TEST(Thread, ParallelLoadersHaveDifferentArenasAndReturnThem) {
  if (mallctl == nullptr) GTEST_SKIP() << "jemalloc is not linked";
  const auto arena_of = [](const char* name) { return HeapSettingOf<unsigned>(name, "thread.arena"); };
  const unsigned first = arena_of("load-0");
  EXPECT_NE(first, arena_of("saver"));
  Thread loader;
  ASSERT_TRUE(loader.Start("load-0", [&] { EXPECT_NE(arena_of("load-1"), first); }).ok());
  loader.Join();
  EXPECT_EQ(arena_of("load-1"), first);
}

}  // namespace
}  // namespace skein::storage
