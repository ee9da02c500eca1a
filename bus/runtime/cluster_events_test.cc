#include "bus/runtime/cluster_events.h"

#include <gtest/gtest.h>

namespace skein::bus {
namespace {

TEST(ClusterEvents, KeepsTheNewest) {
  ClusterEvents log;
  for (size_t i = 0; i < 3 * ClusterEvents::kMaxEvents; ++i) {
    log.Add(EventKind::kJoin, "node a" + std::to_string(i), static_cast<int64_t>(i));
  }
  ASSERT_EQ(log.events().size(), ClusterEvents::kMaxEvents);
  EXPECT_EQ(log.events().back().id, 3 * ClusterEvents::kMaxEvents);
  EXPECT_EQ(log.events().front().text, "node a" + std::to_string(2 * ClusterEvents::kMaxEvents));
}

TEST(ClusterEvents, TheSameInARowOnlyCounts) {
  ClusterEvents log;
  log.Add(EventKind::kClose, "x", 1);
  log.Add(EventKind::kClose, "x", 2);
  log.Add(EventKind::kFail, "x", 3);
  log.Add(EventKind::kClose, "x", 4);
  ASSERT_EQ(log.events().size(), 3u);
  EXPECT_EQ(log.events()[0].times, 2u);
  EXPECT_EQ(log.events()[0].unix_ms, 2);
  EXPECT_EQ(log.events()[2].times, 1u);
}

TEST(ClusterEvents, RetriesDoNotPushOutTheirCause) {
  ClusterEvents log;
  log.Add(EventKind::kFail, "the cause", 0);
  for (int i = 1; i <= 1000; ++i) {
    log.Add(EventKind::kElection, "standing with epoch " + std::to_string(i), i);
    log.Add(EventKind::kElection, "not elected with epoch " + std::to_string(i), i);
  }
  ASSERT_EQ(log.events().size(), 1 + 2 * ClusterEvents::kUnfolded);
  EXPECT_EQ(log.events().front().text, "the cause");
  EXPECT_EQ(log.events().back().text, "not elected with epoch 1000");
  EXPECT_EQ(log.events().back().times, 1001 - ClusterEvents::kUnfolded);
  log.Add(EventKind::kElection, "standing with epoch 1001", 1001 + ClusterEvents::kFoldWithinMs);
  EXPECT_EQ(log.events().back().times, 1u) << "a later incident is an event of its own";
}

TEST(ClusterEvents, LongTextsAreCut) {
  ClusterEvents log;
  log.Add(EventKind::kClose, std::string(10000, 'x'), 1);
  EXPECT_EQ(log.events()[0].text.size(), ClusterEvents::kMaxText);
}

TEST(ClusterEvents, EveryKindHasAName) {
  for (uint8_t kind = 0; kind <= static_cast<uint8_t>(EventKind::kLast); ++kind) {
    if (kind == static_cast<uint8_t>(EventKind::kConfig)) continue;
    EXPECT_STRNE(EventKindName(static_cast<EventKind>(kind)), "config") << int{kind};
  }
}

}  // namespace
}  // namespace skein::bus
