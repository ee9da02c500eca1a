#include "node/resp/client.h"

#include "gtest/gtest.h"

namespace skein::node {
namespace {

TEST(RespClient, EncodesEmptyAndBinaryArguments) {
  EXPECT_EQ(EncodeCommand({"SET", "", "\r\n"}), "*3\r\n$3\r\nSET\r\n$0\r\n\r\n$2\r\n\r\n\r\n");
}

TEST(RespClient, RemovesEchoedArguments) {
  EXPECT_EQ(WithoutEchoedArguments("ERR unknown command 'AUTH', with args beginning with: 'secret'"),
            "ERR unknown command 'AUTH'");
  EXPECT_EQ(WithoutEchoedArguments("ERR a, b"), "ERR a, b");
}

TEST(ReplyLine, EndsAtTheFirstLineEnding) {
  EXPECT_EQ(ReplyLine::Find("+OK\r\n:1\r\n", 99).text, "+OK");
  EXPECT_EQ(ReplyLine::Find("+OK\r\n:1\r\n", 99).size, 5U);
  EXPECT_EQ(ReplyLine::Find("\n+OK\r\n", 99).size, 1U);
  EXPECT_EQ(ReplyLine::Find("-a\nb\r\n", 99).text, "-a");
  EXPECT_EQ(ReplyLine::Find("-a\nb\r\n", 99, ReplyLine::Ending::kCrLf).text, "-a\nb");
}

TEST(ReplyLine, LimitsTheLineButNotWhatFollows) {
  EXPECT_EQ(ReplyLine::Find("", 5).state, ReplyLine::State::kIncomplete);
  EXPECT_EQ(ReplyLine::Find("+OK\r", 5).state, ReplyLine::State::kIncomplete);
  EXPECT_TRUE(ReplyLine::Find("+OK\r\nmore", 5).complete());
  EXPECT_TRUE(ReplyLine::Find("+OK\r", 4).too_long());
  EXPECT_TRUE(ReplyLine::Find("+OK\r\n", 4).too_long());
}

TEST(AuthHandshake, StopsAtTheFirstAcceptedCredentials) {
  AuthHandshake auth;
  auth.Add("", "a");
  auth.Add("user", "b");
  auth.Add("user", "c");
  EXPECT_EQ(auth.command(), EncodeCommand({"AUTH", "a"}));
  auth.OnReply(false);
  EXPECT_FALSE(auth.rejected());
  EXPECT_EQ(auth.command(), EncodeCommand({"AUTH", "user", "b"}));
  auth.OnReply(true);
  EXPECT_FALSE(auth.pending());
  EXPECT_FALSE(auth.rejected());
}

TEST(AuthHandshake, IgnoresTheRejectionOfAnOptionalLogin) {
  for (const bool has_password : {false, true}) {
    AuthHandshake auth;
    auth.AddOptional({});
    EXPECT_FALSE(auth.pending());
    auth.AddOptional({"AUTH", "member", "proof"});
    if (has_password) auth.Add("", "a");
    while (auth.pending()) auth.OnReply(false);
    EXPECT_EQ(auth.rejected(), has_password);
  }
}

}  // namespace
}  // namespace skein::node
