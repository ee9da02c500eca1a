#include "node/api/reports.h"

#include <future>
#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

TEST(TopologyReplies, EncodesOnceForEachSnapshotFormAndProtocol) {
  TopologyReplies cache;
  bus::TopologyPtr topology = std::make_shared<bus::Topology>();
  int encoded = 0;
  const auto write = [&](ReplyWriter& reply) { reply.Integer(++encoded); };
  const auto ask = [&](const char* form, int resp) {
    Buffer out;
    ReplyWriter reply(&out, resp);
    cache.Reply(topology, form, write, &reply);
    return std::string(out.view());
  };
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(ask("slots", 2), ":1\r\n");
    EXPECT_EQ(ask("slots", 3), ":2\r\n");
    EXPECT_EQ(ask("shards", 2), ":3\r\n");
  }
  topology = std::make_shared<bus::Topology>();
  EXPECT_EQ(ask("slots", 2), ":4\r\n");
  EXPECT_EQ(ask("shards", 2), ":5\r\n");
}

std::future<std::string> SubmitReport(ReportThread& thread, DeferredReply::Write report) {
  const auto text = std::make_shared<std::promise<std::string>>();
  std::future<std::string> result = text->get_future();
  DeferredReply owed([text](const DeferredReply::Write& write) {
    Buffer out;
    ReplyWriter reply(&out, 3);
    write(reply);
    text->set_value(std::string(out.view()));
  });
  thread.Complete(std::move(owed), 3, std::move(report));
  return result;
}

TEST(ReportThread, ASlowReportDelaysOnlyALimitedNumberOfOtherReports) {
  std::promise<void> started, released;
  const std::future<void> start = started.get_future(), release = released.get_future();
  ReportThread thread;
  const auto quick = [](ReplyWriter& reply) { reply.Null(); };
  std::vector<std::future<std::string>> replies;
  replies.push_back(SubmitReport(thread, [&](ReplyWriter& reply) {
    started.set_value();
    release.wait();
    reply.Null();
  }));
  start.wait();
  for (size_t i = 0; i < ReportThread::kMaxWaiting; ++i) replies.push_back(SubmitReport(thread, quick));
  EXPECT_TRUE(SubmitReport(thread, quick).get().starts_with("-TRYAGAIN"));
  released.set_value();
  for (std::future<std::string>& reply : replies) EXPECT_EQ(reply.get(), "_\r\n");
}

TEST(ReportThread, StartsAgainUntilItIsStopped) {
  ReportThread thread;
  const auto report = [](ReplyWriter& reply) { reply.Ok(); };
  for (int i = 0; i < 20; ++i) EXPECT_EQ(SubmitReport(thread, report).get(), "+OK\r\n");
  thread.Stop();
  EXPECT_EQ(SubmitReport(thread, report).get(), "-ERR the command was abandoned\r\n");
}

}  // namespace
}  // namespace skein::node
