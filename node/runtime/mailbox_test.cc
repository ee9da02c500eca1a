#include "node/runtime/mailbox.h"

#include <poll.h>

#include <atomic>
#include <memory>
#include <thread>
#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

// `alive` counts the messages that exist.
std::unique_ptr<Message> Counted(std::atomic<int>* alive, std::function<void()> run = [] {}) {
  ++*alive;
  const std::shared_ptr<void> token(alive, [](std::atomic<int>* count) { --*count; });
  return std::make_unique<Message>([token, run = std::move(run)] { run(); }, MessageKind::kImmediate);
}

bool Readable(const Mailbox& box, int timeout_ms) {
  pollfd p{box.fd(), POLLIN, 0};
  return poll(&p, 1, timeout_ms) == 1;
}

TEST(Mailbox, EverythingOnceAndInTheOrderOfEachPoster) {
  constexpr int kPosters = 4, kEach = 20000;
  std::atomic<int> alive{0};
  {
    Mailbox box;
    std::vector<int> next(kPosters, 0);
    std::vector<std::thread> posters;
    for (int p = 0; p < kPosters; ++p) {
      posters.emplace_back([&, p] {
        for (int i = 0; i < kEach; ++i) box.Post(Counted(&alive, [&next, p, i] { EXPECT_EQ(i, next[p]++); }));
      });
    }
    int taken = 0;
    while (taken < kPosters * kEach) {
      ASSERT_TRUE(Readable(box, 10000)) << "a wake-up was lost after " << taken;
      box.Acknowledge();
      while (std::unique_ptr<Message> m = box.Take()) {
        m->run();
        ++taken;
      }
    }
    for (std::thread& t : posters) t.join();
    box.Acknowledge();
    EXPECT_EQ(box.Take(), nullptr);
  }
  EXPECT_EQ(alive, 0);
}

TEST(Mailbox, FreesWhatNobodyTook) {
  std::atomic<int> alive{0};
  {
    Mailbox box;
    for (int i = 0; i < 3; ++i) box.Post(Counted(&alive));
    EXPECT_EQ(alive, 3);
    box.Take();
    EXPECT_EQ(alive, 2);
  }
  EXPECT_EQ(alive, 0);
}

TEST(Mailbox, WakesOnceABatch) {
  std::atomic<int> alive{0};
  Mailbox box;
  EXPECT_FALSE(Readable(box, 0));
  box.Wake();
  EXPECT_TRUE(Readable(box, 0));
  box.Acknowledge();
  EXPECT_FALSE(Readable(box, 0));
  box.Post(Counted(&alive));
  EXPECT_TRUE(Readable(box, 0));
}

}  // namespace
}  // namespace skein::node
