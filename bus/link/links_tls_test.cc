// Links over TLS: what is required of a certificate, and who handshakes where.
#include <openssl/crypto.h>

#include "bus/link/links_harness.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

// An authority and certificates of it, as files.
struct Site {
  TlsContextPtr Issue(const TestSubject& subject) const {
    const TestCertificate own = authority.Issue(subject);
    TlsOptions options;
    options.cert_file = folder.Write("cert", own.cert);
    options.key_file = folder.Write("key", own.key);
    options.ca_cert_file = folder.Write("ca", authority.cert());
    return TestSite::Context(options);
  }
  TestFolder folder;
  TestAuthority authority{"bus"};
};

const LinkMode kTlsModes[] = {{"Inline", 0, false, true}, {"Workers", 2, false, true}, {"BothWorkers", 2, true, true}};

class TlsTest : public ::testing::TestWithParam<LinkMode> {
 protected:
  LinksOptions Options(TlsContextPtr tls) const {
    LinksOptions options = OptionsOf(GetParam());
    options.tls = std::move(tls);
    return options;
  }
  LinksOptions Options() const { return OptionsOf(GetParam()); }
};

INSTANTIATE_TEST_SUITE_P(, TlsTest, ::testing::ValuesIn(kTlsModes), [](const auto& param) { return param.param.name; });

TEST_P(TlsTest, L34_L35_L37_HandshakesAreCountedOnceWhereTheyAreDone) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options()), b(&loop, 'b', Options());
  uint16_t port = b.Listen();
  const LinkCounters& at_b = b.links->counters();
  // A baseline of its own, after some churn.
  for (int i = 0; i < 3; ++i) a.links->Dial(a.NextId(), "127.0.0.1", port);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 3; }));
  const uint64_t offloaded = at_b.accepts_offloaded, inline_ = at_b.accepts_inline;
  for (int i = 0; i < 20; ++i) a.links->Dial(a.NextId(), "127.0.0.1", port);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 23; }));
  const bool workers = GetParam().workers > 0;
  EXPECT_EQ(at_b.accepts_offloaded - offloaded, workers ? 20u : 0u);
  EXPECT_EQ(at_b.accepts_inline - inline_, workers ? 0u : 20u);
  EXPECT_EQ(b.links->inbound(), 23u);
  EXPECT_EQ(b.links->unproven(), 0u);
  // With the workers gone the bus thread does it, and says so.
  b.links->SetWorkers(0);
  const uint64_t before = at_b.accepts_inline;
  a.links->Dial(a.NextId(), "127.0.0.1", port);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 24; }));
  EXPECT_EQ(at_b.accepts_inline, before + 1);
  // Dialling is not accepting.
  EXPECT_EQ(a.links->counters().accepts_offloaded + a.links->counters().accepts_inline, 0u);
}

// Left to themselves, workers come for a storm of handshakes and go when it is over; links that
// are up are served by the bus thread meanwhile, so that no message waits behind a handshake.
TEST_P(TlsTest, WorkersComeForAStormAndGoAfterIt) {
  if (GetParam().workers > 0) return;  // once
  Loop loop;
  LinksOptions options = Options();
  options.connect_timeout_ms = options.hello_timeout_ms = 60'000;  // all are to come up, on a busy machine too
  LinkPeer a(&loop, 'a', options);
  options.workers = kAutoWorkers;
  options.worker_patience_ms = 300;
  LinkPeer b(&loop, 'b', options);
  const uint16_t port = b.Listen();
  const LinkCounters& at_b = b.links->counters();
  EXPECT_EQ(b.links->workers(), 0u);
  size_t dialled = 1;
  a.links->Dial(a.NextId(), "127.0.0.1", port);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 1; }));
  b.on_message = [&](LinkId link, const MessagePtr& message) { b.links->Send(link, message); };
  for (int storms = 0; storms < 3; ++storms) {
    const uint64_t offloaded = at_b.accepts_offloaded;
    uint64_t pings = 0, answers = a.received;
    for (int i = 0; i < 100; ++i, ++dialled) a.links->Dial(a.NextId(), "127.0.0.1", port);
    size_t workers = 0;
    ASSERT_TRUE(loop.Until([&] {
      b.links->Tick();
      workers = std::max(workers, b.links->workers());
      if (a.received == answers + pings) a.links->Send(a.up[0], MakePing(++pings));
      return a.up.size() == dialled;
    }));
    EXPECT_GE(workers, 1u);
    EXPECT_GT(at_b.accepts_offloaded, offloaded);
    ASSERT_TRUE(loop.Until([&] { return a.received == answers + pings; })) << "no message is lost";
    ASSERT_TRUE(loop.Until([&] {
      b.links->Tick();
      return b.links->workers() == 0;
    }));
  }
  EXPECT_EQ(b.links->inbound(), dialled);
  EXPECT_TRUE(b.down.empty() && a.down.empty());
  // From a number to auto and back, at any moment.
  for (size_t workers : {size_t{2}, kAutoWorkers, size_t{0}, kAutoWorkers, size_t{1}, size_t{0}}) {
    b.links->SetWorkers(workers);
    a.links->Dial(a.NextId(), "127.0.0.1", port);
    ASSERT_TRUE(loop.Until([&] { return a.up.size() == dialled + 1; }));
    ++dialled;
  }
}

TEST_P(TlsTest, OnlyCertificatesOfTheAuthorityOpenALink) {
  Loop loop;
  Site site, other;
  LinkPeer b(&loop, 'b', Options(site.Issue({"b"})));
  uint16_t port = b.Listen();
  TlsOptions no_certificate;
  no_certificate.ca_cert_file = site.folder.Write("ca", site.authority.cert());
  struct Case {
    const char* name;
    TlsContextPtr context;
    bool good;
  };
  const Case cases[] = {
      {"good", site.Issue({"a"}), true},
      {"another authority", other.Issue({"a"}), false},
      {"expired", site.Issue({"a", "", -7200, -3600}), false},
      {"not yet valid", site.Issue({"a", "", 3600, 7200}), false},
  };
  char id = 'c';
  uint64_t refused = 0;
  for (const Case& one : cases) {
    SCOPED_TRACE(one.name);
    LinkPeer peer(&loop, id++, Options(one.context));
    peer.links->Dial(1, "127.0.0.1", port);
    ASSERT_TRUE(loop.Until([&] { return peer.up.size() + peer.down.size() == 1; }));
    EXPECT_EQ(peer.up.size() == 1, one.good);
    if (one.good) continue;
    ++refused;
    ASSERT_TRUE(loop.Until([&] { return b.closed(CloseReason::kTlsFailed) == refused; }));
  }
  ASSERT_TRUE(loop.Until([&] { return b.links->inbound() == 0; }));
  EXPECT_EQ(b.links->unproven(), 0u);
  EXPECT_EQ(b.received, 0u);
}

TEST_P(TlsTest, PlainAndTlsPeersAreToldApartCountedAndClosed) {
  Loop loop;
  LinksOptions plain = Options();
  plain.tls = nullptr;
  LinkPeer with(&loop, 'a', Options()), without(&loop, 'b', plain);
  uint16_t tls_port = with.Listen(), plain_port = without.Listen();
  without.links->Dial(1, "127.0.0.1", tls_port);
  with.links->Dial(1, "127.0.0.1", plain_port);
  ASSERT_TRUE(loop.Until([&] { return without.down.size() == 1 && with.down.size() == 1; }));
  EXPECT_EQ(with.closed(CloseReason::kPeerHasNoTls), 1u);
  EXPECT_EQ(without.closed(CloseReason::kPeerHasTls), 1u);
  EXPECT_EQ(without.closed(CloseReason::kHandshakeEnded), 1u);
  EXPECT_EQ(with.closed(CloseReason::kTlsFailed), 1u);
  // A plain peer gets not one byte.
  RawPeer client(tls_port);
  client.Say(EncodeHello({1, 1, std::string(40, 'c'), false, {}}));
  ASSERT_TRUE(loop.Until([&] { return client.Closed(); }));
  EXPECT_TRUE(client.heard.empty());
  EXPECT_EQ(with.closed(CloseReason::kPeerHasNoTls), 2u);
}

TEST_P(TlsTest, NewCertificatesReachEveryLinkInBoundedTime) {
  Loop loop;
  Site site;
  LinksOptions options = Options(site.Issue({"b"}));
  options.renew_within_ms = 100;
  options.connect_timeout_ms = options.hello_timeout_ms = 60'000;
  LinkPeer b(&loop, 'b', options);
  options.tls = site.Issue({"a"});
  LinkPeer a(&loop, 'a', options);
  uint16_t port = b.Listen();
  std::vector<LinkId> up;
  a.on_down = [&](LinkId) { a.links->Dial(a.NextId(), "127.0.0.1", port); };
  for (int i = 0; i < 10; ++i) a.links->Dial(a.NextId(), "127.0.0.1", port);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 10; }));
  b.links->SetTls(site.Issue({"renamed", "DNS:b.example"}));
  size_t fewest = 10;
  ASSERT_TRUE(loop.Until([&] {
    b.links->Tick();
    size_t good = 0;
    for (const LinkView& view : a.links->View()) good += view.up;
    fewest = std::min(fewest, good);
    return b.closed(CloseReason::kTlsRenewed) == 10 && good == 10;
  }));
  EXPECT_EQ(fewest, 10u);
  for (int i = 0; i < 5; ++i) b.links->Tick();
  EXPECT_EQ(b.closed(CloseReason::kTlsRenewed), 10u);
  a.on_down = nullptr;
}

TEST_P(TlsTest, RenewalKeepsTheLinkAndTheOrderOfItsMessages) {
  Loop loop;
  Site site;
  LinksOptions options = Options(site.Issue({"node"}));
  options.renew_within_ms = 1;
  options.connect_timeout_ms = options.hello_timeout_ms = 60'000;
  LinkPeer a(&loop, 'a', options), b(&loop, 'b', options);
  a.links->Dial(1, "127.0.0.1", b.Listen());
  a.on_message = [&](LinkId link, const MessagePtr& message) {
    EXPECT_EQ(link, 1u);
    EXPECT_EQ(message->ping().seq(), a.received);
  };
  b.on_message = [&](LinkId link, const MessagePtr& message) {
    EXPECT_EQ(link, 2u);
    b.links->Send(link, message);
  };
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 1; }));
  uint64_t sent = 0, renewals = 0;
  for (const auto& sides : std::vector<std::vector<LinkPeer*>>{{&a}, {&b}, {&a, &b}}) {
    for (LinkPeer* side : sides) side->links->SetTls(site.Issue({"node"}));
    ++renewals;
    ASSERT_TRUE(loop.Until([&] {
      a.links->Tick();
      b.links->Tick();
      if (sent < a.received + 100) a.links->Send(1, MakePing(++sent));
      return a.closed(CloseReason::kTlsRenewed) == renewals && b.closed(CloseReason::kTlsRenewed) == renewals;
    }));
    ASSERT_TRUE(loop.Until([&] { return a.received == sent; }));
    EXPECT_TRUE(a.down.empty() && b.down.empty());
    EXPECT_EQ(a.links->size() + b.links->size(), 2u);
  }
  // A peer that is no longer trusted gets no successor, and loses the link.
  b.links->SetTls(Site().Issue({"node"}));
  ASSERT_TRUE(loop.Until([&] {
    b.links->Tick();
    return a.links->size() + b.links->size() == 0;
  }));
  ASSERT_TRUE(a.down.size() == 1 && b.down.size() == 1);
  EXPECT_EQ(a.down[0].first, 1u);
  EXPECT_EQ(b.down[0].first, 2u);
}

TEST_P(TlsTest, ALinkThatClosesDuringItsRenewalLeavesNothing) {
  Loop loop;
  LinksOptions options = Options();
  options.renew_within_ms = 1;
  options.connect_timeout_ms = options.hello_timeout_ms = 60'000;
  LinkPeer a(&loop, 'a', options), b(&loop, 'b', options);
  const uint16_t port = b.Listen();
  const TlsContextPtr contexts[] = {options.tls, SharedSite().Context()};
  const auto sent = [](const LinkPeer& peer) { return peer.links->counters().sent[proto::BusMessage::kLinkRenewal]; };
  for (size_t steps = 1; steps <= 6; ++steps) {
    const LinkId link = a.NextId();
    a.links->Dial(link, "127.0.0.1", port);
    ASSERT_TRUE(loop.Until([&] { return a.up.size() == steps; }));
    const uint64_t goal = sent(a) + sent(b) + steps;
    a.links->SetTls(contexts[steps % 2]);
    ASSERT_TRUE(loop.Until([&] {
      a.links->Tick();
      return sent(a) + sent(b) >= goal;
    }));
    a.links->Close(link, "test");
    ASSERT_TRUE(loop.Until([&] { return a.links->outbound() + b.links->inbound() == 0; }));
  }
  EXPECT_TRUE(a.down.empty());
}

TEST(TlsLinks, ADiallerOffersP256WithOpenSsl30) {
  if (OPENSSL_version_major() != 3 || OPENSSL_version_minor() != 0) GTEST_SKIP();
  Loop loop;
  LinkPeer a(&loop, 'a', OptionsOf(kTlsModes[0]));
  int pair[2];
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair), 0);
  a.links->DialOver(1, Fd(pair[0]), {"127.0.0.1", 2});
  RawPeer acceptor{Fd(pair[1])};
  ASSERT_TRUE(loop.Until([&] { return acceptor.Closed() || !acceptor.heard.empty(); }));
  // This is the key_share extension, with one share of 65 bytes for group 23.
  EXPECT_NE(acceptor.heard.find(std::string("\0\x33\0\x47\0\x45\0\x17\0\x41", 10)), std::string::npos);
}

// Nothing calls Tick, so no deadline can free a turn.
TEST_P(TlsTest, SilentPeersHoldNoTurnInEitherDirection) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options()), b(&loop, 'b', Options());
  const uint16_t port = b.Listen();
  uint16_t frozen_port = 0;
  const auto frozen = Listen({"127.0.0.1"}, &frozen_port);
  ASSERT_TRUE(frozen.ok());
  std::vector<RawPeer> strangers;
  for (int i = 0; i < 12; ++i) {
    a.links->Dial(a.NextId(), "127.0.0.1", frozen_port, DialPriority::kVoter);
    strangers.emplace_back(port);
    if (i % 2 == 0) strangers.back().Say("\x16\x03");
  }
  a.links->Dial(a.NextId(), "127.0.0.1", port, DialPriority::kBackground);
  EXPECT_EQ(a.links->turns().waiting(), 13u);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 1; }));
  EXPECT_TRUE(a.down.empty());
}

TEST_P(TlsTest, NoWorkIsDoneForDiallersThatHaveLeft) {
  Loop loop;
  LinkPeer b(&loop, 'b', Options());
  const uint16_t port = b.Listen();
  // They exceed max_unproven_per_address, so most of them must wait in the listen queue.
  for (int i = 0; i < 300; ++i) RawPeer(port).Say("\x16\x03");
  const LinkCounters& at_b = b.links->counters();
  ASSERT_TRUE(loop.Until([&] { return at_b.handshakes_abandoned == 300; }));
  EXPECT_EQ(at_b.accepts_inline + at_b.accepts_offloaded, 0u);
}

TEST_P(TlsTest, LargeMessagesBothWaysAtOnce) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options()), b(&loop, 'b', Options());
  LinkId link = a.Join(&b);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 1; }));
  // More than the sockets hold: writing waits for reading on both sides, records end in the middle of messages.
  bool in_order = true;
  uint64_t next_a = 1, next_b = 0;
  a.on_message = [&](LinkId, const MessagePtr& message) { in_order &= message->ping().seq() == next_a++; };
  b.on_message = [&](LinkId from, const MessagePtr& message) {
    in_order &= message->ping().seq() == next_b++;
    b.links->Send(from, MakePing(message->ping().seq() + 1, 90'000 + next_b % 7000));
  };
  for (uint64_t i = 0; i < 100; ++i) a.links->Send(link, MakePing(i, 100'000 + i * 13));
  ASSERT_TRUE(loop.Until([&] { return a.received == 100; }));
  EXPECT_TRUE(in_order);
}

TEST_P(TlsTest, L43_HalfOpenHandshakesEndAtTheirDeadline) {
  Loop loop;
  LinksOptions options = Options();
  options.hello_timeout_ms = 60;
  options.max_unproven_per_address = 30;
  LinkPeer b(&loop, 'b', options);
  uint16_t port = b.Listen();
  std::vector<std::unique_ptr<RawPeer>> clients;
  for (int i = 0; i < 40; ++i) {
    clients.push_back(std::make_unique<RawPeer>(port));
    // Nothing, or the beginning of a handshake.
    if (i % 2 == 0) clients.back()->Say(std::string("\x16\x03\x01\x02\x00\x01", 6));
  }
  ASSERT_TRUE(loop.Until([&] { return b.closed(CloseReason::kAddressLimit) == 10; }));
  EXPECT_EQ(b.links->unproven(), 30u);
  ASSERT_TRUE(loop.Until([&] {
    b.links->Tick();
    return b.links->inbound() == 0;
  }));
  EXPECT_EQ(b.closed(CloseReason::kHelloTimeout), 30u);
  ASSERT_TRUE(loop.Until([&] { return b.links->closing() == 0; }));
}

}  // namespace
}  // namespace skein::bus
