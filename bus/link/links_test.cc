// Links of several nodes on one loop: each test runs with the work done inline and by workers, and with what peers may
// have to prove.
#include "bus/link/links.h"

#include <malloc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdlib>
#include <random>

#include "bus/link/links_harness.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

class LinksTest : public ::testing::TestWithParam<LinkMode> {
 protected:
  LinksOptions Options() const { return OptionsOf(GetParam()); }
};

INSTANTIATE_TEST_SUITE_P(, LinksTest, ::testing::ValuesIn(kLinkModes),
                         [](const auto& param) { return param.param.name; });

TEST(LinkOptions, AnIdleLinkIsProbedWithinAFirewallTimeoutOfThirtySeconds) {
  const Fd fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  SetLinkOptions(fd.get(), LinksOptions().dead_after_ms);
  int enabled = 0, idle_seconds = 0;
  socklen_t size = sizeof(int);
  ASSERT_EQ(getsockopt(fd.get(), SOL_SOCKET, SO_KEEPALIVE, &enabled, &size), 0);
  ASSERT_EQ(getsockopt(fd.get(), IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, &size), 0);
  EXPECT_EQ(enabled, 1);
  EXPECT_LT(idle_seconds, 30);
}

TEST_P(LinksTest, L28_L33_DialMeetTalkAndEnd) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options()), b(&loop, 'b', Options());
  uint16_t port = b.Listen();
  b.on_message = [&](LinkId link, const MessagePtr& message) { b.links->Send(link, message); };
  uint64_t next = 0;
  bool in_order = true;
  a.on_message = [&](LinkId, const MessagePtr& message) { in_order &= message->ping().seq() == next++; };
  LinkId link = a.NextId();
  a.links->Dial(link, "127.0.0.1", port);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 1; }));
  for (uint64_t i = 0; i < 2000; ++i) a.links->Send(link, MakePing(i, i % 300));
  ASSERT_TRUE(loop.Until([&] { return a.received == 2000; }));
  EXPECT_TRUE(in_order);
  EXPECT_EQ(b.last_ip, "127.0.0.1");
  std::vector<LinkView> views = a.links->View();
  ASSERT_EQ(views.size(), 1u);
  EXPECT_EQ(views[0].peer_id, b.node_id);
  EXPECT_EQ(views[0].send_bytes, 0u);
  // What was counted as sent was counted as received, by type, inline or not. (A worker's job counts when it comes
  // back.)
  const LinkCounters &at_a = a.links->counters(), &at_b = b.links->counters();
  ASSERT_TRUE(loop.Until([&] { return at_b.bytes_sent == at_a.bytes_received; }));
  EXPECT_EQ(at_a.sent, at_b.received);
  EXPECT_EQ(at_b.sent, at_a.received);
  EXPECT_EQ(at_a.sent[3], 2000u);
  EXPECT_EQ(at_a.bytes_sent, at_b.bytes_received);
  EXPECT_EQ(at_b.bytes_sent, at_a.bytes_received);
  // With no workers all of it is inline, with workers (nearly) none.
  if (GetParam().workers == 0) {
    EXPECT_EQ(at_a.reads_offloaded + at_a.writes_offloaded, 0u);
    EXPECT_GT(at_a.reads_inline, 0u);
    EXPECT_GT(at_a.writes_inline, 0u);
  } else {
    EXPECT_GT(at_a.reads_offloaded, 0u);
    EXPECT_GT(at_a.writes_offloaded, 0u);
    EXPECT_EQ(at_a.reads_inline + at_a.writes_inline, 0u);
  }
  // The end shows on the other side once, and Close is not told to who asked for it.
  a.links->Close(link, "test");
  ASSERT_TRUE(loop.Until([&] { return b.down.size() == 1; }));
  EXPECT_TRUE(a.down.empty());
  EXPECT_EQ(a.links->counters().closed_by_engine.at("test"), 1u);
  EXPECT_EQ(b.closed(CloseReason::kEndOfStream), 1u);
  EXPECT_EQ(b.links->inbound(), 0u);
  ASSERT_TRUE(loop.Until([&] { return a.links->outbound() == 0; }));
}

TEST_P(LinksTest, AFailedDialIsToldOnce) {
  Loop loop;
  LinksOptions options = Options();
  options.loopback_only = true;
  LinkPeer a(&loop, 'a', options);
  uint16_t port = 0;
  { auto nobody = Listen({"127.0.0.1"}, &port); }
  a.links->Dial(1, "127.0.0.1", port);
  a.links->Dial(3, "no address", 1);
  a.links->Dial(5, "192.0.2.1", 6379);
  a.links->Dial(7, "127.0.0.1", 0);
  ASSERT_TRUE(loop.Until([&] { return a.down.size() == 4; }));
  EXPECT_EQ(a.closed(CloseReason::kConnectFailed), 1u);
  EXPECT_EQ(a.closed(CloseReason::kBadAddress), 2u);
  EXPECT_EQ(a.closed(CloseReason::kNotLoopback), 1u);
  EXPECT_EQ(a.links->size(), 0u);
}

TEST_P(LinksTest, ANodeThatReachesItselfCloses) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options());
  uint16_t port = a.Listen();
  // Names in cluster-seeds lead to the node itself as well: nothing that a person should hear of.
  for (size_t times = 1; times <= 5; ++times) {
    a.links->Dial(a.NextId(), "127.0.0.1", port);
    ASSERT_TRUE(loop.Until([&] { return a.down.size() == times; }));
    EXPECT_EQ(a.down.back().second, "self");
    EXPECT_EQ(a.closed(CloseReason::kSelf), times);
  }
  ASSERT_TRUE(loop.Until([&] { return a.links->size() == 0; }));
  EXPECT_TRUE(a.up.empty());
  EXPECT_TRUE(a.remarks.empty()) << a.remarks[0];
  // Another node with this one's id: its folder was copied.
  LinkPeer twin(&loop, 'a', Options());
  for (size_t times = 1; times <= 5; ++times) {
    twin.links->Dial(twin.NextId(), "127.0.0.1", port);
    ASSERT_TRUE(loop.Until([&] { return twin.down.size() == times; }));
  }
  ASSERT_EQ(a.remarks.size(), 1u);
  EXPECT_NE(a.remarks[0].find("another node has the same ID"), std::string::npos) << a.remarks[0];
}

TEST_P(LinksTest, AMessageThatIsTooLongClosesTheLinkThatWouldSendIt) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options()), b(&loop, 'b', Options());
  LinkId link = a.Join(&b);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 1; }));
  a.links->Send(link, MakePing(1, 300 << 10));
  EXPECT_EQ(a.closed(CloseReason::kMessageTooLong), 1u);
  ASSERT_TRUE(loop.Until([&] { return b.down.size() == 1; }));
  EXPECT_EQ(b.received, 0u);
}

TEST_P(LinksTest, L30_AFloodFromOnePeerDoesNotHoldUpAnother) {
  Loop loop;
  LinksOptions options = Options();
  LinkPeer hub(&loop, 'b', options), flooder(&loop, 'f', Options()), quiet(&loop, 'a', Options());
  LinkId flood = flooder.Join(&hub), calm = quiet.Join(&hub);
  ASSERT_TRUE(loop.Until([&] { return flooder.up.size() == 1 && quiet.up.size() == 1; }));
  const uint64_t flood_size = GetParam().tls || GetParam().secret ? 20'000 : 50'000;
  for (uint64_t i = 0; i < flood_size; ++i) flooder.links->Send(flood, MakePing(1'000'000 + i));
  uint64_t before = 0;
  bool heard = false;
  hub.on_message = [&](LinkId, const MessagePtr& message) {
    if (message->ping().seq() < 1'000'000) heard = true;
    if (!heard) ++before;
  };
  // Let the flood run first.
  ASSERT_TRUE(loop.Until([&] { return hub.received > 1000; }));
  before = 0;
  quiet.links->Send(calm, MakePing(7));
  ASSERT_TRUE(loop.Until([&] { return heard; }));
  // A few turns of one budget each, not what is left of the flood. (With workers the turns of the three threads are not
  // in step, so the bound is looser.)
  EXPECT_LE(before, GetParam().workers == 0 ? options.budget.messages * 8u : flood_size / 2);
  ASSERT_TRUE(loop.Until([&] { return hub.received == flood_size + 1; }));
}

TEST_P(LinksTest, L25_L26_ClosesAtRandomInstants) {
  Loop loop;
  LinksOptions options = Options();
  options.budget = {4, 2048};  // many jobs
  LinkPeer a(&loop, 'a', options), b(&loop, 'b', options);
  std::mt19937 random(7);
  size_t joined = 0;
  // The rule asks for 100,000: SKEIN_CLOSES=100000, under AddressSanitizer.
  const char* closes = getenv("SKEIN_CLOSES");
  const size_t total = closes != nullptr ? static_cast<size_t>(atoll(closes)) : GetParam().tls ? 60 : 500;
  std::vector<LinkId> mine;
  auto mischief = [&](LinkPeer* peer, LinkId link) {
    switch (random() % 8) {
      case 0:
        peer->links->Close(link, "random");
        break;
      case 1:
        if (!mine.empty()) a.links->Close(mine[random() % mine.size()], "random");
        break;
      default:
        for (uint64_t n = random() % 4; n > 0; --n) peer->links->Send(link, MakePing(n, random() % 2000));
    }
  };
  a.on_message = [&](LinkId link, const MessagePtr&) { mischief(&a, link); };
  b.on_message = [&](LinkId link, const MessagePtr&) { mischief(&b, link); };
  a.on_up = [&](LinkId link) {
    for (int i = 0; i < 3; ++i) a.links->Send(link, MakePing(9, 500));
  };
  ASSERT_TRUE(loop.Until(
      [&] {
        // However soon they are closed where handshakes are slow, some get as far as to talk.
        const bool enough = joined >= total && a.received > 0;
        while (!enough && a.links->outbound() < 30) {
          a.Join(&b);
          ++joined;
        }
        mine.clear();
        for (const LinkView& view : a.links->View()) mine.push_back(view.id);
        // From outside of any job, too; at the end all of them.
        for (LinkId link : mine) {
          if (enough || random() % (GetParam().tls ? 500 : 50) == 0) a.links->Close(link, "random");
        }
        return enough && a.links->size() == 0;
      },
      20'000 + static_cast<int64_t>(total) * 5));
  ASSERT_TRUE(loop.Until([&] { return b.links->size() == 0 && a.links->closing() + b.links->closing() == 0; }));
  EXPECT_EQ(a.links->outbound(), 0u);
  EXPECT_EQ(b.links->inbound(), 0u);
  EXPECT_EQ(b.links->unproven(), 0u);
  EXPECT_GT(a.received, 0u);
  uint64_t ends = 0;
  for (uint64_t count : a.links->counters().closed) ends += count;
  EXPECT_EQ(ends, joined);  // each once
}

// What one job has read is not delivered past the close that one of its messages brings about.
TEST_P(LinksTest, L25_AClosedLinkDeliversNothingMore) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options()), b(&loop, 'b', Options());
  size_t after = 0, most = 0;
  std::vector<LinkId> closed;
  b.on_message = [&](LinkId link, const MessagePtr& message) {
    after += std::find(closed.begin(), closed.end(), link) != closed.end();
    if (message->ping().seq() < 3) return;
    b.links->Close(link, "test");
    closed.push_back(link);
  };
  for (size_t round = 0; round < 10; ++round) {
    LinkId link = a.Join(&b);
    for (uint64_t i = 0; i < 50; ++i) a.links->Send(link, MakePing(i));  // one burst, when it is up
    ASSERT_TRUE(loop.Until([&] { return a.links->size() == 0; }));
    ASSERT_TRUE(loop.Until([&] { return b.links->closing() == 0; }));
    most = std::max<size_t>(most, b.received);
    b.received = 0;
  }
  EXPECT_EQ(closed.size(), 10u);
  EXPECT_EQ(after, 0u);
  EXPECT_EQ(most, 4u);
}

// What comes while a link is borrowed is served after the job, however much of it there is and whatever it waits for.
TEST_P(LinksTest, L26_NothingThatCameMeanwhileIsForgotten) {
  Loop loop;
  LinksOptions options = Options();
  options.budget = {2, 600};     // nearly every job leaves something
  constexpr size_t kLinks = 40;  // more than have their turn at once, so that some are borrowed when it comes
  LinkPeer a(&loop, 'a', options), b(&loop, 'b', options);
  std::vector<LinkId> ids;
  for (size_t i = 0; i < kLinks; ++i) {
    int pair[2];
    CHECK_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair), 0);
    const int small = 4096;  // writing waits for room
    for (int fd : pair) CHECK_EQ(setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &small, sizeof(small)), 0);
    ids.push_back(a.NextId());
    b.links->Admit(Fd(pair[1]), {"127.0.0.1", 1});
    a.links->DialOver(ids.back(), Fd(pair[0]), {"127.0.0.1", 2});
  }
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == kLinks; }));
  b.on_message = [&](LinkId link, const MessagePtr& message) { b.links->Send(link, message); };
  uint64_t sent = 0;
  // Each round ends in silence: what was forgotten then would not be found by chance.
  for (uint64_t round = 0; round < 12; ++round) {
    for (LinkId id : ids) {
      for (uint64_t i = 0; i < 8; ++i)
        a.links->Send(id, MakePing(i, i == 3 ? 5000 : (round * 97 + i * 331) % 600)), ++sent;
    }
    ASSERT_TRUE(loop.Until([&] { return a.received == sent; }, 10'000)) << round;
  }
}

TEST_P(LinksTest, L41_LateEventsForAFinishedLinkCreateNothing) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options()), b(&loop, 'b', Options());
  LinkId link = a.Join(&b);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 1; }));
  a.links->Close(link, "test");
  for (int i = 0; i < 3; ++i) {
    a.links->Send(link, MakePing(1));
    a.links->Close(link, "again");
  }
  a.links->Send(999'999, MakePing(1));
  ASSERT_TRUE(loop.Until([&] { return b.links->size() == 0; }));
  EXPECT_EQ(a.links->size(), 0u);
  EXPECT_EQ(a.links->counters().closed_by_engine.count("again"), 0u);
  EXPECT_EQ(a.links->counters().sent[3], 0u);
}

TEST_P(LinksTest, L39_L43_TheInboundCeilingHoldsAndIsGivenBack) {
  Loop loop;
  LinksOptions options = Options();
  options.max_inbound = 5;
  LinkPeer b(&loop, 'b', options), a(&loop, 'a', Options());
  uint16_t port = b.Listen();
  std::vector<LinkId> ids;
  for (int i = 0; i < 8; ++i) {
    ids.push_back(a.NextId());
    a.links->Dial(ids.back(), "127.0.0.1", port);
  }
  ASSERT_TRUE(loop.Until([&] { return a.up.size() + a.down.size() == 8; }));
  EXPECT_EQ(a.up.size(), 5u);
  EXPECT_EQ(b.closed(CloseReason::kInboundCeiling), 3u);
  EXPECT_EQ(b.links->inbound(), 5u);
  EXPECT_EQ(b.links->unproven(), 0u);
  EXPECT_EQ(b.links->unproven_addresses(), 0u);  // forgotten with the last
  // One leaves, the next is served.
  a.links->Close(a.up[0], "test");
  ASSERT_TRUE(loop.Until([&] { return b.links->inbound() == 4; }));
  a.links->Dial(a.NextId(), "127.0.0.1", port);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 6; }));
  EXPECT_EQ(b.closed(CloseReason::kInboundCeiling), 3u);
}

TEST_P(LinksTest, L43_TheOutboundCeilingHoldsAndIsGivenBack) {
  Loop loop;
  LinksOptions options = Options();
  options.max_outbound = 3;
  LinkPeer b(&loop, 'b', Options()), a(&loop, 'a', options);
  const uint16_t port = b.Listen();
  for (int i = 0; i < 5; ++i) a.links->Dial(a.NextId(), "127.0.0.1", port);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() + a.down.size() == 5; }));
  EXPECT_EQ(a.up.size(), 3u);
  EXPECT_EQ(a.closed(CloseReason::kOutboundCeiling), 2u);
  EXPECT_EQ(a.links->outbound(), 3u);
  a.links->Close(a.up[0], "test");
  ASSERT_TRUE(loop.Until([&] { return a.links->outbound() == 2; }));
  a.links->Dial(a.NextId(), "127.0.0.1", port);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 4; }));
  EXPECT_EQ(a.closed(CloseReason::kOutboundCeiling), 2u);
}

TEST_P(LinksTest, L22_L36_WorkersComeAndGoWhileMessagesFlow) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options()), b(&loop, 'b', Options());
  std::vector<LinkId> ids;
  for (int i = 0; i < 8; ++i) ids.push_back(a.Join(&b));
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 8; }));
  std::vector<uint64_t> next(64, 0);
  bool in_order = true;
  b.on_message = [&](LinkId link, const MessagePtr& message) { in_order &= message->ping().seq() == next[link]++; };
  uint64_t sent = 0, turn = 0;
  ASSERT_TRUE(loop.Until([&] {
    if (sent < 8000) {
      for (LinkId id : ids) a.links->Send(id, MakePing(sent / 8, sent % 500)), ++sent;
      if (++turn % 50 == 0) {
        a.links->SetWorkers(turn / 50 % 4);
        b.links->SetWorkers(turn / 50 % 3);
      }
    }
    return sent >= 8000 && b.received == sent;
  }));
  EXPECT_TRUE(in_order);
  EXPECT_EQ(a.links->counters().sent[3], sent);
  EXPECT_EQ(a.links->size(), 8u);
}

// With room for two jobs and as many completions, the rest is done inline and counted as such.
TEST_P(LinksTest, L23_L33_AQueueOfTwoJobsHoldsNobodyUp) {
  Loop loop;
  LinksOptions options = Options();
  options.max_jobs = 2;
  LinkPeer a(&loop, 'a', options), b(&loop, 'b', options);
  std::vector<LinkId> ids;
  for (int i = 0; i < 16; ++i) ids.push_back(a.Join(&b));
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 16; }));
  b.on_message = [&](LinkId link, const MessagePtr& message) { b.links->Send(link, message); };
  uint64_t sent = 0;
  ASSERT_TRUE(loop.Until([&] {
    for (LinkId id : ids) {
      if (sent < 3000) a.links->Send(id, MakePing(sent++, 200));
    }
    return a.received == 3000;
  }));
  const LinkCounters &at_a = a.links->counters(), &at_b = b.links->counters();
  EXPECT_GE(at_b.reads_inline + at_b.reads_offloaded, 16u);
  if (GetParam().workers > 0) {
    EXPECT_GT(at_b.reads_offloaded, 0u);
    EXPECT_GT(at_a.reads_inline + at_b.reads_inline, 0u);
    EXPECT_GT(at_a.writes_inline + at_b.writes_inline, 0u);
  }
  b.links->SetWorkers(0);  // what is in flight comes back all the same
  ASSERT_TRUE(loop.Until([&] {
    const auto views = b.links->View();
    return std::all_of(views.begin(), views.end(), [](const LinkView& view) { return view.jobs == 0; });
  }));
  EXPECT_EQ(b.links->size(), 16u);
}

TEST_P(LinksTest, L44_ManyLinksComeAndGoAndLeaveNothing) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options()), b(&loop, 'b', Options());
  size_t first = 0;
  const int rounds = GetParam().tls ? 120 : 1000;
  for (int round = 0; round < rounds; ++round) {
    LinkId link = a.Join(&b);
    ASSERT_TRUE(loop.Until([&] { return a.up.size() == 1; }));
    a.links->Send(link, MakePing(1));
    ASSERT_TRUE(loop.Until([&] { return b.received == 1; }));
    a.links->Close(link, "test");
    ASSERT_TRUE(loop.Until([&] { return b.links->size() == 0 && a.links->closing() == 0; }));
    a.up.clear();
    b.down.clear();
    b.received = 0;
    if (round == rounds / 4) first = mallinfo2().uordblks;
  }
  // Nothing is left of the later ones, but for what the workers' allocator caches of OpenSSL's many sizes, which is
  // less than a tenth of what their TLS would leave. (Under a sanitizer's allocator both are 0.)
  const size_t cached = GetParam().tls && GetParam().workers > 0 ? 192 << 10 : 0;
  EXPECT_LE(mallinfo2().uordblks, first + first / 100 + cached);
  EXPECT_EQ(b.links->inbound() + a.links->outbound() + b.links->unproven(), 0u);
  EXPECT_EQ(b.closed(CloseReason::kEndOfStream), static_cast<uint64_t>(rounds));
}

TEST(SourceFor, TheOnlyAddressOfTheFamily) {
  EXPECT_EQ(SourceFor({}, "10.0.0.9"), "");
  EXPECT_EQ(SourceFor({"*", "-::*"}, "10.0.0.9"), "");
  EXPECT_EQ(SourceFor({"10.0.0.1"}, "10.0.0.9"), "10.0.0.1");
  EXPECT_EQ(SourceFor({"10.0.0.1", "-fd00::1"}, "10.0.0.9"), "10.0.0.1");
  EXPECT_EQ(SourceFor({"10.0.0.1", "-fd00::1"}, "fd00::9"), "fd00::1");
  EXPECT_EQ(SourceFor({"10.0.0.1", "127.0.0.1"}, "10.0.0.9"), "");
  EXPECT_EQ(SourceFor({"0.0.0.0"}, "10.0.0.9"), "");
  EXPECT_EQ(SourceFor({"127.0.0.1"}, "10.0.0.9"), "");
  EXPECT_EQ(SourceFor({"127.0.0.2"}, "127.0.0.1"), "127.0.0.2");
}

}  // namespace
}  // namespace skein::bus
