#include "bus/api/capabilities.h"

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

TEST(CapabilitiesTest, EachReleaseHasTheCapabilitiesOfItsTime) {
  for (const char* first : {"", "skein", "skein ", "other 9"}) {
    EXPECT_FALSE(Capabilities::Of(first).Has(Capability::kCopyChecks)) << first;
  }
  EXPECT_TRUE(Capabilities::Of("skein 3").Has(Capability::kCopyChecks));
  EXPECT_FALSE(Capabilities::Of("skein 3").Has(Capability::kProxyLinks));
  EXPECT_TRUE(Capabilities::Of("skein 4").Has(Capability::kProxyLinks));
}

TEST(CapabilitiesTest, LaterReleasesKeepEveryCapability) {
  for (const char* later : {kSoftware, "skein 6", "skein 10", "skein 30", "skein 7.1", "skein 99999999999999999999"}) {
    EXPECT_TRUE(Capabilities::Of(later).Has(Capability::kCopyChecks)) << later;
    EXPECT_TRUE(Capabilities::Of(later).Has(Capability::kRecordLevel5)) << later;
  }
}

TEST(CapabilitiesTest, TwoNodesShareWhatTheOlderOneHas) {
  const Capabilities older = Capabilities::Of("skein 3"), newer = Capabilities::Of("skein 10");
  for (const Capabilities shared : {older.SharedWith(newer), newer.SharedWith(older)}) {
    EXPECT_TRUE(shared.Has(Capability::kRecordLevel4));
    EXPECT_FALSE(shared.Has(Capability::kRecordLevel5));
  }
}

}  // namespace
}  // namespace skein::bus
