#include "bus/pubsub/relay.h"

#include <uv.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/link/links_harness.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

using Texts = std::vector<std::string>;
constexpr Topic kEverything{"", /*is_prefix=*/true};

// A node as far as Pub/Sub goes: links, a relay, loops that take what arrives, and an engine that answers pings.
class PubSubNode : public LinkHandler {
 public:
  PubSubNode(Loop* loop, char id, const LinksOptions& options = {}, const RelayOptions& relaying = {},
             uint16_t listen_on = 0)
      : id(40, id),
        port(listen_on),
        links(std::make_unique<Links>(loop->get(), options, this)),
        relay(std::make_unique<Relay>(links.get(), &exchange, relaying)),
        loop_(loop) {
    links->SetNodeId(this->id);
    wake_.data = tick_.data = this;
    uv_async_init(loop->get(), &wake_, [](uv_async_t* wake) { static_cast<PubSubNode*>(wake->data)->Work(); });
    uv_timer_init(loop->get(), &tick_);
    uv_timer_start(
        &tick_, [](uv_timer_t* tick) { static_cast<PubSubNode*>(tick->data)->Tick(); }, 100, 100);
    exchange.SetWake([this] { uv_async_send(&wake_); });
    exchange.subscribed().CountPattern(1);
    exchange.SetLoopHooks({.arrived = [this] { exchange.WakeBus(); }});
    auto listeners = skein::bus::Listen({"127.0.0.1"}, &port);
    CHECK(listeners.ok()) << listeners.status();
    for (Fd& fd : *listeners) links->AddListener(std::move(fd));
  }
  ~PubSubNode() override {
    links->Stop();
    exchange.SetWake(nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&wake_), nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&tick_), nullptr);
    for (int i = 0; i < 10; ++i) loop_->Turn();
  }

  // Those in `shard` are in its shard.
  void Knows(const std::vector<PubSubNode*>& others, const std::vector<PubSubNode*>& shard = {}) {
    auto topology = std::make_shared<Topology>();
    topology->nodes.emplace_back().SetIdentity({.id = id, .shard_id = "mine"});
    for (PubSubNode* other : others) {
      TopologyNode& node = topology->nodes.emplace_back();
      const bool same = std::ranges::count(shard, other) != 0;
      node.SetIdentity({.id = other->id, .shard_id = same ? "mine" : "another", .ip = "127.0.0.1"});
      node.bus_port = other->port;
    }
    topology->owner.fill(kNobody);
    topology->nodes[0].slots = slots;
    for (const SlotRange& range : slots) std::fill(&topology->owner[range.first], &topology->owner[range.last] + 1, 0);
    relay->SetTopology(topology, MonotonicMs());
  }
  bool Subscribe(const Topic& topic) {
    return loop_->Until([&] { return exchange.Announce(topic, MonotonicMs()); });
  }
  void Publish(const std::vector<PublishedMessage>& messages) {
    BatchBuilder batch;
    for (const PublishedMessage& message : messages) batch.Add(message);
    exchange.Send(batch.Finish());
  }
  void Publish(const std::string& channel, const std::string& text) { Publish({{false, channel, text}}); }
  bool Flush() {
    return loop_->Until([&] { return relay->Flush(MonotonicMs()); });
  }
  void BreakLinks() {
    for (const LinkView& view : links->View()) {
      if (view.closing) continue;
      links->Close(view.id, "test");
      relay->OnLinkDown(view.id, MonotonicMs());
    }
  }
  void Tick(int64_t ahead_ms = 0) { relay->Tick(MonotonicMs() + ahead_ms); }
  uint64_t closed(CloseReason reason) const { return links->counters().of(reason); }

  void OnMessage(LinkId link, MessagePtr message, const std::string&) override {
    pongs += message->has_pong() ? 1 : 0;
    if (!message->has_ping()) return;
    auto pong = std::make_shared<proto::BusMessage>();
    pong->mutable_pong()->set_seq(message->ping().seq());
    links->Send(link, pong);
  }
  void OnLinkUp(LinkId) override { ++up; }
  void OnLinkDown(LinkId, const char*) override {}
  void OnPublished(LinkId link, MessagePtr message) override {
    if (!frozen) relay->OnFrame(link, message, MonotonicMs());
  }
  void OnPublishLinkWritten(LinkId link) override { relay->OnWritten(link); }
  void OnPublishLinkUp(LinkId link) override { relay->OnLinkUp(link, MonotonicMs()); }
  void OnPublishLinkDown(LinkId link) override { relay->OnLinkDown(link, MonotonicMs()); }

  const std::string id;
  uint16_t port;
  bool frozen = false;           // it ignores frames, so its links must be broken before it continues
  std::vector<SlotRange> slots;  // of its next topology
  size_t pongs = 0, up = 0;
  Texts heard;  // "channel text", and "lost channel" or "lost *"
  Exchange exchange;
  std::unique_ptr<Links> links;
  std::unique_ptr<Relay> relay;

 private:
  void Work() {
    while (const std::optional<Parcel> parcel = exchange.TakeArrival()) {
      if (parcel->kind == Parcel::Kind::kLostAll) heard.emplace_back("lost *");
      if (parcel->kind == Parcel::Kind::kLostShardChannels) heard.emplace_back("lost shard:*");
      if (parcel->kind == Parcel::Kind::kGainedSlots) {
        for (const SlotRange& range : DecodeSlotRanges(parcel->batch)) {
          heard.push_back(absl::StrCat("gained ", range.first, "-", range.last));
        }
        continue;
      }
      parcel->batch.ForEach([&](const PublishedMessage& m) {
        const std::string channel = (m.sharded ? "shard:" : "") + std::string(m.channel);
        heard.push_back(parcel->kind == Parcel::Kind::kMessages ? channel + " " + std::string(m.text)
                                                                : "lost " + channel);
      });
    }
    relay->Work(MonotonicMs());
  }

  Loop* const loop_;
  uv_async_t wake_{};
  uv_timer_t tick_{};
};

// `a` publishes, and `b` listens.
struct PubSubPair {
  explicit PubSubPair(const RelayOptions& relaying = {}, const LinksOptions& options = {})
      : a(&loop, 'a', options, relaying), b(&loop, 'b', options, relaying) {
    a.Knows({&b});
    b.Knows({&a});
  }
  bool AwaitHeard(size_t count) {
    return loop.Until([&] { return b.heard.size() >= count; });
  }
  // Until a message is certain to count as later than the start of `b`, whose uptime is rounded up.
  bool AwaitUptime() {
    return loop.Until([&] { return MonotonicMs() > b.exchange.created_ms() + 1; });
  }
  // Leaves `a` with a watch, and with a lease if its lease_rate is 0.
  void Connect() {
    a.Publish("nobody", "");
    ASSERT_TRUE(a.Flush());
  }

  Loop loop;
  PubSubNode a, b;
};

class RelayModes : public testing::TestWithParam<LinkMode> {};
INSTANTIATE_TEST_SUITE_P(All, RelayModes, testing::ValuesIn(kLinkModes),
                         [](const auto& info) { return std::string(info.param.name); });

TEST_P(RelayModes, EachNodeGetsOnlyWhatItMayNeed) {
  Loop loop;
  const LinksOptions options = OptionsOf(GetParam());
  PubSubNode a(&loop, 'a', options, {.lease_rate = 0}), b(&loop, 'b', options), c(&loop, 'c', options),
      d(&loop, 'd', options);
  a.Knows({&b, &c, &d}, {&b});
  for (PubSubNode* node : {&b, &c, &d}) node->Knows({&a});
  ASSERT_TRUE(b.Subscribe({"news"}) && c.Subscribe({"ne", /*is_prefix=*/true}));
  for (int round = 0; round < 2; ++round) {  // before and with a lease
    a.Publish({{false, "news", "1"}, {false, "n", "2"}, {true, "news", "3"}, {false, "news2", "4"}, {false, "", ""}});
    ASSERT_TRUE(a.Flush());
    ASSERT_TRUE(loop.Until([&] { return b.heard.size() >= 2 && c.heard.size() >= 2; }));
    EXPECT_EQ(std::exchange(b.heard, {}), (Texts{"news 1", "shard:news 3"}));
    EXPECT_EQ(std::exchange(c.heard, {}), (Texts{"news 1", "news2 4"}));
  }
  EXPECT_EQ(d.links->counters().received[proto::BusMessage::kPublishbatch], 0u);
  EXPECT_EQ(a.relay->counters().sent[0], 6u);
  EXPECT_EQ(b.relay->counters().received[1], 2u);
  EXPECT_EQ(a.relay->memory(), 0u);
}

TEST_P(RelayModes, BrokenLinksNeitherLoseNorRepeatMessages) {
  PubSubPair pair({.peer_limit = 1 << 20, .lease_rate = 0}, OptionsOf(GetParam()));
  std::mt19937 random(1);
  Texts expected;
  for (int channel = 0; channel < 12; ++channel) {
    const std::string name = "c" + std::to_string(channel);
    ASSERT_TRUE(pair.b.Subscribe({name}));
    for (int i = 0; i < 30; ++i) {
      const std::string text = std::to_string(i) + std::string(random() % 10 == 0 ? 150'000 : random() % 100, 'x');
      pair.a.Publish({{false, "other", "x"}, {false, name, text}});
      expected.push_back(absl::StrCat(name, " ", text));
      for (auto turns = random() % 4; turns > 0; --turns) pair.loop.Turn();
      if (random() % 20 == 0) (random() % 2 == 0 ? pair.a : pair.b).BreakLinks();
    }
    ASSERT_TRUE(pair.AwaitHeard(expected.size() - 5));
  }
  ASSERT_TRUE(pair.a.Flush() && pair.AwaitHeard(expected.size()));
  EXPECT_TRUE(pair.b.heard == expected);
}

TEST(Relay, LongMessagesAndChannelsTravelInParts) {
  LinksOptions small;
  small.buffer_limit = 10'000;
  PubSubPair pair({.peer_limit = 1 << 20}, small);
  pair.a.Knows({&pair.b});
  ASSERT_TRUE(pair.b.Subscribe(kEverything));
  std::string channel("ch\0annel", 8), text(3'000'001, 'x'), long_channel(100'000, 'c');
  for (size_t i = 0; i < text.size(); ++i) text[i] = static_cast<char>(i * 7919 >> 3);
  pair.a.Publish({{false, "before", ""}, {true, "foreign", "shard"}});
  pair.a.Publish(channel, text);
  pair.a.Publish(long_channel, "");
  pair.a.Publish("after", "y");
  Texts expected{"before ", absl::StrCat(channel, " ", text), long_channel + " ", "after y"};
  ASSERT_TRUE(pair.AwaitHeard(expected.size()));
  EXPECT_TRUE(pair.b.heard == expected);
  EXPECT_EQ(pair.a.relay->counters().dropped, 0u);
  EXPECT_EQ(pair.b.relay->memory(), 0u);
}

TEST(Relay, AMessageWithoutRoomAtTheReceiverIsReportedAsLost) {
  PubSubPair pair({.partial_limit = 100'000});
  ASSERT_TRUE(pair.b.Subscribe({"c"}));
  pair.a.Publish("c", std::string(200'000, 'x'));
  pair.a.Publish("c", "next");
  ASSERT_TRUE(pair.AwaitHeard(2));
  EXPECT_EQ(pair.b.heard, (Texts{"lost *", "c next"}));
}

TEST(Relay, ASubscriptionWaitsForThePublisherOrTheEndOfItsLease) {
  PubSubPair pair({.lease_rate = 0});
  const int64_t before_ms = MonotonicMs();
  pair.Connect();
  // The times are fixed, so only the publisher's confirmation can end the first wait.
  EXPECT_FALSE(pair.b.exchange.Announce({"first"}, before_ms));
  ASSERT_TRUE(pair.loop.Until([&] { return pair.b.exchange.Announce({"first"}, before_ms); }));
  pair.a.Publish("first", "1");
  ASSERT_TRUE(pair.AwaitHeard(1));

  pair.a.frozen = true;
  ASSERT_TRUE(pair.b.Subscribe({"second"}));
  EXPECT_GE(MonotonicMs() - before_ms, kInterestLeaseMs);
  // The publisher still has the old interest, and must not use it.
  pair.a.Publish("second", "2");
  for (int i = 0; i < 10; ++i) pair.loop.Turn();
  pair.a.frozen = false;
  pair.a.BreakLinks();
  ASSERT_TRUE(pair.AwaitHeard(2));
  EXPECT_EQ(pair.b.heard, (Texts{"first 1", "second 2"}));
}

TEST(Relay, ARarePublisherDelaysNoSubscription) {
  PubSubPair pair;
  pair.Connect();
  ASSERT_TRUE(pair.b.exchange.Announce({"news"}, MonotonicMs()));
  pair.a.Publish("news", "1");
  pair.a.relay->Work(MonotonicMs());
  EXPECT_EQ(pair.a.relay->counters().sent[0], 0u);
  ASSERT_TRUE(pair.AwaitHeard(1));
  EXPECT_EQ(pair.b.links->counters().received[proto::BusMessage::kPublishrequest], 1u);
}

TEST(Relay, AReceiverThatIsBehindHoldsPublishersOnlyForAWhile) {
  constexpr size_t kLimit = 256 << 10;
  PubSubPair pair({.peer_limit = kLimit});
  ASSERT_TRUE(pair.b.Subscribe({"flood"}) && pair.b.Subscribe({"quiet"}));
  const std::string text(10'000, 'm');
  size_t published = 0;
  const auto fill = [&] {
    pair.b.exchange.SetLoopsBehind(true);
    return pair.loop.Until([&] {
      pair.a.Publish("flood", text);
      return ++published != 0 && pair.a.exchange.congested();
    });
  };
  ASSERT_TRUE(fill());
  pair.b.exchange.SetLoopsBehind(false);
  ASSERT_TRUE(pair.AwaitHeard(published) && pair.a.Flush());
  EXPECT_FALSE(pair.a.exchange.congested());
  EXPECT_EQ(pair.a.relay->counters().dropped, 0u);

  ASSERT_TRUE(fill());
  for (int tick = 0; tick < DrainRate::kTicks; ++tick) pair.a.Tick();
  for (int i = 0; i < 100; ++i, ++published) {
    EXPECT_FALSE(pair.a.exchange.congested());
    pair.a.Publish("flood", text);
    pair.loop.Turn();
    EXPECT_LT(pair.a.relay->memory(), 2 * kLimit);
  }
  pair.a.Publish("quiet", "end");
  pair.b.exchange.SetLoopsBehind(false);
  ASSERT_TRUE(pair.loop.Until([&] { return pair.b.heard.back() == "quiet end"; }));
  const uint64_t dropped = pair.a.relay->counters().dropped;
  EXPECT_GT(dropped, 50u);
  EXPECT_EQ(std::ranges::count(pair.b.heard, "lost flood"), 1);
  EXPECT_EQ(pair.b.heard.size() - 2 + dropped, published);
}

TEST(Relay, AReplyOnABlockedLinkDoesNotStopItsWriting) {
  Loop sending, receiving;
  PubSubNode a(&sending, 'a', {}, {.peer_limit = 256 << 20}), b(&receiving, 'b');
  a.Knows({&b});
  b.Knows({&a});
  const auto both_until = [&](const std::function<bool()>& done) {
    return sending.Until([&] {
      receiving.Turn();
      return done();
    });
  };
  ASSERT_TRUE(b.Subscribe({"c"}));
  a.Publish("c", "first");
  ASSERT_TRUE(both_until([&] { return b.heard.size() == 1; }));
  const std::string text(60'000, 'x');
  ASSERT_TRUE(sending.Until([&] {
    for (int i = 0; i < 10; ++i) a.Publish("c", text);
    return a.links->View().front().waits_for_write;
  }));
  auto reply = std::make_shared<proto::BusMessage>();
  reply->mutable_publishreply()->set_interest_version(b.exchange.interest().version());
  const uint64_t received = a.links->counters().bytes_received;
  b.links->Send(b.links->View().front().id, reply);
  receiving.Turn();
  ASSERT_TRUE(sending.Until([&] { return a.links->counters().bytes_received != received; }));
  a.Publish("c", "last");
  EXPECT_TRUE(both_until([&] { return b.heard.back() == "c last"; }));
}

TEST(Relay, ANodeThatJoinsIsToldOfTheMessagesThatItDidNotGet) {
  PubSubPair pair;
  PubSubNode other(&pair.loop, 'c');
  other.Knows({&pair.a});
  ASSERT_TRUE(pair.b.Subscribe(kEverything));
  ASSERT_TRUE(pair.AwaitUptime());
  pair.a.Knows({&other});
  pair.a.Publish({{false, "c", "1"}, {true, "c", "2"}});
  ASSERT_TRUE(pair.a.Flush());
  pair.a.Knows({&pair.b});
  ASSERT_TRUE(pair.AwaitHeard(1));
  pair.a.Knows({&pair.b}, {&pair.b});
  pair.a.Publish({{true, "c", "3"}});
  ASSERT_TRUE(pair.AwaitHeard(3));
  EXPECT_EQ(pair.b.heard, (Texts{"lost *", "lost shard:*", "shard:c 3"}));
}

TEST(Relay, TheShardIsToldOfSlotsThatItGainsBeforeTheirMessages) {
  PubSubPair pair;
  PubSubNode other(&pair.loop, 'c');
  other.Knows({&pair.a});
  ASSERT_TRUE(pair.b.Subscribe(kEverything));
  ASSERT_TRUE(pair.AwaitUptime());
  pair.a.slots = {{0, 300}};
  pair.a.Knows({&pair.b, &other});
  for (const std::vector<SlotRange>& slots : {std::vector<SlotRange>{{0, 4}, {300, 300}}, {{0, 300}, {16383, 16383}}}) {
    pair.a.slots = slots;
    pair.a.Knows({&pair.b, &other}, {&pair.b});
  }
  pair.a.Publish({{true, "c", "1"}});
  ASSERT_TRUE(pair.AwaitHeard(3));
  ASSERT_TRUE(pair.a.Flush());
  EXPECT_EQ(pair.b.heard, (Texts{"gained 5-299", "gained 16383-16383", "shard:c 1"}));
  EXPECT_EQ(other.heard, Texts());
}

TEST(Relay, AMarkerWaitsForDeliveryButOnlyOnceForAFrozenNode) {
  PubSubPair pair;
  ASSERT_TRUE(pair.b.Subscribe(kEverything));
  ASSERT_TRUE(pair.AwaitUptime());
  const auto passes_at_once = [&] {
    pair.a.Publish("c", "text");
    const uint64_t marker = pair.a.exchange.Marker();
    pair.a.relay->Work(MonotonicMs());
    return pair.a.exchange.delivered() >= marker;
  };
  for (uint64_t count = 1; count <= 3; ++count) {
    EXPECT_FALSE(passes_at_once());
    ASSERT_TRUE(pair.loop.Until([&] { return pair.a.exchange.delivered() == count; }));
    EXPECT_EQ(pair.b.relay->counters().received[0], count);
  }
  pair.b.frozen = true;
  EXPECT_FALSE(passes_at_once());
  for (int tick = 0; tick < DrainRate::kTicks; ++tick) {
    EXPECT_EQ(pair.a.exchange.delivered(), 3u);
    pair.a.Tick();
  }
  EXPECT_EQ(pair.a.exchange.delivered(), 4u);
  EXPECT_TRUE(passes_at_once());
}

TEST(DrainRate, DoesNotCountWhatIsSentAgain) {
  DrainRate rate;
  rate.OnDrained(4 * DrainRate::kLeastBytes);
  for (int tick = 0; tick < DrainRate::kTicks; ++tick) {
    EXPECT_FALSE(rate.too_slow());
    rate.OnLinkLost(4 * DrainRate::kLeastBytes);
    rate.OnDrained(4 * DrainRate::kLeastBytes);
    rate.OnTick(/*waiting=*/true);
  }
  EXPECT_TRUE(rate.too_slow());
  rate.OnDrained(DrainRate::kLeastBytes);
  EXPECT_FALSE(rate.too_slow());
}

TEST(Relay, ADeadNodeHoldsNobodyAndGetsNoOldMessagesAfterItsRestart) {
  Loop loop;
  PubSubNode a(&loop, 'a', {}, {.peer_limit = 256 << 10});
  auto b = std::make_unique<PubSubNode>(&loop, 'b');
  const uint16_t port = b->port;
  a.Knows({b.get()});
  b->Knows({&a});
  ASSERT_TRUE(b->Subscribe(kEverything));
  a.Publish("c", "received, but not acknowledged");
  ASSERT_TRUE(loop.Until([&] { return b->heard.size() == 1; }));
  b.reset();
  ASSERT_TRUE(loop.Until([&] { return a.closed(CloseReason::kConnectFailed) != 0; }));
  for (int i = 0; i < 100; ++i) {
    a.Publish("c", std::string(10'000, 'm'));
    loop.Turn();
    EXPECT_FALSE(a.exchange.congested());
  }
  EXPECT_GT(a.relay->counters().dropped, 50u);
  a.Tick(/*ahead_ms=*/60'000);
  EXPECT_LT(a.relay->memory(), 1000u);

  // The uptime is rounded up, and the reply takes time.
  ASSERT_TRUE(loop.Until([end = MonotonicMs() + 500] { return MonotonicMs() > end; }));
  b = std::make_unique<PubSubNode>(&loop, 'b', LinksOptions(), RelayOptions(), port);
  b->Knows({&a});
  ASSERT_TRUE(b->Subscribe(kEverything));
  a.Publish("c", "new");
  a.Tick(/*ahead_ms=*/3000);
  ASSERT_TRUE(loop.Until([&] { return !b->heard.empty(); }));
  EXPECT_EQ(b->heard, (Texts{"c new"}));
}

TEST(Relay, DialsWhenThereIsSomethingToSayAndClosesWhatIsIdle) {
  PubSubPair pair({.idle_ms = 15'000});
  ASSERT_TRUE(pair.b.Subscribe({"x"}));
  for (int i = 0; i < 20; ++i) pair.loop.Turn();
  EXPECT_EQ(pair.a.links->size(), 0u);
  pair.Connect();
  pair.a.Tick(/*ahead_ms=*/1000);
  EXPECT_EQ(pair.a.links->size(), 1u);
  pair.a.relay->Tick(MonotonicMs() + 20'000);
  EXPECT_EQ(pair.a.links->size(), 0u);
  ASSERT_TRUE(pair.loop.Until([&] { return pair.b.links->size() == 0; }));
  pair.a.Publish("x", "2");
  pair.a.Tick(/*ahead_ms=*/20'000);
  ASSERT_TRUE(pair.AwaitHeard(1));
}

TEST(Relay, AStrangerIsHeardOnlyOnceItIsAMember) {
  PubSubPair pair;
  pair.b.Knows({});
  ASSERT_TRUE(pair.b.Subscribe({"x"}));
  pair.a.Publish("x", "1");
  ASSERT_TRUE(pair.loop.Until([&] { return pair.b.relay->counters().refused == 1; }));
  EXPECT_TRUE(pair.b.heard.empty());
  EXPECT_EQ(pair.b.links->counters().closed_by_engine.at("publish-by-stranger"), 1u);
  pair.b.Knows({&pair.a});
  ASSERT_TRUE(pair.AwaitHeard(1));
  pair.a.Knows({});
  ASSERT_TRUE(pair.loop.Until([&] { return pair.a.links->size() == 0; }));
}

TEST(Relay, AnotherNodeAtTheAddressHearsNothing) {
  PubSubPair pair;
  PubSubNode moved(&pair.loop, 'd');
  moved.port = pair.b.port;
  pair.a.Knows({&moved});
  pair.a.Publish("x", "1");
  const auto& closes = pair.a.links->counters().closed_by_engine;
  ASSERT_TRUE(pair.loop.Until([&] { return closes.contains("publish-another-node"); }));
  EXPECT_EQ(pair.b.links->counters().received[proto::BusMessage::kPublishrequest], 0u);
}

TEST(Relay, InvalidFramesCloseTheLink) {
  using Fill = std::function<void(proto::BusMessage*)>;
  const Fill invalid[] = {
      [](auto* m) {
        m->mutable_publishbatch()->set_messages(
            "\x02\x7f"
            "c");
      },
      [](auto* m) { m->mutable_publishbatch()->set_messages(std::string(11, '\xff')); },
      [](auto* m) { m->mutable_publishbatch()->set_size(1), m->mutable_publishbatch()->set_messages("long"); },
      [](auto* m) { m->mutable_publishrequest()->set_stream(2); },
      [](auto* m) { m->mutable_publishrequest()->set_interest_version(99); },
  };
  PubSubPair pair;
  LinkId link = kPublishLinks + 1;
  uint64_t refused = 0;
  for (const Fill& fill : invalid) {
    auto open = std::make_shared<proto::BusMessage>(), frame = std::make_shared<proto::BusMessage>();
    open->mutable_publishrequest()->set_stream(1);
    fill(frame.get());
    pair.a.links->Dial(link += 2, "127.0.0.1", pair.b.port);
    for (const MessagePtr& one : {MessagePtr(open), MessagePtr(frame)}) pair.a.links->Send(link, one);
    ASSERT_TRUE(pair.loop.Until([&] { return pair.a.links->size() == 0; }));
    EXPECT_EQ(pair.b.relay->counters().refused, ++refused);
  }
  EXPECT_TRUE(pair.b.heard.empty());
}

TEST(Relay, AMessageOnALinkOfAnotherClassClosesIt) {
  PubSubPair pair;
  auto published = std::make_shared<proto::BusMessage>(), reply = std::make_shared<proto::BusMessage>();
  published->mutable_publishbatch();
  reply->mutable_publishreply();
  const std::pair<LinkId, MessagePtr> wrong[] = {
      {1, published}, {kPublishLinks + 1, MakePing(1)}, {kPublishLinks + 3, reply}};
  uint64_t closed = 0;
  for (const auto& [link, message] : wrong) {
    pair.a.links->Dial(link, "127.0.0.1", pair.b.port);
    pair.a.links->Send(link, message);
    ++closed;
    ASSERT_TRUE(pair.loop.Until([&] { return pair.b.closed(CloseReason::kWrongClass) == closed; }));
  }
  EXPECT_TRUE(pair.b.heard.empty());
}

TEST_P(RelayModes, L30_AFloodOfPublishesDoesNotDelayHeartbeats) {
  PubSubPair pair({}, OptionsOf(GetParam()));
  ASSERT_TRUE(pair.b.Subscribe({"flood"}));
  pair.Connect();
  pair.a.links->Dial(1, "127.0.0.1", pair.b.port);
  ASSERT_TRUE(pair.loop.Until([&] { return pair.a.up == 1; }));
  const std::string text(2000, 'f');
  for (size_t i = 1; i <= 10; ++i) {
    for (int n = 0; n < 3000; ++n) pair.a.Publish("flood", text);
    pair.b.heard.clear();
    pair.a.links->Send(1, MakePing(i));
    ASSERT_TRUE(pair.loop.Until([&] { return pair.a.pongs == i; }));
    // A bound in messages, which no slow machine can shift: what is served beside one round trip.
    EXPECT_LT(pair.b.heard.size(), GetParam().workers == 0 ? 1000u : 3000u);
  }
}

}  // namespace
}  // namespace skein::bus
