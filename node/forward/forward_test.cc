// The pure parts of this folder. tests/e2e/proxy/test_proxy*.py test the whole.
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "node/forward/link_frame.h"
#include "node/forward/reply_plan.h"
#include "node/forward/reply_scanner.h"
#include "node/forward/written_shards.h"
#include "node/scripting/source.h"

namespace skein::node {
namespace {

std::string Merged(Merge merge, bool write, std::vector<std::string_view> replies) {
  ReplyPlan plan;
  plan.write = write;
  plan.commands.emplace_back().merge = merge;
  Buffer out;
  ReplyWriter writer(&out, 2);
  MergeReplies(plan, replies, &writer);
  return std::string(out.view());
}

TEST(ReplyScanner, FindsTheEndWhereverTheReplyIsCut) {
  for (const std::string_view reply :
       {"+OK\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "$0\r\n\r\n", "$4\r\n\r\n\r\n\r\n", "=7\r\ntxt:a\r\n\r\n",
        "%2\r\n+a\r\n*2\r\n_\r\n,1.5\r\n:1\r\n~1\r\n#t\r\n", "|1\r\n+ttl\r\n:1\r\n>1\r\n(12\r\n"}) {
    for (size_t cut = 0; cut < reply.size(); ++cut) {
      ReplyScanner scanner;
      EXPECT_EQ(scanner.Scan(reply.substr(0, cut)), cut);
      EXPECT_FALSE(scanner.complete());
      EXPECT_EQ(scanner.Scan(std::string(reply.substr(cut)) + "+next\r\n"), reply.size() - cut) << reply;
      EXPECT_TRUE(scanner.complete());
    }
  }
}

TEST(MergeReplies, OnlyAWriteThatMayHaveRunIsInDoubt) {
  EXPECT_EQ(Merged(Merge::kSum, false, {":1\r\n", "-OOM x\r\n"}), "-OOM x\r\n");
  EXPECT_EQ(Merged(Merge::kSum, true, {"-OOM x\r\n", "-OOM y\r\n"}), "-OOM x\r\n");
  EXPECT_EQ(Merged(Merge::kSum, true, {"-OOM x\r\n", "-INDOUBT y\r\n"}), "-INDOUBT y\r\n");
  const std::string partial = Merged(Merge::kSum, true, {":1\r\n", "-OOM x\r\n"});
  EXPECT_TRUE(partial.starts_with("-INDOUBT ") && partial.ends_with(": OOM x\r\n")) << partial;
}

TEST(MergeReplies, CombinesAllParts) {
  EXPECT_EQ(Merged(Merge::kMinimum, false, {"*2\r\n:1\r\n:0\r\n", "*2\r\n:0\r\n:2\r\n"}), "*2\r\n:0\r\n:0\r\n");
  EXPECT_EQ(Merged(Merge::kAnyOk, false, {"-NOTBUSY\r\n", "-UNKILLABLE\r\n"}), "-UNKILLABLE\r\n");
  EXPECT_EQ(Merged(Merge::kRandom, false, {"$-1\r\n", "$1\r\na\r\n", "_\r\n"}), "$1\r\na\r\n");
  EXPECT_EQ(Merged(Merge::kFirst, false, {"", "+OK\r\n", ""}), "+OK\r\n");
}

TEST(LinkFrame, RefusesWhatIsCutShortOrTooLarge) {
  const ChannelIdentity identity{"app", "10.0.0.1:5", "", 3, 3, ChannelIdentity::kNoTouch};
  Buffer payload, bytes;
  AppendIdentity(identity, &payload);
  AppendLinkFrameHeader(LinkFrameType::kOpen, 7, payload.size(), &bytes);
  bytes.Append(payload.view());
  LinkFrame frame{};
  for (size_t size = 0; size < bytes.size(); ++size) {
    std::string_view input = bytes.view().substr(0, size);
    EXPECT_EQ(TakeLinkFrame(&input, kMaxLinkPayload, &frame), LinkParse::kIncomplete);
    EXPECT_EQ(ParseIdentity(payload.view().substr(0, size)).has_value(), size >= payload.size());
  }
  std::string_view input = bytes.view();
  EXPECT_EQ(TakeLinkFrame(&input, payload.size() - 1, &frame), LinkParse::kTooLarge);
  ASSERT_EQ(TakeLinkFrame(&input, payload.size(), &frame), LinkParse::kFrame);
  EXPECT_EQ(frame.channel, 7u);
  EXPECT_EQ(ParseIdentity(frame.payload), identity);
}

TEST(LinkFrame, CarriesTheOptionalFieldsOfAnIdentity) {
  for (const bool muted : {false, true}) {
    for (const uint64_t tag : {uint64_t{0}, uint64_t{1}, UINT64_MAX}) {
      const ChannelIdentity identity{"app", "", "", 0, 2, 0, muted, tag};
      Buffer payload;
      AppendIdentity(identity, &payload);
      EXPECT_EQ(ParseIdentity(payload.view()), identity);
    }
  }
}

TEST(WrittenShards, ReportsUnconfirmedWritesOnce) {
  bus::Topology topology;
  topology.nodes.emplace_back().SetIdentity({.id = "new"});
  WrittenShards written;
  written.Add("old");
  written.Add("new");
  EXPECT_FALSE(written.DropReplaced(topology));
  EXPECT_TRUE(written.DropReplaced(topology));
  written.Confirm();
  written.OnLost("new");
  written.Add("new");
  EXPECT_TRUE(written.DropReplaced(topology));
  written.OnLost("new");
  written.Add("new");
  EXPECT_FALSE(written.DropReplaced(topology));
}

TEST(SourceMayPublish, OnlyLiteralNamesOfOtherCommandsRuleItOut) {
  for (const char* source :
       {"", "call", "return redis.call('JSON.GET', 'published')", "server.pcall ( \"time\" ) -- call it",
        "pcall(function() redis.call('spublish', KEYS[1], 1) end)"}) {
    EXPECT_FALSE(SourceMayPublish(source)) << source;
  }
  for (const char* source : {"redis.call('get', 1) redis.pcall('Publish', 1, 2)", "redis.call(unpack(ARGV))",
                             "local run = redis.call", "redis.call('pub' .. 'lish')", "redis.call('publis\\104')",
                             "r['call'](name)", "loadstring(ARGV[1])()", "redis.call('"}) {
    EXPECT_TRUE(SourceMayPublish(source)) << source;
  }
}

}  // namespace
}  // namespace skein::node
