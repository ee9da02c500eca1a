#include "bus/api/capabilities.h"

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

TEST(CapabilitiesTest, OnlyThePreviousReleaseAndLaterOnesAreSupported) {
  for (const char* older : {"", "skein", "skein 3", "skein 4"})
    EXPECT_FALSE(Capabilities::Of(older).supported()) << older;
  EXPECT_TRUE(Capabilities::Of("skein 5").supported());
  EXPECT_FALSE(Capabilities::Of("skein 5").Has(Capability::kAdmission));
}

TEST(CapabilitiesTest, LaterReleasesKeepEveryCapability) {
  for (const char* later : {kSoftware, "skein 6", "skein 10", "skein 30", "skein 7.1", "skein 99999999999999999999"}) {
    EXPECT_TRUE(Capabilities::Of(later).supported()) << later;
    EXPECT_TRUE(Capabilities::Of(later).Has(Capability::kAdmission)) << later;
  }
}

TEST(CapabilitiesTest, TwoNodesShareWhatTheOlderOneHas) {
  const Capabilities older = Capabilities::Of("skein 5"), newer = Capabilities::Of("skein 10");
  EXPECT_EQ(older.SharedWith(newer), older);
  EXPECT_EQ(newer.SharedWith(older), older);
}

}  // namespace
}  // namespace skein::bus
