#include "node/server/rendezvous.h"

#include <atomic>
#include <thread>
#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

struct Outcome {
  bool attempted = false, changed = false;
  size_t adopted = 0;
};

Outcome Meet(const std::vector<bool>& ready, bool change_succeeds) {
  Rendezvous rendezvous(ready.size());
  Outcome outcome;
  std::atomic<size_t> arrived{0}, adopted{0};
  std::vector<std::thread> threads;
  threads.reserve(ready.size());
  for (const bool is_ready : ready) {
    threads.emplace_back([&, is_ready] {
      ++arrived;
      rendezvous.Attend(is_ready, [&] {
        EXPECT_TRUE(outcome.attempted);
        ++adopted;
      });
      EXPECT_EQ(adopted.load(), outcome.attempted && change_succeeds ? ready.size() : 0);
    });
  }
  outcome.changed = rendezvous.Coordinate([&] {
    EXPECT_EQ(arrived.load(), ready.size());
    outcome.attempted = true;
    return change_succeeds;
  });
  outcome.adopted = adopted.load();
  for (std::thread& thread : threads) thread.join();
  return outcome;
}

TEST(Rendezvous, NoThreadResumesBeforeAllHaveAdoptedTheChange) {
  const Outcome outcome = Meet({true, true, true}, /*change_succeeds=*/true);
  EXPECT_TRUE(outcome.changed);
  EXPECT_EQ(outcome.adopted, 3u);
}

TEST(Rendezvous, OneThreadThatIsNotReadyPreventsTheChange) {
  const Outcome outcome = Meet({true, false, true}, /*change_succeeds=*/true);
  EXPECT_FALSE(outcome.attempted);
  EXPECT_FALSE(outcome.changed);
}

TEST(Rendezvous, AFailedChangeIsNotAdopted) {
  const Outcome outcome = Meet({true, true}, /*change_succeeds=*/false);
  EXPECT_TRUE(outcome.attempted);
  EXPECT_FALSE(outcome.changed);
}

}  // namespace
}  // namespace skein::node
