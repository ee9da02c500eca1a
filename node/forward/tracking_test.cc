// The pure parts of CLIENT TRACKING on proxy-port. tests/e2e/proxy/test_proxy_tracking.py tests the whole.
#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "node/forward/channel_tracking.h"
#include "node/forward/held_invalidations.h"

namespace skein::node {
namespace {

std::string ReleasedInvalidations(HeldInvalidations& held, uint64_t delivered) {
  std::string all;
  held.Release(delivered, [&all](std::string_view message) { all += message; });
  return all;
}

TEST(HeldInvalidations, AFlushReplacesOnlyMessagesThatFollowTheSameReplies) {
  HeldInvalidations held;
  held.Add("a", 1, 0);
  held.Add(kInvalidateEverything, 2, 0);
  held.Add("b", 2, 0);
  held.Add("c", 3, 0);
  EXPECT_EQ(ReleasedInvalidations(held, 0), "");
  EXPECT_EQ(ReleasedInvalidations(held, 1), "a");
  EXPECT_EQ(ReleasedInvalidations(held, 2), kInvalidateEverything);
  EXPECT_EQ(ReleasedInvalidations(held, 3), "c");
  EXPECT_EQ(held.memory(), 0u);
}

TEST(HeldInvalidations, TooManyBecomeAFlushBehindTheLatestReply) {
  HeldInvalidations held;
  const std::string half(HeldInvalidations::kMaxBytes / 2, 'k');
  held.Add(half, 1, 10);
  held.Add(half, 2, 20);
  EXPECT_LT(held.memory(), 1000u);
  EXPECT_EQ(held.waited_ms(30), 20);
  EXPECT_EQ(ReleasedInvalidations(held, 1), "");
  EXPECT_EQ(ReleasedInvalidations(held, 2), kInvalidateEverything);
}

TEST(ChannelTracking, IsParsedUnlessItIsDamaged) {
  const ChannelTracking tracking{ChannelTracking::Mode::kBroadcast, true, {"", "user:"}};
  const std::string payload = EncodeChannelTracking(tracking);
  EXPECT_TRUE(ParseChannelTracking(payload) == tracking);
  for (size_t size = 0; size < payload.size(); ++size)
    EXPECT_EQ(ParseChannelTracking(payload.substr(0, size)).has_value(), size == 2 || size == 6) << size;
  EXPECT_FALSE(ParseChannelTracking("\4\1").has_value());
}

}  // namespace
}  // namespace skein::node
