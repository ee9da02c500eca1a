#include <gtest/gtest.h>

#include "ops/admin/base/cluster_map.h"
#include "ops/admin/base/command.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/reply_testing.h"

namespace skein::admin {
namespace {

TEST(ReplyReader, ReadsRepliesAndRawBytesHoweverTheyAreSplit) {
  const std::string input = "\n\n*4\r\n$1\r\na\r\n*2\r\n:-7\r\n$-1\r\n+b\r\n$2\r\n\r\n\r\n-MOVED 1 h:2\r\n$3\r\nRDB";
  for (const size_t piece : {1, 2, 7, 1000}) {
    StringReplyReader reader(input, piece);
    const Reply reply = reader.Receive().value();
    EXPECT_EQ(reply.Field("a").At(0).integer, -7);
    EXPECT_TRUE(reply.Field("a").At(1).is_null());
    EXPECT_EQ(reply.Field("b").text, "\r\n");
    EXPECT_TRUE(reader.Receive()->IsError("MOVED"));
    EXPECT_EQ(reader.ReadLine().value(), "$3");
    std::string raw;
    EXPECT_TRUE(reader.Read(3, &raw).ok());
    EXPECT_EQ(raw, "RDB");
    EXPECT_EQ(reader.consumed(), input.size());
  }
}

TEST(ReplyReader, PeekKeepsUnconsumedBytes) {
  StringReplyReader reader("abcdefg", 2);
  EXPECT_EQ(reader.Peek().value(), "ab");
  reader.Consume(1);
  EXPECT_EQ(reader.Peek(4).value(), "bcdef");
  EXPECT_TRUE(absl::IsUnavailable(reader.Peek(7).status()));
}

TEST(ReplyReader, RefusesWhatIsNotResp) {
  std::string nested;
  for (int i = 0; i < 100; ++i) nested += "*1\r\n";
  for (const std::string& input : std::vector<std::string>{"HTTP/1.1 400\r\n", ":x\r\n", "$-2\r\n", "$1\r\nab\r\n",
                                                           "*1\r\n\r\n", nested, std::string(70000, '+')}) {
    EXPECT_TRUE(absl::IsInternal(StringReplyReader(input, 4096).Receive().status())) << input.substr(0, 20);
  }
  EXPECT_TRUE(absl::IsUnavailable(StringReplyReader("*60000000000\r\n$60000000000\r\n", 9).Receive().status()));
}

TEST(ClusterMap, ReadsClusterNodes) {
  const ClusterMap map = ClusterMap::Parse(
                             "aaaaaa1 :7000@17000 myself,master - 0 0 1 connected 0-5 9 [9->-bbbbbb] [12-<-b]\n"
                             "bbbbbb ::1:7001@17001,name,shard-id=x master,fail? - 0 0 2 connected 16383\n"
                             "aaaaaa2 10.0.0.1:7002@17002 slave bbbbbb 0 0 2 connected\n"
                             "cccccc 10.0.0.1:7002@17002 master,fail - 0 0 0 disconnected\n"
                             "dddddd 10.0.0.2:7003@17003 handshake - 0 0 0 disconnected\n",
                             {"host", 1})
                             .value();
  EXPECT_EQ(map.nodes.size(), 4U);
  EXPECT_EQ(RangesText(map.Assigned()), "0-5 9 16383");
  EXPECT_EQ(map.Myself()->address.Text(), "host:7000");
  EXPECT_EQ(RangesText(map.Owner(9)->migrating), "9");
  EXPECT_EQ(RangesText(map.Owner(9)->importing), "12");
  EXPECT_EQ(map.Owner(6), nullptr);
  EXPECT_EQ(map.Primaries().size(), 2U);
  EXPECT_EQ(map.Named("[::1]:7001"), std::vector{map.Owner(16383)});
  EXPECT_EQ(map.Named("10.0.0.1:7002"), map.ReplicasOf("bbbbbb"));
  EXPECT_EQ(map.Named("aaaaaa").size(), 2U);
  for (const char* text : {"", "a b c", "a h:1 m - 0 0 0 c 16384", "a h:1 m - 0 0 0 c 2-1", "a h m - 0 0 0 c"}) {
    EXPECT_FALSE(ClusterMap::Parse(text, {}).ok()) << text;
  }
}

TEST(Arguments, SeparatesOptionsFromOperands) {
  Command command;
  command.max_operands = 3;
  command.options = {{"--batch", "N", ""}};
  const Arguments parsed = Arguments::Parse(command, {"-@all", "-a", "-h", "--batch=7", "a=b", "--", "--json"}).value();
  EXPECT_EQ(parsed.operands(), (std::vector<std::string>{"-@all", "a=b", "--json"}));
  EXPECT_EQ(parsed.Value("--pass"), "-h");
  EXPECT_EQ(parsed.Integer("--batch", 0, 1, 7).value(), 7);
  EXPECT_FALSE(parsed.Integer("--batch", 0, 1, 6).ok());
  EXPECT_FALSE(Arguments::Parse(command, {"--batch=nan"})->Decimal("--batch", 0, 0, 1).ok());
  EXPECT_EQ(Message(Arguments::Parse(command, {"--pas=secret"}).status()), "unknown option '--pas'; see --help");
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{"--batch"}, {"--json=1"}, {"1", "2", "3", "4"}}) {
    EXPECT_EQ(ExitCode(Arguments::Parse(command, words).status()), 2);
  }
}

TEST(Arguments, AcceptsUniquePrefixesWhereACommandAllowsThem) {
  Command command;
  command.options = {{"--batch", "N", ""}, {"--by", "WHAT", ""}};
  EXPECT_FALSE(Arguments::Parse(command, {"--dry"}).ok());
  command.abbreviates = true;
  const Arguments parsed = Arguments::Parse(command, {"--dry", "--ba=7", "--by", "keys"}).value();
  EXPECT_TRUE(parsed.Has("--dry-run"));
  EXPECT_EQ(parsed.Value("--batch"), "7");
  EXPECT_FALSE(Arguments::Parse(command, {"--b=7"}).ok());
}

TEST(Output, EscapesWhatATerminalWouldObey) {
  EXPECT_EQ(SafeText("é\n\x1b[2J\r\xc2\x9b\xff"), "é\n\\x1b[2J\\x0d\\xc2\\x9b\\xff");
}

}  // namespace
}  // namespace skein::admin
