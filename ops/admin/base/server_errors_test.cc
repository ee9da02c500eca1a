#include "ops/admin/base/server_errors.h"

#include "gtest/gtest.h"

namespace skein::admin {
namespace {

absl::Status StatusOfErrorText(const char* text) { return StatusOf({"host", 1}, {Reply::Type::kError, text, 0, {}}); }

TEST(ServerErrors, OnlyWholeWordsAtTheStartCount) {
  EXPECT_EQ(ErrorOf(StatusOfErrorText("BUSY")), ServerError::kTemporary);
  EXPECT_EQ(ErrorOf(StatusOfErrorText("BUSYKEY Target key name already exists.")), ServerError::kFault);
  EXPECT_EQ(ErrorOf(StatusOfErrorText("ERR invalid value 'TRYAGAIN later'")), ServerError::kRejected);
  EXPECT_EQ(ErrorOf(Reply{Reply::Type::kString, "LOADING", 0, {}}), ServerError::kNone);
}

TEST(ServerErrors, ARewordedStatusStillSaysWhetherTheCommandMayHaveRun) {
  EXPECT_TRUE(IsDefiniteRefusal(WithMessage(StatusOfErrorText("TRYAGAIN later"), "reworded")));
  EXPECT_FALSE(IsDefiniteRefusal(WithMessage(StatusOfErrorText("INDOUBT no majority"), "reworded")));
  EXPECT_FALSE(IsDefiniteRefusal(WithMessage(absl::UnavailableError("timed out"), "TRYAGAIN later")));
  EXPECT_TRUE(WithMessage(absl::OkStatus(), "reworded").ok());
}

}  // namespace
}  // namespace skein::admin
