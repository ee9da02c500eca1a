#include "node/forward/link_rest.h"

#include "gtest/gtest.h"

namespace skein::node {
namespace {

class RestingLink : public testing::Test {
 protected:
  using Step = LinkRest::Step;

  RestingLink() {
    EXPECT_EQ(After(1'000'000), Step::kNone);
    EXPECT_EQ(After(LinkRest::kRestAfterMs), Step::kRest);
  }
  Step After(int64_t ms, bool may_rest = true) { return link_.Tick(now_ += ms, may_rest); }

  LinkRest link_;
  int64_t now_ = 0;
};

TEST_F(RestingLink, ClosesIfNothingNeedsIt) {
  EXPECT_FALSE(link_.OnPingAnswered()) << "a late answer does not wake it";
  EXPECT_EQ(After(LinkRest::kCloseAfterMs - 1), Step::kNone);
  EXPECT_EQ(After(1), Step::kClose);
}

TEST_F(RestingLink, IsReplacedIfTheOwnerDoesNotAnswer) {
  EXPECT_EQ(After(LinkRest::kCloseAfterMs - 1), Step::kNone);
  EXPECT_TRUE(link_.Wake(now_));
  EXPECT_EQ(After(LinkRest::kWakePatienceMs - 1), Step::kNone);
  EXPECT_FALSE(link_.Wake(now_));
  EXPECT_FALSE(link_.awake());
  EXPECT_EQ(After(1), Step::kReplace);
}

TEST_F(RestingLink, StaysAwakeWhileItIsUsedOrWatched) {
  link_.Wake(now_);
  EXPECT_TRUE(link_.OnPingAnswered());
  EXPECT_EQ(After(LinkRest::kRestAfterMs), Step::kNone);
  link_.NoteUse();
  EXPECT_EQ(After(LinkRest::kRestAfterMs), Step::kNone);
  EXPECT_EQ(After(LinkRest::kRestAfterMs, /*may_rest=*/false), Step::kNone);
  EXPECT_TRUE(link_.awake());
  EXPECT_EQ(After(1), Step::kRest);
}

}  // namespace
}  // namespace skein::node
