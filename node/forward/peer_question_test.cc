#include "node/forward/peer_question.h"

#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "node/api/client_ids.h"

namespace skein::node {
namespace {

bus::Topology NodesWithDigits(std::string_view digits) {
  bus::Topology topology{};
  for (const char digit : digits) topology.nodes.emplace_back().SetIdentity({.id = std::string(40, digit)});
  return topology;
}

TEST(ClientIds, IdentifyTheirNode) {
  const bus::Topology topology = NodesWithDigits("7f0");
  for (bus::NodeIndex node = 0; node < 3; ++node) {
    const uint64_t first = FirstClientId(topology.nodes[node].id()), late = first + (uint64_t{1} << 45);
    EXPECT_EQ(NodeOfClient(topology, first), node);
    EXPECT_EQ(NodeOfClient(topology, late), node);
    EXPECT_LT(late, uint64_t{1} << 53);
  }
  EXPECT_EQ(NodeOfClient(topology, 12), bus::kNobody);
}

TEST(PeerQuestion, GoesOnlyToTheNodesOfNamedClients) {
  bus::Topology topology = NodesWithDigits("7f0");
  const std::string id = std::to_string(FirstClientId(topology.nodes[1].id()));
  const auto ask = [&](const std::vector<std::string_view>& argv) {
    return QuestionFor(Subject::kClientKill, argv, topology);
  };
  EXPECT_EQ(ask({"CLIENT", "KILL", "NOT-ID", "1", "2", "ID", id}).nodes, std::vector{topology.nodes[1].id()});
  EXPECT_EQ(ask({"CLIENT", "KILL", "NAME", "id", "NOT-ID", id}).nodes.size(), 2u);
  EXPECT_TRUE(ask({"CLIENT", "KILL", "ID", "12"}).nodes.empty());
  EXPECT_EQ(ask({"CLIENT", "KILL", "ID", "12"}).refusal, nullptr);
}

TEST(PeerQuestion, WeighsTheAverageTtlByKeysThatExpire) {
  PeerAnswers answers;
  for (const char* line : {"db12:keys=5,expires=1,avg_ttl=100,subexpiry=2", "db12:keys=4,expires=3,avg_ttl=500"}) {
    Buffer reply;
    ReplyWriter(&reply, 2).Bulk(std::string("# Keyspace\r\n") + line + "\r\nkeyspace_shards_missing:2\r\n");
    AddPeerAnswer(Subject::kKeyspace, reply.view(), &answers);
  }
  ASSERT_EQ(answers.databases.size(), 1u);
  EXPECT_EQ(answers.databases[12].keys, 9u);
  EXPECT_EQ(answers.databases[12].AverageTtl(), 400u);
  EXPECT_EQ(answers.databases[12].partly_expires, 2u);
}

}  // namespace
}  // namespace skein::node
