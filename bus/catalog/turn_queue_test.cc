#include "bus/catalog/turn_queue.h"

#include <cstdint>
#include <map>
#include <string>

#include "gtest/gtest.h"

namespace skein::bus::catalog {
namespace {

class CatalogTurnQueueTest : public ::testing::Test {
 protected:
  void ReportRound(const std::string& from, proto::CatalogTurn grant) {
    grant.mutable_chosen()->set_round(7);
    queue_.OnRelease(from, grant);
  }

  std::map<std::string, proto::CatalogTurn> answers_;
  Random random_{1};
  TurnQueue queue_{[this](const std::string& to, const proto::CatalogTurn& answer) { answers_[to] = answer; },
                   &random_};
};

TEST_F(CatalogTurnQueueTest, ARoundCountsOnlyForTicketsThatArrivedBeforeItsTurn) {
  for (const char* id : {"proposer", "early", "replaced"}) queue_.OnAsk(id, 1, 0);
  queue_.Advance(0);
  queue_.OnAsk("early", 1, 0);
  queue_.OnAsk("replaced", 2, 0);
  queue_.OnAsk("late", 1, 0);
  ReportRound("proposer", answers_["proposer"]);
  EXPECT_EQ(answers_["early"].chosen().round(), 7u);
  EXPECT_FALSE(answers_["replaced"].has_chosen());
  EXPECT_FALSE(answers_["late"].has_chosen());
}

TEST_F(CatalogTurnQueueTest, ARepeatedReleaseDoesNotCountForALaterTurn) {
  queue_.OnAsk("proposer", 1, 0);
  queue_.Advance(0);
  const proto::CatalogTurn grant = answers_["proposer"];
  ReportRound("proposer", grant);
  queue_.OnAsk("proposer", 1, 0);
  queue_.OnAsk("late", 1, 0);
  queue_.Advance(0);
  ReportRound("proposer", grant);
  EXPECT_FALSE(answers_["late"].has_chosen());
}

}  // namespace
}  // namespace skein::bus::catalog
