#include "node/http/data_query.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "node/resp/client.h"

namespace skein::node {
namespace {

// Commands are separated by semicolons, and their words by spaces.
std::string QueryText(const std::string& commands) {
  std::string text;
  for (const auto& command : absl::StrSplit(commands, ';')) text += EncodeCommand(absl::StrSplit(command, ' '));
  return text;
}

// This user may read the key "a" alone, and may not run PTTL.
absl::StatusOr<DataQuery> ParseAsViewer(std::string_view request, uint32_t db = 0) {
  return DataQuery::Parse(
      request, db, 0,
      {"viewer", "secret", [](uint32_t, std::span<const std::string_view> argv) { return argv[0] != "PTTL"; },
       [](uint32_t, std::string_view key) { return key == "a"; }});
}

std::string ViewerResponse(const std::string& commands, const std::string& replies) {
  DataQuery query = ParseAsViewer(QueryText(commands)).value();
  EXPECT_TRUE(query.OnInput("+OK\r\n").ok());
  EXPECT_TRUE(query.OnInput("+OK\r\n" + replies).ok());
  return query.response();
}

TEST(DataQuery, AcceptsOnlyBoundedReads) {
  for (const char* const good : {"TYPE a", "LRANGE a 100 199", "SCAN 0 MATCH * COUNT 1000", "DBSIZE;MEMORY USAGE a"}) {
    EXPECT_TRUE(ParseAsViewer(QueryText(good)).ok()) << good;
  }
  for (const char* const bad : {"DEL a", "TYPE a;FLUSHALL", "GET a", "KEYS *", "TYPE", "TYP a", "TYPE a b", "",
                                "SELECT 1", "AUTH a b", "CLIENT KILL", "LRANGE a 0 100", "LRANGE a 0 -1",
                                "LRANGE a -2 -1", "LRANGE a x 1", "GETRANGE a 0 9223372036854775807",
                                "SCAN 0 MATCH * COUNT 1001", "HOTKEYS START METRICS 2 CPU NET COUNT 64 DURATION 11"}) {
    EXPECT_FALSE(ParseAsViewer(QueryText(bad)).ok()) << bad;
  }
}

TEST(DataQuery, RejectsMalformedAndLargeRequests) {
  for (const char* const bad : {"", "DBSIZE\r\n", "*0\r\n", "*1\r\n$6\r\nDBS", "*x\r\n"}) {
    EXPECT_FALSE(ParseAsViewer(bad).ok()) << bad;
  }
  std::string many;
  for (size_t i = 0; i < DataQuery::kMaxCommands; ++i) many += QueryText("DBSIZE");
  EXPECT_TRUE(ParseAsViewer(many).ok());
  EXPECT_FALSE(ParseAsViewer(many + QueryText("DBSIZE")).ok());
  EXPECT_FALSE(ParseAsViewer(QueryText("TYPE " + std::string(DataQuery::kMaxRequestBytes, 'a'))).ok());
}

TEST(DataQuery, SendsNothingAfterAFailedLogin) {
  DataQuery query = ParseAsViewer(QueryText("TYPE a")).value();
  EXPECT_EQ(query.OnInput("-WRONGPASS no\r\n").message(), "it has refused the login: WRONGPASS no");
  EXPECT_EQ(*query.output(), QueryText("AUTH viewer secret"));
}

TEST(DataQuery, NeverAnswersFromAnotherDatabase) {
  DataQuery query = ParseAsViewer(QueryText("PTTL a;TYPE a"), 3).value();
  EXPECT_TRUE(query.OnInput("+OK\r\n").ok());
  EXPECT_EQ(*query.output(), QueryText("AUTH viewer secret;SELECT 3;CLIENT NO-TOUCH ON;TYPE a"));
  EXPECT_FALSE(query.OnInput("-ERR out of range\r\n+OK\r\n+string\r\n").ok());
  EXPECT_EQ(query.response(), "");
}

TEST(DataQuery, AnswersForbiddenCommandsInTheirPlace) {
  const std::string response = ViewerResponse("LLEN a;PTTL a;MEMORY USAGE a", ":7\r\n$-1\r\n");
  EXPECT_TRUE(response.starts_with(R"([7,{"error":"NOPERM User viewer)") && response.ends_with("},null]")) << response;
}

TEST(DataQuery, HidesTheNamesOfUnreadableKeys) {
  EXPECT_EQ(ViewerResponse("SCAN 0 MATCH * COUNT 9", "*2\r\n$1\r\n0\r\n" + QueryText("b a c")),
            R"([["MA==",["YQ=="]]])");
  EXPECT_EQ(ViewerResponse("HOTKEYS GET", "*1\r\n*2\r\n+by-\r\n*4\r\n+b\r\n:2\r\n+a\r\n:1\r\n"),
            R"([[["Ynkt",["YQ==",1]]]])");
}

TEST(BoundedReplies, KeepAWindowOfLongStringsHoweverTheInputIsSplit) {
  const std::string input = "*2\r\n*0\r\n" + QueryText("abcd 0123456789ab 0123456 01234 ") + ":-2\r\n";
  for (size_t piece = 1; piece <= input.size(); ++piece) {
    BoundedReplies reader(/*offset=*/6, /*window=*/4);
    for (size_t at = 0; at < input.size(); at += piece) ASSERT_TRUE(reader.Feed(input.substr(at, piece)).ok());
    const std::vector<BoundedReply> replies = reader.Take();
    std::string seen;
    for (const BoundedReply& one : replies.at(0).elements.at(1).elements) {
      seen += one.text + "/" + std::to_string(one.number) + " ";
    }
    EXPECT_EQ(seen, "abcd/4 6789/12 6/7 /5 /0 ");
    EXPECT_EQ(replies.at(1).number, -2);
  }
}

TEST(BoundedReplies, StopAtTheirLimits) {
  const auto repeat = [](std::string_view head, const std::string& piece, size_t times) {
    BoundedReplies reader(0, 16);
    absl::Status status = reader.Feed(head);
    for (size_t i = 0; i < times && status.ok(); ++i) status = reader.Feed(piece);
    return status;
  };
  const std::string megabyte(1 << 20, 'x');
  EXPECT_TRUE(repeat("$9223372036854775807\r\n", megabyte, 63).ok());
  EXPECT_TRUE(absl::IsOutOfRange(repeat("$9223372036854775807\r\n", megabyte, 64)));
  EXPECT_TRUE(absl::IsOutOfRange(repeat("+", megabyte, 5)));
  EXPECT_TRUE(absl::IsOutOfRange(repeat("*9223372036854775807\r\n", ":1\r\n", BoundedReplies::kMaxValues)));
  for (const char* const bad : {"*1\r\n", "\n", "+OK\n", "$x\r\n", "%1\r\n"}) {
    EXPECT_TRUE(absl::IsUnavailable(repeat("", bad, 9))) << bad;
  }
}

TEST(DataQuery, AKeyThatTheUserMayOnlyWriteIsNotFoundByName) {
  EXPECT_NE(ViewerResponse("TYPE b;TYPE a", "+string\r\n").find("NOPERM"), std::string::npos);
}

}  // namespace
}  // namespace skein::node
