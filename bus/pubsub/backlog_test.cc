#include "bus/pubsub/backlog.h"

#include <string>

#include "bus/pubsub/exchange.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

Parcel ParcelFor(const std::string& channel, int64_t at_ms) {
  BatchBuilder batch;
  batch.Add({false, channel, "text"});
  return {.batch = batch.Finish(), .at_ms = at_ms};
}

TEST(Backlog, NamesTheChannelsThatItHasDroppedUntilTheyAreTooMany) {
  Backlog backlog;
  for (int64_t i = 0; i < 10; ++i) backlog.PushBack({ParcelFor(i % 2 == 0 ? "even" : "odd", i), false, false});
  EXPECT_EQ(backlog.Trim(SIZE_MAX, /*oldest_ms=*/5), 5u);
  const Parcel some = backlog.TakeLoss();
  EXPECT_EQ(some.kind, Parcel::Kind::kLostChannels);
  EXPECT_EQ(some.batch.count(), 2u);
  EXPECT_EQ(some.at_ms, 4);
  EXPECT_FALSE(backlog.has_loss());

  for (int64_t i = 10; i < 20'000; ++i) backlog.PushBack({ParcelFor(std::to_string(i), i), false, false});
  backlog.Trim(0, 0);
  EXPECT_FALSE(backlog.empty());
  EXPECT_EQ(backlog.TakeLoss().kind, Parcel::Kind::kLostAll);
  EXPECT_TRUE(backlog.empty());
}

TEST(Backlog, ADroppedReportOfSlotsStandsForAllShardChannels) {
  Backlog backlog;
  backlog.PushBack({{Parcel::Kind::kGainedSlots, EncodeSlotRanges({{{1, 2}}}), 1}, true, true});
  backlog.PushBack({ParcelFor("news", 2), false, false});
  EXPECT_EQ(backlog.Trim(0, 0), 1u);
  EXPECT_EQ(backlog.TakeLoss().kind, Parcel::Kind::kLostShardChannels);
  const Parcel named = backlog.TakeLoss();
  EXPECT_EQ(named.kind, Parcel::Kind::kLostChannels);
  EXPECT_EQ(named.batch.count(), 1u);
  EXPECT_TRUE(backlog.empty());
}

TEST(Exchange, PassesOnOnlyWhatMayHaveASubscriber) {
  Exchange exchange;
  exchange.subscribed().Count("news", 1);
  exchange.Deliver(ParcelFor("other", 0));
  EXPECT_FALSE(exchange.has_arrivals());
  exchange.Deliver(ParcelFor("news", 0));
  EXPECT_TRUE(exchange.TakeArrival().has_value());
  exchange.subscribed().Count("news", -1);
  exchange.Deliver(ParcelFor("news", 0));
  EXPECT_FALSE(exchange.has_arrivals());
}

TEST(ParcelQueue, ReplacesWhatExceedsItsLimitByOneLoss) {
  ParcelQueue queue(/*limit=*/1);
  for (int64_t i = 0; i < 4; ++i) EXPECT_EQ(queue.Push(ParcelFor("c", i)), i == 0);
  EXPECT_EQ(queue.dropped(), 3u);
  EXPECT_EQ(queue.Pop().value_or(Parcel()).batch.count(), 1u);
  const Parcel loss = queue.Pop().value_or(Parcel());
  EXPECT_EQ(loss.kind, Parcel::Kind::kLostAll);
  EXPECT_EQ(loss.at_ms, 3);
  EXPECT_EQ(queue.bytes(), 0u);
}

}  // namespace
}  // namespace skein::bus
