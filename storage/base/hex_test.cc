#include "storage/base/hex.h"

#include <array>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

TEST(Hex, ReadsOnlyWhatItWrites) {
  std::array<uint8_t, 2> bytes{};
  ASSERT_TRUE(FromHex("09af", bytes));
  EXPECT_EQ(bytes, (std::array<uint8_t, 2>{0x09, 0xaf}));
  EXPECT_EQ(HexOf(bytes), "09af");
  for (const char* const bad : {"", "09a", "09af00", "09AF", "09ag", "0x9a", " 9af"}) {
    EXPECT_FALSE(FromHex(bad, bytes)) << bad;
  }
}

}  // namespace
}  // namespace skein::storage
