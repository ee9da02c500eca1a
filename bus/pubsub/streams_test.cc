// Runs both ends of streams in virtual time, to count their frames and to check delivery under faults.
#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "bus/pubsub/inbound_stream.h"
#include "bus/pubsub/outbound_stream.h"
#include "gtest/gtest.h"
#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

// One direction of a link.
struct FrameQueue : StreamLinks {
  void Dial(LinkId, const std::string&, uint16_t) override {}
  void Send(LinkId, const MessagePtr& message) override {
    frames.push_back(message);
    ++count;
  }
  size_t Unsent(LinkId) const override { return 0; }
  MessagePtr Take() {
    MessagePtr frame = std::move(frames.front());
    frames.pop_front();
    return frame;
  }

  std::deque<MessagePtr> frames;
  int count = 0;
  bool stalled = false;
};

// The stream from a publishing node to a subscribing one. Each message has its number as its text.
struct VirtualStream {
  VirtualStream() {
    exchange.subscribed().CountPattern(1);
    node.SetIdentity({.id = "receiver", .shard_id = "another", .ip = "127.0.0.1"});
    out.SetNode(node, /*same_shard=*/false);
  }

  int frames() const { return forward.count + back.count; }
  int Publish(const std::vector<std::string>& channels, size_t padding = 0) {
    BatchBuilder batch;
    for (const std::string& channel : channels) {
      batch.Add({false, channel, std::to_string(++published) + std::string(padding, ' ')});
    }
    int64_t budget = 0;
    const Parcel parcel{.batch = batch.Finish(), .at_ms = now_ms, .number = ++parcels};
    if (now_ms >= out.uninterested_until_ms()) out.Offer(parcel, now_ms, &budget);
    Run();
    return published;
  }
  // Returns whether the subscription is confirmed without a wait.
  bool Subscribe(const std::string& channel) {
    const bool confirmed = exchange.Announce({channel}, now_ms);
    Run();
    return confirmed;
  }
  void Pass(int64_t ms) {
    now_ms += ms;
    if (out.needs_ticks()) out.Tick(now_ms);
    Run();
  }
  void BreakLink() {
    if (out.link() != 0) out.OnLinkDown(now_ms);
    in->OnLinkDown();
  }
  // Passes frames on until both ends are silent.
  void Run() {
    for (bool moved = true; std::exchange(moved, false);) {
      if (out.wants_link(now_ms)) Connect();
      int64_t budget = INT32_MAX;
      out.Pump(now_ms, &budget);
      in->Update(now_ms);
      for (; out.link() != 0 && !forward.stalled && !forward.frames.empty(); moved = true) {
        EXPECT_TRUE(in->OnFrame(forward.Take(), now_ms));
      }
      for (; out.link() != 0 && !back.stalled && !back.frames.empty(); moved = true) {
        EXPECT_TRUE(out.OnReply(back.Take()->publishreply(), now_ms));
      }
    }
    exchange.ConfirmInterest(std::min(exchange.interest().version(), in->obeyed_version(now_ms)));
    while (const std::optional<Parcel> parcel = exchange.TakeArrival()) {
      ASSERT_EQ(parcel->kind, Parcel::Kind::kMessages);
      parcel->batch.ForEach([this](const PublishedMessage& m) { heard.push_back(std::stoi(std::string(m.text))); });
    }
  }
  void Connect() {
    forward.frames.clear();
    back.frames.clear();
    out.Dial(1);
    out.OnLinkUp(now_ms);
    in->SetLink(2);
  }

  Exchange exchange;  // of the receiver
  FrameQueue forward, back;
  RelayParts sender{&forward, nullptr, {.max_age_ms = INT32_MAX}}, receiver{&back, &exchange, {}};
  TopologyNode node;
  OutboundStream out{&sender, 1};
  std::unique_ptr<InboundStream> in = std::make_unique<InboundStream>(&receiver);
  int64_t now_ms = exchange.created_ms() + 1000;
  uint64_t parcels = 0;
  int published = 0;
  std::vector<int> heard;
};

TEST(VirtualStream, ANodeWithoutSubscribersCostsAFractionOfAFrameAtAnyRate) {
  for (const int64_t interval_ms : {1, 20, 60, 100, 500, 1000, 60'000}) {
    VirtualStream stream;
    for (int i = 0; i < 660; ++i, stream.Pass(interval_ms)) stream.Publish({"news"});
    EXPECT_LE(stream.frames(), interval_ms == 20 || interval_ms == 60 ? 660 / 4 : 660 / 16) << interval_ms;
    EXPECT_TRUE(stream.heard.empty());
  }
}

TEST(VirtualStream, NoLoadCostsMuchMoreThanAFrameForEachMessage) {
  constexpr int kMessages = 700;
  for (const int64_t interval_ms : {5, 50, 3000}) {
    for (const int wanted_every : {1, 2, 30}) {
      for (const int new_channels : {0, 1, 3}) {
        VirtualStream stream;
        stream.Subscribe("wanted");
        for (int i = 0; i < kMessages; ++i, stream.Pass(interval_ms)) {
          for (int n = 0; n < new_channels; ++n) stream.Subscribe("reply:" + std::to_string((i * 3 + n) * 7919));
          stream.Publish({i % wanted_every == 0 ? "wanted" : "other"});
        }
        EXPECT_LE(stream.frames(), kMessages * 11 / 10 + FilterSavings::kInitial)
            << interval_ms << " " << wanted_every << " " << new_channels;
      }
    }
  }
}

TEST(VirtualStream, ASilentPublisherStopsHearingOfSubscriptionsAndLaterFiltersAgain) {
  VirtualStream stream;
  stream.Publish({"news"});
  for (int i = 0; i < 300; ++i, stream.Pass(20'000)) EXPECT_TRUE(stream.Subscribe("room:" + std::to_string(i)));
  EXPECT_LE(stream.frames(), FilterSavings::kInitial + 5);
  for (int i = 0; i < 100; ++i, stream.Pass(1000)) stream.Publish({"news"});
  const int before = stream.frames();
  for (int i = 0; i < 99; ++i, stream.Pass(1000)) stream.Publish({"news"});
  EXPECT_EQ(stream.frames() - before, 6);
}

TEST(VirtualStream, ASubscriptionDoesNotWaitForARarePublisherAndGetsOnlyLaterMessages) {
  for (const bool breaks : {false, true}) {
    VirtualStream stream;
    for (int i = 0; i < 3; ++i, stream.Pass(100)) stream.Publish({"news"});
    stream.back.stalled = true;
    EXPECT_TRUE(stream.Subscribe("news"));
    const int later = stream.Publish({"news"});
    stream.Pass(500);
    EXPECT_TRUE(stream.heard.empty());
    if (breaks) stream.BreakLink();
    stream.back.stalled = false;
    stream.Run();
    EXPECT_EQ(stream.heard, std::vector<int>{later});
  }
}

TEST(VirtualStream, AWantedMessageNeitherOvertakesDeferredOnesNorWaitsForAReply) {
  VirtualStream stream;
  stream.Subscribe("old");
  stream.Publish({"old"});
  stream.back.stalled = true;
  EXPECT_TRUE(stream.Subscribe("new"));
  stream.Publish({"new"});
  stream.Publish({"old"});
  EXPECT_EQ(stream.heard, (std::vector<int>{1, 2, 3}));
}

TEST(VirtualStream, DeferredMessagesNeedNoTicksButAreSettledWhenItMatters) {
  for (const std::string cause : {"marker", "shutdown", "idle", "failure"}) {
    SCOPED_TRACE(cause);
    VirtualStream stream;
    for (int i = 0; i < 2; ++i) stream.Publish({"news"});
    EXPECT_FALSE(stream.out.needs_ticks() || stream.out.settled());
    if (cause == "marker") {
      EXPECT_EQ(stream.out.AwaitDelivery(2, stream.now_ms), 1u);
    }
    if (cause == "shutdown") stream.out.Settle(stream.now_ms);
    if (cause == "idle") stream.out.Tick(stream.now_ms += RelayOptions().idle_ms + 1);
    stream.node.fail = cause == "failure";
    stream.out.SetNode(stream.node, /*same_shard=*/false);
    EXPECT_FALSE(stream.out.idle(stream.now_ms));
    stream.Pass(100);
    EXPECT_TRUE(stream.out.settled());
    EXPECT_EQ(stream.out.idle(stream.now_ms), cause == "idle");
  }
}

TEST(VirtualStream, APublisherThatWasForgottenRepeatsNothing) {
  VirtualStream stream;
  stream.Subscribe("news");
  stream.Publish({"news"});
  stream.BreakLink();
  stream.in->OnForgotten();
  stream.in = std::make_unique<InboundStream>(&stream.receiver);
  stream.Pass(60'000);
  stream.Publish({"news"});
  EXPECT_EQ(stream.heard, (std::vector<int>{1, 2}));
}

// Returns the messages that were published for a confirmed subscription.
std::vector<int> RunRandomPubSubLoad(std::mt19937& random, VirtualStream* stream) {
  std::map<std::string, bool> confirmed;
  std::map<std::string, int> last_due;
  std::vector<int> due;
  const auto any_channel = [&] { return "c" + std::to_string(random() % 12); };
  const auto longest_pause_ms = 1u << random() % 12;
  for (int step = 0; step < 400; ++step, stream->Pass(static_cast<int64_t>(random() % longest_pause_ms))) {
    if (random() % 8 == 0) confirmed.try_emplace(any_channel());
    // A subscriber leaves only after the stream has passed its last message.
    const std::string leaving = any_channel();
    if (last_due[leaving] <= (stream->heard.empty() ? 0 : stream->heard.back())) confirmed.erase(leaving);
    std::vector<TopicHash> subscribed;
    for (auto& [channel, is] : confirmed) {
      is = is || stream->Subscribe(channel);
      if (is) subscribed.emplace_back(Topic{channel});
    }
    if (random() % 8 == 0) stream->exchange.interest().Shrink(subscribed);
    if (random() % 60 == 0) stream->BreakLink();
    if (random() % 10 == 0) stream->forward.stalled = random() % 4 == 0;
    if (random() % 10 == 0) stream->back.stalled = random() % 2 == 0;
    std::vector<std::string> channels(random() % 8 == 0 ? 2 : 1);
    int number = stream->published;
    for (std::string& channel : channels) {
      channel = any_channel();
      ++number;
      if (confirmed.contains(channel) && confirmed[channel]) due.push_back(last_due[channel] = number);
    }
    stream->Publish(channels, random() % 40 == 0 ? random() % 80'000 : 0);
  }
  return due;
}

TEST(VirtualStream, DeliversOnceAndInOrderDespiteStallsAndBrokenLinks) {
  for (uint32_t seed = 0; seed < 40; ++seed) {
    std::mt19937 random(seed);
    VirtualStream stream;
    stream.out.SetNode(stream.node, /*same_shard=*/false);
    const std::vector<int> due = RunRandomPubSubLoad(random, &stream);
    stream.forward.stalled = stream.back.stalled = false;
    stream.Pass(2000);
    ASSERT_FALSE(due.empty()) << seed;
    ASSERT_TRUE(std::ranges::adjacent_find(stream.heard, std::greater_equal<>()) == stream.heard.end()) << seed;
    ASSERT_TRUE(std::ranges::includes(stream.heard, due)) << seed;
  }
}

}  // namespace
}  // namespace skein::bus
