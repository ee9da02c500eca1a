#include "node/resp/psync_header.h"

#include "gtest/gtest.h"
#include "node/resp/rdb_transfer.h"

namespace skein::node {
namespace {

TEST(PsyncHeader, AsksForTheByteAfterThePosition) {
  EXPECT_EQ(PsyncCommand({}), (std::vector<std::string>{"PSYNC", "?", "-1"}));
  EXPECT_EQ(PsyncCommand({"id", 0}), (std::vector<std::string>{"PSYNC", "id", "1"}));
}

TEST(PsyncHeader, GivesThePositionOfTheStream) {
  const auto parse = [](std::string_view line) {
    const PsyncReply reply = ParsePsyncHeader(line, {"old", 70}).value();
    return reply.position.replid + " " + std::to_string(reply.position.offset) + (reply.full ? " full" : "");
  };
  EXPECT_EQ(parse("+CONTINUE"), "old 70");
  EXPECT_EQ(parse("+CONTINUE new"), "new 70");
  EXPECT_EQ(parse("+FULLRESYNC new 0"), "new 0 full");
}

TEST(PsyncHeader, RejectsOtherLines) {
  for (const char* line : {"", " ", "+", "-LOADING", "+CONTINUED", "+CONTINUE a b", "+FULLRESYNC id",
                           "+FULLRESYNC id -1", "+FULLRESYNC id 1 2"}) {
    EXPECT_FALSE(ParsePsyncHeader(line, {"old", 70}).has_value()) << line;
  }
  EXPECT_FALSE(ParsePsyncHeader("+CONTINUE", {}).has_value());
}

TEST(RdbTransfer, AnEmptyFileNeedsNoInput) {
  EXPECT_TRUE(RdbTransfer::Begin("$0").value().done());
  EXPECT_FALSE(RdbTransfer::Begin("$1").value().done());
}

}  // namespace
}  // namespace skein::node
