#include "node/replies/reply_outcomes.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

// Each of two storage shards has survived up to LSN 100.
constexpr storage::Lsn kKept = 100, kLost = 101;

HeldReply Write(storage::Lsn end, uint16_t shard = 0) {
  return {
      .need = end, .wrote_after = end - 1, .shard = shard, .slot = 1, .write = true, .wrote = true, .only_logs = true};
}
HeldReply Read(storage::Lsn need, uint64_t probe) {
  return {.need = need, .probe = probe, .slot = 1, .only_logs = true};
}
HeldReply Refusal() { return {.refusal = true}; }

// A letter for each reply: it Stands, is Redirected, had No effect, or is in Doubt.
std::string Judge(const std::vector<std::vector<HeldReply>>& pipeline, bool follows_write = false) {
  std::vector<HeldReply> replies;
  for (size_t i = 0; i < pipeline.size(); ++i) {
    for (const HeldReply& part : pipeline[i]) replies.emplace_back(part).begin = i;
  }
  const std::vector<ReplyOutcome> outcomes = JudgeReplies(replies, std::vector{kKept, kKept}, follows_write);
  std::string letters(pipeline.size(), ' ');
  for (size_t i = 0; i < replies.size(); ++i) letters[replies[i].begin] = "SRND"[static_cast<size_t>(outcomes[i])];
  return letters;
}

TEST(ReplyOutcomes, AWriteStandsOrIsRedirected) {
  EXPECT_EQ(Judge({{Write(kKept)}}), "S");
  EXPECT_EQ(Judge({{Write(kLost)}, {Write(kLost, 1)}, {Read(kLost, 0)}}), "RRR");
}

TEST(ReplyOutcomes, NothingIsRedirectedBesideAWriteThatHasTakenEffect) {
  EXPECT_EQ(Judge({{Write(kKept)}, {Write(kLost)}}), "SN");
  EXPECT_EQ(Judge({{Write(kLost)}, {Write(kKept, 1)}}), "NS");
  EXPECT_EQ(Judge({{Write(kLost)}}, /*follows_write=*/true), "N");
  EXPECT_EQ(Judge({{Write(kKept)}, {Refusal()}}), "SN");
  EXPECT_EQ(Judge({{Refusal()}, {Write(kKept)}}), "SS");
  EXPECT_EQ(Judge({{Refusal()}, {Write(kLost)}, {Refusal()}}), "SRS");
}

TEST(ReplyOutcomes, AReadNeedsItsProbeOrALaterRecord) {
  EXPECT_EQ(Judge({{Read(kKept, 0)}, {Read(kKept, 7)}}), "SR");
  EXPECT_EQ(Judge({{Read(kKept, 7)}, {Write(kKept)}, {Read(kKept, 7)}}), "SSN");
}

TEST(ReplyOutcomes, AWriteThatMayHaveLeftSomethingIsInDoubt) {
  EXPECT_EQ(Judge({{Write(kKept), Write(kLost, 1)}, {Write(kLost)}}), "DN");
  HeldReply in_batch = Write(kLost), migrate = Write(kLost), flush = Read(kKept, 7);
  in_batch.wrote_after = kKept - 1;
  migrate.only_logs = false;
  flush.write = true;
  flush.slot = storage::kNoSlot;
  for (const HeldReply& reply : {in_batch, migrate, flush}) EXPECT_EQ(Judge({{reply}}), "D");
}

}  // namespace
}  // namespace skein::node
