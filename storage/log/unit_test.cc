// The encoding and the states of parts.
#include "storage/log/unit.h"

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

absl::StatusOr<UnitParts> PartsNamed(const std::vector<std::string>& names) {
  std::string body;
  for (const std::string& name : names) AppendResp({"SELECT:unit/" + name, "0"}, &body);
  return ReadUnitParts({.lsn = 7}, body, 1, 3);
}

TEST(UnitTest, ReadsOnlyValidParts) {
  const std::string own = "1/00000000000000ab/7";
  EXPECT_EQ(*PartsNamed({own, "2/ffffffffffffffff/0"}), (UnitParts{{1, 0xab, 7}, {2, ~uint64_t{0}, 0}}));
  for (const char* bad : {"", "//", "2/ab/1", "2/00000000000000ab/01", "2/00000000000000ab/99999999999999999999",
                          "3/00000000000000ab/1", "1/00000000000000ab/7", "0/00000000000000ab/1"}) {
    EXPECT_TRUE(absl::IsDataLoss(PartsNamed({own, bad}).status())) << bad;
  }
  EXPECT_TRUE(absl::IsDataLoss(PartsNamed({"1/00000000000000ab/8"}).status()));
}

TEST(UnitTest, AValueCannotNameAPart) {
  std::string forged, body;
  AppendResp({"SELECT:unit/0/00000000000000ab/0", "0"}, &forged);
  AppendResp({"SET", "SELECT:unit/0/00000000000000ab/0", forged}, &body);
  EXPECT_TRUE(ReadUnitParts({}, body, 0, 2)->empty());
}

TEST(UnitTest, APartIsPresentOnlyInItsReign) {
  const Reign first = NewReign(0, 0), own = NewReign(1, 100);
  const UnitPart part{0, ReignTag(own), 200};
  EXPECT_EQ(StateOfPart(part, {first}, 100), PartState::kUnknown);
  EXPECT_EQ(StateOfPart(part, {first}, 300), PartState::kLost);
  EXPECT_EQ(StateOfPart(part, {first, own}, 200), PartState::kMissing);
  EXPECT_EQ(StateOfPart(part, {first, own}, 250), PartState::kPresent);
  EXPECT_EQ(StateOfPart(part, {first, own, NewReign(2, 200)}, 300), PartState::kLost);
  EXPECT_EQ(StateOfPart(part, {first, own, NewReign(2, 250)}, 300), PartState::kPresent);
  EXPECT_EQ(StateOfPart(part, std::vector(kMaxReigns, NewReign(2, 250)), 300), PartState::kPresent);
}

}  // namespace
}  // namespace skein::storage
