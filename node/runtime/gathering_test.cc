#include "node/runtime/gathering.h"

#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

class GatheringTest : public testing::Test {
 protected:
  // How many of 100 turns of 0.1 ms each end with a pause, with so many requests a turn from so many clients in turns.
  int Pauses(int requests, size_t clients, size_t commands = 1) {
    seen_.resize(clients);
    int pauses = 0;
    for (int turn = 0; turn < 100; ++turn) {
      for (int i = 0; i < requests; ++i) {
        gathering_.Count(&seen_[next_++ % clients]);
        gathering_.CountCommands(commands);
      }
      pause_ = gathering_.PauseNanos(1'000'000 + turns_++ / 10);
      pauses += pause_ != 0 ? 1 : 0;
    }
    return pauses;
  }

  Gathering gathering_;
  int64_t pause_ = 0;  // the last

 private:
  std::vector<uint32_t> seen_;
  size_t next_ = 0;
  int64_t turns_ = 0;
};

TEST_F(GatheringTest, PaysForManyClientsWithManyRequests) {
  Pauses(5, 50);
  EXPECT_EQ(Pauses(5, 50), 100);
  EXPECT_EQ(Pauses(0, 50), 0) << "from the first turn on in which nobody is there";
}

TEST_F(GatheringTest, LetsHalfOfManyClientsShareAProbe) {
  uint32_t seen = 0;
  const auto delays = [&](int requests) {
    int turns = 0;
    do {
      for (int i = 0; i < requests; ++i) gathering_.Count(&seen);
    } while (gathering_.DelaysProbe() && ++turns < 100);
    EXPECT_FALSE(gathering_.delays_probe());
    return turns;
  };
  Pauses(5, 8);
  delays(1);
  EXPECT_EQ(delays(1), 0) << "few clients";
  Pauses(5, 50);
  Pauses(5, 50);
  delays(1);
  EXPECT_EQ(delays(25), 0);
  EXPECT_EQ(delays(10), 2);
  EXPECT_EQ(delays(0), 4) << "the clients have stopped sending";
}

TEST_F(GatheringTest, MakesNobodyWaitAlone) {
  Pauses(5, 1);
  EXPECT_EQ(Pauses(5, 1), 0) << "one client, as fast as it can";
  Pauses(5, 8);
  EXPECT_EQ(Pauses(5, 8), 0);
  Pauses(1, 50);
  EXPECT_EQ(Pauses(1, 50), 0) << "ten a millisecond find an idle loop";
}

TEST_F(GatheringTest, DoesNotWaitForMoreThanEnough) {
  Pauses(20, 50);
  EXPECT_EQ(Pauses(20, 50), 0);
  EXPECT_EQ(Pauses(5, 50), 100);
}

TEST_F(GatheringTest, WaitsLongerForWhoSendsMuchAtATime) {
  Pauses(5, 50, 16);
  EXPECT_EQ(Pauses(5, 50, 16), 100);
  EXPECT_EQ(pause_, Gathering::kLongPauseNanos);
  Pauses(5, 50);
  EXPECT_EQ(Pauses(5, 50), 100);
  EXPECT_EQ(pause_, Gathering::kPauseNanos);
}

}  // namespace
}  // namespace skein::node
