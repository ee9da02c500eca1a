#include "node/pubsub/broker.h"

#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

constexpr LoopSet kBothLoops = LoopBit(0) | LoopBit(1);

std::vector<std::string> TakeTexts(Broker* broker, uint32_t loop) {
  Broker::Inbox inbox;
  broker->Take(loop, &inbox);
  std::vector<std::string> texts;
  inbox.messages.ForEach([&](const ListedMessage& message) { texts.emplace_back(message.text); });
  return texts;
}

TEST(Broker, AllLoopsGetOneOrderInWhichACommitIsContiguous) {
  constexpr int kCommits = 2000;
  Broker broker(2);
  {
    const auto publish = [&broker](const std::string& name) {
      for (int i = 0; i < kCommits; ++i) {
        MessageList pair;
        for (int j = 0; j < 2; ++j)
          pair.Add({ListedMessage::Kind::kChannel, "c", name + std::to_string(i), kBothLoops});
        broker.Commit(pair);
      }
    };
    const std::jthread one(publish, "a"), other(publish, "b");
  }
  const std::vector<std::string> texts = TakeTexts(&broker, 0);
  ASSERT_EQ(texts.size(), 4u * kCommits);
  EXPECT_EQ(texts, TakeTexts(&broker, 1));
  for (size_t i = 0; i < texts.size(); i += 2) ASSERT_EQ(texts[i], texts[i + 1]);
}

TEST(Broker, AFullInboxHoldsPublishersBackAndThenDrops) {
  Broker broker(2);
  MessageList large;
  large.Add({ListedMessage::Kind::kChannel, "c", std::string(Broker::kCongestedBytes, 'x'), LoopBit(1)});
  EXPECT_EQ(broker.Commit(large), LoopBit(1));
  EXPECT_TRUE(broker.congested());
  for (size_t i = 0; i < Broker::kMaxInboxBytes / Broker::kCongestedBytes; ++i) broker.Commit(large);
  EXPECT_EQ(broker.dropped(1), 1u);
  EXPECT_EQ(broker.inbox_bytes(0), 0u);
  Broker::Inbox inbox;
  broker.Take(1, &inbox);
  EXPECT_FALSE(broker.congested());
}

}  // namespace

}  // namespace skein::node
