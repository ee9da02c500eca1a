// What members say of themselves to each other's consoles.
#include "bus/gossip/inquiries.h"

#include <gtest/gtest.h>

#include "bus/state/limits.h"
#include "bus/tests/rig.h"

namespace skein::bus {
namespace {

using proto::BusMessage;

struct Pair {
  Pair() {
    rig.Tick();
    rig.PersistAll();
    rig.Join(&peer);
    rig.Clear();
  }
  std::string own_id() const { return rig.topology().me().id(); }
  void Inquire(uint64_t number, bool details = false) {
    BusMessage message;
    message.mutable_inquiry()->set_number(number);
    message.mutable_inquiry()->set_details(details);
    rig.Receive(message, peer.in, peer.ip);
  }
  void Answer(const Peer& from, uint64_t number, const std::string& account) {
    BusMessage message;
    message.mutable_inquiry_answer()->set_number(number);
    message.mutable_inquiry_answer()->set_account(account);
    rig.Receive(message, from.in, from.ip);
  }
  size_t Describes() const {
    size_t n = 0;
    for (const Effect& effect : rig.effects) n += std::holds_alternative<DescribeEffect>(effect);
    return n;
  }

  Rig rig;
  Peer peer{1, "10.1.0.2"};
};

TEST(Inquiries, AMemberIsAskedAndItsAnswerIsTheReply) {
  Pair pair;
  const uint64_t request = pair.rig.Command(InquireCommand{pair.peer.hex(), true});
  const auto sent = pair.rig.Sent(BusMessage::kInquiry);
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_TRUE(sent[0]->inquiry().details());
  EXPECT_EQ(pair.rig.ReplyTo(request), nullptr);
  pair.Answer(pair.peer, sent[0]->inquiry().number(), "figures");
  ASSERT_NE(pair.rig.ReplyTo(request), nullptr);
  EXPECT_EQ(pair.rig.ReplyTo(request)->kind, OperatorReply::Kind::kStatus);
  EXPECT_EQ(pair.rig.ReplyTo(request)->text, "figures");
  EXPECT_EQ(pair.rig.engine->sizes().inquiries, 0u);
}

TEST(Inquiries, OnlyWhoWasAskedAnswers) {
  Pair pair;
  Peer other(2, "10.1.0.3");
  pair.rig.Join(&other);
  const uint64_t request = pair.rig.Command(InquireCommand{pair.peer.hex()});
  const uint64_t number = pair.rig.Sent(BusMessage::kInquiry).at(0)->inquiry().number();
  pair.Answer(other, number, "lies");
  pair.Answer(pair.peer, number + 1, "too early");
  EXPECT_EQ(pair.rig.ReplyTo(request), nullptr);
  pair.Answer(pair.peer, number, std::string(kMaxAccountBytes + 1, 'x'));
  ASSERT_NE(pair.rig.ReplyTo(request), nullptr);
  EXPECT_EQ(pair.rig.ReplyTo(request)->kind, OperatorReply::Kind::kError);
}

TEST(Inquiries, WhoNeverAnswersLeavesAGap) {
  Pair pair;
  const uint64_t request = pair.rig.Command(InquireCommand{pair.peer.hex()});
  pair.rig.Run(1000);
  EXPECT_EQ(pair.rig.ReplyTo(request), nullptr);
  pair.rig.Run(1500);
  ASSERT_NE(pair.rig.ReplyTo(request), nullptr);
  EXPECT_EQ(pair.rig.ReplyTo(request)->text, "ERR the node has not answered");
  EXPECT_EQ(pair.rig.engine->sizes().inquiries, 0u);
}

TEST(Inquiries, QuestionsUnderWayHaveALimit) {
  Pair pair;
  for (size_t i = 0; i < kMaxInquiries; ++i) pair.rig.Command(InquireCommand{pair.peer.hex()});
  const uint64_t one_more = pair.rig.Command(InquireCommand{pair.peer.hex()});
  ASSERT_NE(pair.rig.ReplyTo(one_more), nullptr);
  EXPECT_EQ(pair.rig.ReplyTo(one_more)->kind, OperatorReply::Kind::kError);
  EXPECT_EQ(pair.rig.Sent(BusMessage::kInquiry).size(), kMaxInquiries);
  const uint64_t stranger = pair.rig.Command(InquireCommand{std::string(40, '0')});
  EXPECT_EQ(pair.rig.ReplyTo(stranger)->kind, OperatorReply::Kind::kError);
}

TEST(Inquiries, AThousandQuestionsAreOneGathering) {
  Pair pair;
  for (uint64_t number = 1; number <= 1000; ++number) pair.Inquire(number);
  const uint64_t own = pair.rig.Command(InquireCommand{pair.own_id()});
  EXPECT_EQ(pair.Describes(), 1u);
  EXPECT_TRUE(pair.rig.Sent(BusMessage::kInquiryAnswer).empty());
  pair.rig.Step(DescribedEvent{false, "one"});
  EXPECT_EQ(pair.rig.Sent(BusMessage::kInquiryAnswer).size(), 1000u);
  EXPECT_EQ(pair.rig.ReplyTo(own)->text, "one");
  // Who asks soon after gets the same.
  pair.rig.Tick(400);
  pair.Inquire(1001);
  EXPECT_EQ(pair.rig.Sent(BusMessage::kInquiryAnswer).back()->inquiry_answer().account(), "one");
  EXPECT_EQ(pair.rig.Sent(BusMessage::kInquiryAnswer).back()->inquiry_answer().number(), 1001u);
  EXPECT_EQ(pair.Describes(), 1u);
  pair.rig.Tick(200);
  pair.Inquire(1002);
  EXPECT_EQ(pair.Describes(), 2u);
}

TEST(Inquiries, ANodeDoesNotAnswerItselfFromTheCache) {
  Pair pair;
  pair.Inquire(1);
  pair.rig.Step(DescribedEvent{false, "old"});
  const uint64_t own = pair.rig.Command(InquireCommand{pair.own_id()});
  ASSERT_EQ(pair.rig.ReplyTo(own), nullptr);
  pair.rig.Step(DescribedEvent{false, "new"});
  ASSERT_NE(pair.rig.ReplyTo(own), nullptr);
  EXPECT_EQ(pair.rig.ReplyTo(own)->text, "new");
}

TEST(Inquiries, DetailsAreGatheredApart) {
  Pair pair;
  pair.Inquire(1, false);
  pair.Inquire(2, true);
  EXPECT_EQ(pair.Describes(), 2u);
  pair.rig.Step(DescribedEvent{true, "much"});
  ASSERT_EQ(pair.rig.Sent(BusMessage::kInquiryAnswer).size(), 1u);
  EXPECT_EQ(pair.rig.Sent(BusMessage::kInquiryAnswer)[0]->inquiry_answer().number(), 2u);
}

TEST(Inquiries, LoopsThatStandStillEndTheWait) {
  Pair pair;
  const uint64_t own = pair.rig.Command(InquireCommand{pair.own_id()});
  for (uint64_t number = 1; number <= 2 * kMaxInquirers; ++number) pair.Inquire(number);
  EXPECT_EQ(pair.rig.engine->sizes().inquiries, kMaxInquirers);
  pair.rig.Run(2500);
  ASSERT_NE(pair.rig.ReplyTo(own), nullptr);
  EXPECT_EQ(pair.rig.ReplyTo(own)->kind, OperatorReply::Kind::kError);
  EXPECT_EQ(pair.rig.engine->sizes().inquiries, 0u);
  pair.Inquire(1);
  EXPECT_EQ(pair.Describes(), 2u);
}

TEST(Inquiries, StrangersAreToldNothing) {
  Pair pair;
  BusMessage message;
  message.mutable_inquiry()->set_number(1);
  pair.rig.Receive(message, 0, "10.1.0.9");
  EXPECT_EQ(pair.Describes(), 0u);
  EXPECT_EQ(pair.rig.engine->stats().messages_from_strangers, 1u);
}

}  // namespace
}  // namespace skein::bus
