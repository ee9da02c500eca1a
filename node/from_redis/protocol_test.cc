// The parsers of what a primary sends. The link itself is tested with real primaries, in tests/e2e.
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "node/from_redis/handshake.h"
#include "node/from_redis/lookahead.h"
#include "node/from_redis/stream_testing.h"
#include "node/resp/client.h"

namespace skein::node {
namespace {

using testing::ElementsAre;

std::string Id(char digit) { return std::string(40, digit); }

TEST(PsyncHandshake, ContinueKeepsTheOffsetAndMayChangeTheId) {
  const RedisPosition asked{Id('a'), 70};
  EXPECT_EQ(ParsePsyncReply("+CONTINUE", asked)->position.replid, Id('a'));
  const PsyncReply changed = ParsePsyncReply("+CONTINUE " + Id('b'), asked).value();
  EXPECT_FALSE(changed.full);
  EXPECT_EQ(changed.position.replid, Id('b'));
  EXPECT_EQ(changed.position.offset, 70);
  const PsyncReply full = ParsePsyncReply("+FULLRESYNC " + Id('c') + " 5", asked).value();
  EXPECT_TRUE(full.full);
  EXPECT_EQ(full.position.replid, Id('c'));
  EXPECT_EQ(full.position.offset, 5);
}

TEST(PsyncHandshake, RejectsMalformedReplies) {
  const std::string full = "+FULLRESYNC " + Id('c');
  for (const std::string& line : std::vector<std::string>{"", "+OK", "+CONTINUE x", "+FULLRESYNC abc 1", full,
                                                          full + " -1", full + " 9223372036854775807", full + " 1 2"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(ParsePsyncReply(line, {Id('a'), 1}).status())) << line;
  }
  EXPECT_FALSE(ParsePsyncReply("+CONTINUE", {}).ok()) << "there is nothing to continue from";
  EXPECT_TRUE(absl::IsUnavailable(ParsePsyncReply("-LOADING wait", {}).status()));
  EXPECT_EQ(ParsePsyncReply("-NOPERM \x1b[2J", {}).status().message(), "it refuses PSYNC: NOPERM \\x1b[2J");
}

TEST(PsyncHandshake, LinesSkipKeepalivesAndHaveALimit) {
  std::string_view in = "\n\n+OK\r\n\n$5";
  EXPECT_EQ(TakePsyncLine(&in).value(), "+OK");
  EXPECT_EQ(TakePsyncLine(&in).value(), std::nullopt);
  EXPECT_EQ(in, "$5");
  const std::string endless(kMaxPsyncLine, 'x');
  in = endless;
  EXPECT_FALSE(TakePsyncLine(&in).ok());
}

TEST(RdbTransfer, EndsAtTheLengthOrTheMarkHoweverTheBytesArrive) {
  const std::string mark = "0123456789abcdefghij0123456789ABCDEFGHIJ", file = "REDIS" + mark.substr(0, 39) + "!01";
  const std::string marked = file + mark + "*1";
  for (size_t piece = 1; piece <= marked.size(); ++piece) {
    EXPECT_EQ(ReadTransfer(BeginRdbTransfer("$EOF:" + mark).value(), marked, piece), file + "|*1") << piece;
    EXPECT_EQ(ReadTransfer(BeginRdbTransfer("$47").value(), file + "*1", piece), file + "|*1") << piece;
  }
  for (const char* line : {"$", "$0", "$-1", "$EOF:short", "-ERR no", "47"}) {
    EXPECT_FALSE(BeginRdbTransfer(line).ok()) << line;
  }
}

TEST(CommandReader, ATransactionIsOneUnitHoweverTheBytesArrive) {
  const std::string set = EncodeCommand({"SET", "k", "v"}), multi = EncodeCommand({"multi"});
  const std::string bytes =
      set + "\n" + multi + set + EncodeCommand({"DEL", "k"}) + EncodeCommand({"EXEC"}) + set + multi + set;
  for (size_t piece = 1; piece <= bytes.size(); ++piece) {
    EXPECT_THAT(ReadUnits(bytes, piece), ElementsAre("27: SET k v;", "1:", "76: SET k v; DEL k;", "27: SET k v;"))
        << piece;
  }
}

TEST(CommandReader, RejectsWhatIsNotAStreamOfCommands) {
  const std::string multi = EncodeCommand({"MULTI"});
  for (const std::string& bytes :
       std::vector<std::string>{"SET k v\r\n", "*1\r\n:1\r\n", "*x\r\n", EncodeCommand({"EXEC"}), multi + multi}) {
    EXPECT_THAT(ReadUnits(bytes, 1), ElementsAre("error")) << bytes;
  }
}

TEST(CommandReader, LimitsTheSizeOfAUnit) {
  const std::string set = EncodeCommand({"SET", "k", "v"});
  EXPECT_EQ(ReadUnits(set + set + set, 100, 27).size(), 3U);
  EXPECT_THAT(ReadUnits(set, 100, 26), ElementsAre("error"));
  EXPECT_THAT(ReadUnits(EncodeCommand({"MULTI"}) + set + set, 1, 60), ElementsAre("error"));
}

TEST(LookAhead, ShowsTheKeysOfSomeWholeCommands) {
  const std::string del = "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n", whole = del + "*1\r\n$4\r\nPING\r\n" + del;
  std::string keys;
  const auto note = [&](std::string_view key) { keys += key; };
  for (const char* const rest : {"", "*3\r\n$3\r\nSET\r\n$1\r\nx\r\n", "*x\r\n", "DEL x\r\n"}) {
    keys.clear();
    EXPECT_EQ(LookAhead(whole + rest, note), whole.size());
    EXPECT_EQ(keys, "kk");
  }
  std::string many;
  for (size_t i = 0; i <= kLookaheadCommands; ++i) many += del;
  EXPECT_EQ(LookAhead(many, note), kLookaheadCommands * del.size());
}

}  // namespace
}  // namespace skein::node
