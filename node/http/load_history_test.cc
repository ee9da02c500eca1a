#include "node/http/load_history.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string_view>
#include <utility>

#include "node/stats/traffic.h"

namespace skein::node {
namespace {

// Each member runs 2,000 commands a second.
class LoadHistoryTest : public testing::Test {
 protected:
  void RunFor(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      now_ms_ += 1000;
      woken_ = true;
      while (std::exchange(woken_, false) && history_.IsDue(now_ms_)) {
        if (auto sample = history_.Collect(ids_, "a", now_ms_)) samples_.Add(*std::move(sample));
      }
    }
  }
  std::string Status() const {
    proto::NodeStatus status;
    status.set_uptime_ms(static_cast<uint64_t>(now_ms_ - started_ms_));
    status.set_commands(2 * status.uptime_ms());
    status.set_keys(keys_);
    if (errors_ > 0) {
      Traffic traffic;
      traffic.all.errors = errors_;
      *status.mutable_traffic() = traffic.Report();
    }
    return status.SerializeAsString();
  }
  HistoryTime Now() const { return {now_ms_, now_ms_}; }
  // In the history of a member, or else in the totals.
  size_t Occurrences(std::string_view part, std::string_view id = "") const {
    const std::string json = id.empty() ? samples_.TotalsJson("a", Now()) : samples_.MemberJson(id, "a", Now());
    size_t count = 0;
    for (size_t at = json.find(part); at != std::string::npos; at = json.find(part, at + 1)) ++count;
    return count;
  }

  std::vector<std::string> ids_ = {"b", "a"};
  std::string frozen_;
  std::function<void(std::string)> late_;
  int64_t now_ms_ = 0, started_ms_ = 0;
  uint64_t keys_ = 0;
  double errors_ = 0;
  HistorySamples samples_;
  int requests_ = 0;
  bool woken_ = false;
  LoadHistory history_{[this](const std::string& id, bool, std::function<void(std::string)> done) {
                         ++requests_;
                         if (id != frozen_) return done(Status());
                         late_ = std::move(done);
                       },
                       [this] { woken_ = true; }, 0};
};

TEST_F(LoadHistoryTest, KeepsAnHourInFullAndADayInSteps) {
  RunFor(25 * 3600);
  constexpr size_t kSamples = 361 + 23 * 12;
  EXPECT_EQ(Occurrences("unix_ms"), kSamples);
  EXPECT_EQ(Occurrences("\"commands\":4000"), kSamples);
  EXPECT_EQ(Occurrences("\"commands\":2000", "b"), kSamples);
  EXPECT_EQ(Occurrences("\"b\":"), 361u);
}

TEST_F(LoadHistoryTest, TheLastHourHasTheFieldsOfRelease040) {
  keys_ = 7;
  RunFor(20);
  const std::string json = samples_.LastHourJson("a", Now());
  EXPECT_NE(
      json.find(R"("a":{"replica":false,"keys":7,"memory":0,"clients":0,"behind":0,"commands":2000.0,"bytes_in")"),
      std::string::npos)
      << json;
}

TEST_F(LoadHistoryTest, AStepAveragesTheLoadButKeepsThePeakOfErrors) {
  keys_ = 300;
  errors_ = 50;
  RunFor(10);
  keys_ = 0;
  errors_ = 1;
  RunFor(4000);
  EXPECT_EQ(Occurrences("\"keys\":10.0", "a"), 1u);
  EXPECT_EQ(Occurrences("\"errors\":50.0", "a"), 1u);
}

TEST_F(LoadHistoryTest, AStepDoesNotCoverAGap) {
  RunFor(20);
  now_ms_ += 60'000;
  RunFor(4000);
  EXPECT_EQ(Occurrences("\"unix_ms\":3000,\"interval_ms\":20000"), 1u);
}

TEST_F(LoadHistoryTest, IsRestoredAfterAReboot) {
  RunFor(5000);
  const std::string file = samples_.Encode(Now());
  const HistoryTime rebooted{5, now_ms_ + 60'000};
  const HistorySamples restored = HistorySamples::Decode(file, rebooted);
  EXPECT_EQ(restored.TotalsJson("a", rebooted), samples_.TotalsJson("a", Now()));
  EXPECT_EQ(restored.MemberJson("b", "a", rebooted), samples_.MemberJson("b", "a", Now()));
  EXPECT_NE(restored.MemberJson("new", "new", rebooted).find("commands"), std::string::npos);
  for (const int64_t unix_ms : {int64_t{0}, now_ms_ + 86'400'000}) {
    samples_ = HistorySamples::Decode(file, {5, unix_ms});
    EXPECT_EQ(Occurrences("unix_ms"), 0u) << "samples from the future or from over a day ago";
  }
}

TEST_F(LoadHistoryTest, CostsNoMoreInALargeCluster) {
  while (ids_.size() < 300) ids_.push_back(std::to_string(ids_.size()));
  RunFor(5000);
  EXPECT_EQ(requests_, 3000);
  EXPECT_EQ(Occurrences("\"commands\":2000"), 2400u);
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
  EXPECT_EQ(Occurrences("commands", "a"), 1u);
}

}  // namespace
}  // namespace skein::node
