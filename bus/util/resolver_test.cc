#include "bus/util/resolver.h"

#include <algorithm>
#include <condition_variable>
#include <future>
#include <mutex>

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

using Ips = std::vector<std::string>;

TEST(Resolver, NumericAndLocalNamesNeedNoServer) {
  EXPECT_EQ(SystemResolve("127.0.0.9").ips, Ips{"127.0.0.9"});
  EXPECT_EQ(SystemResolve("::1").ips, Ips{"::1"});
  Ips local = SystemResolve("localhost").ips;
  EXPECT_TRUE(std::count(local.begin(), local.end(), "127.0.0.1") + std::count(local.begin(), local.end(), "::1") > 0);
  const Resolved none = SystemResolve("no such name");
  EXPECT_TRUE(none.ips.empty());
  EXPECT_FALSE(none.error.empty());
}

TEST(Resolver, AnswersInOrderAndBoundsWhatItAnswers) {
  std::promise<void> all;
  std::vector<std::pair<uint64_t, size_t>> answers;
  Resolver resolver(
      [](const std::string& host) {
        return Resolved{Ips(std::stoul(host), "10.0.0.1"), ""};
      },
      [&](uint64_t id, const Resolved& found) {
        answers.emplace_back(id, found.ips.size());
        if (answers.size() == 3) all.set_value();
      });
  EXPECT_TRUE(resolver.Resolve(7, "2").ok());
  EXPECT_TRUE(resolver.Resolve(8, "0").ok());
  EXPECT_TRUE(resolver.Resolve(9, "100000").ok());
  all.get_future().wait();
  resolver.Stop();
  EXPECT_EQ(answers, (std::vector<std::pair<uint64_t, size_t>>{{7, 2}, {8, 0}, {9, Resolver::kMaxAddresses}}));
}

TEST(Resolver, ItsQueueIsBoundedAndStoppingDoesNotWaitForTheSystem) {
  auto entered = std::make_shared<std::promise<void>>();
  auto gate = std::make_shared<std::promise<void>>();
  auto open = std::make_shared<std::shared_future<void>>(gate->get_future().share());
  auto returned = std::make_shared<std::promise<void>>();
  std::future<void> in = entered->get_future(), out = returned->get_future();
  int answers = 0;
  {
    Resolver resolver(
        [=](const std::string&) {
          entered->set_value();
          open->wait();
          returned->set_value();
          return Resolved{{"10.0.0.1"}, ""};
        },
        [&](uint64_t, const Resolved&) { ++answers; });
    ASSERT_TRUE(resolver.Resolve(0, "hangs").ok());
    in.wait();
    size_t accepted = 0;
    for (size_t i = 0; i < 1000; ++i) accepted += resolver.Resolve(i, "waits").ok();
    EXPECT_EQ(accepted, Resolver::kMaxQueued);
    resolver.Stop();  // while the name is being resolved
    EXPECT_FALSE(resolver.Resolve(1, "late").ok());
  }
  gate->set_value();
  out.wait();
  EXPECT_EQ(answers, 0);
}

}  // namespace
}  // namespace skein::bus
