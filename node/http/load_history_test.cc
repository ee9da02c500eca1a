#include "node/http/load_history.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string_view>
#include <utility>

namespace skein::node {
namespace {

// Each member runs 2,000 commands a second.
class LoadHistoryTest : public testing::Test {
 protected:
  void RunFor(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      now_ms_ += 1000;
      woken_ = true;
      while (std::exchange(woken_, false) && history_.IsDue(now_ms_)) history_.Collect(ids_, now_ms_);
    }
  }
  std::string Status() const {
    proto::NodeStatus status;
    status.set_uptime_ms(static_cast<uint64_t>(now_ms_ - started_ms_));
    status.set_commands(2 * status.uptime_ms());
    return status.SerializeAsString();
  }
  size_t Occurrences(std::string_view part) const {
    const std::string json = history_.ToJson(now_ms_, now_ms_);
    size_t count = 0;
    for (size_t at = json.find(part); at != std::string::npos; at = json.find(part, at + 1)) ++count;
    return count;
  }

  std::vector<std::string> ids_ = {"b", "a"};
  std::string frozen_;
  std::function<void(std::string)> late_;
  int64_t now_ms_ = 0, started_ms_ = 0;
  int requests_ = 0;
  bool woken_ = false;
  LoadHistory history_{[this](const std::string& id, bool, std::function<void(std::string)> done) {
                         ++requests_;
                         if (id != frozen_) return done(Status());
                         late_ = std::move(done);
                       },
                       [this] { woken_ = true; }, 0};
};

TEST_F(LoadHistoryTest, KeepsOneHour) {
  RunFor(7200);
  EXPECT_EQ(Occurrences("unix_ms"), 361u);
  EXPECT_EQ(Occurrences("\"commands\":2000"), 2 * 360u);
}

TEST_F(LoadHistoryTest, CostsNoMoreInALargeCluster) {
  while (ids_.size() < 300) ids_.push_back(std::to_string(ids_.size()));
  RunFor(5000);
  EXPECT_EQ(requests_, 3000);
  EXPECT_EQ(Occurrences("keys"), 2400u);
}

TEST_F(LoadHistoryTest, KeepsThePastOfASilentMemberAndIgnoresItsLateAnswer) {
  RunFor(20);
  frozen_ = "b";
  RunFor(10);
  late_(Status());
  RunFor(10);
  EXPECT_EQ(Occurrences("\"a\":"), 4u);
  EXPECT_EQ(Occurrences("\"b\":"), 2u);
}

TEST_F(LoadHistoryTest, HasNoRateAcrossARestart) {
  RunFor(5);
  started_ms_ = now_ms_;
  RunFor(10);
  EXPECT_EQ(Occurrences("commands"), 0u);
  RunFor(10);
  EXPECT_EQ(Occurrences("commands"), 2u);
}

}  // namespace
}  // namespace skein::node
