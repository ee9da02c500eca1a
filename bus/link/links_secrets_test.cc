// Secrets that change while links are up.
#include "bus/link/links_harness.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

class SecretsTest : public ::testing::TestWithParam<LinkMode> {
 protected:
  LinksOptions Options(int64_t renew_within_ms) const {
    LinksOptions options;
    options.workers = GetParam().workers;
    options.secrets = MakeSecrets({kTestSecret});
    options.renew_within_ms = renew_within_ms;
    return options;
  }
};

INSTANTIATE_TEST_SUITE_P(, SecretsTest, ::testing::ValuesIn(kPlainModes),
                         [](const auto& param) { return param.param.name; });

// Three steps, the cluster talking all the time: add the new one last, make it the first, take the old one away.
TEST_P(SecretsTest, SecretsRotateInThreeStepsWithoutLosingALink) {
  Loop loop;
  std::vector<std::unique_ptr<LinkPeer>> nodes;
  for (char id : {'a', 'b', 'd'}) {
    nodes.push_back(std::make_unique<LinkPeer>(&loop, id, Options(50)));
  }
  std::vector<uint16_t> ports;
  ports.reserve(nodes.size());
  for (auto& node : nodes) ports.push_back(node->Listen());
  uint64_t redialled = 0;
  const auto dial = [&](size_t from, size_t to) {
    nodes[from]->links->Dial(nodes[from]->NextId(), "127.0.0.1", ports[to]);
  };
  std::map<std::pair<size_t, LinkId>, size_t> goes_to;
  const auto dial_and_keep = [&](size_t from, size_t to) {
    goes_to[{from, nodes[from]->PeekId()}] = to;
    dial(from, to);
  };
  for (size_t i = 0; i < 3; ++i) {
    nodes[i]->on_down = [&, i](LinkId link) {
      if (link % 2 == 0) return;
      ++redialled;
      dial_and_keep(i, goes_to.at({i, link}));
    };
    for (size_t j = 0; j < 3; ++j) {
      if (i != j) dial_and_keep(i, j);
    }
  }
  const auto all_up = [&] {
    size_t up = 0;
    for (auto& node : nodes) {
      node->links->Tick();
      for (const LinkView& view : node->links->View()) up += view.up && view.outbound;
    }
    return up == 6;
  };
  ASSERT_TRUE(loop.Until(all_up));
  const auto set = [&](const std::vector<std::string>& secrets) {
    for (auto& node : nodes) {
      node->links->SetSecrets(MakeSecrets(secrets));
      for (int i = 0; i < 20; ++i) loop.Turn();  // nodes are not reconfigured at the same instant
      for (auto& other : nodes) other->links->Tick();
    }
  };
  set({kTestSecret, kOtherSecret});
  set({kOtherSecret, kTestSecret});
  EXPECT_TRUE(all_up());
  EXPECT_EQ(redialled, 0u);  // what both lists hold goes on
  set({kOtherSecret});
  const int64_t withdrawn = MonotonicMs();
  // Every link is made anew by the new secret, in bounded time.
  ASSERT_TRUE(loop.Until([&] { return all_up() && redialled >= 6; }));
  EXPECT_LT(MonotonicMs() - withdrawn, 5000);
  ASSERT_TRUE(loop.Until([&] {
    uint64_t inbound = 0;
    for (auto& node : nodes) inbound += node->links->inbound();
    return all_up() && inbound == 6;
  }));
  uint64_t closes = 0, refused = 0;
  for (auto& node : nodes) {
    closes += node->closed(CloseReason::kSecretWithdrawn);
    refused += node->closed(CloseReason::kBadProof) + node->closed(CloseReason::kPeerHasNoSecret) +
               node->closed(CloseReason::kHandshakeEnded);
  }
  EXPECT_GE(closes, 3u);
  EXPECT_EQ(refused, 0u);
  for (auto& node : nodes) node->on_down = nullptr;
}

TEST_P(SecretsTest, AWithdrawnSecretThatComesBackClosesNothing) {
  Loop loop;
  LinkPeer a(&loop, 'a', Options(200)), b(&loop, 'b', Options(200));
  LinkId link = a.Join(&b);
  ASSERT_TRUE(loop.Until([&] { return a.up.size() == 1; }));
  for (LinkPeer* peer : {&a, &b}) peer->links->SetSecrets(MakeSecrets({kOtherSecret}));
  for (LinkPeer* peer : {&a, &b}) peer->links->SetSecrets(MakeSecrets({kOtherSecret, kTestSecret}));
  const int64_t end = MonotonicMs() + 250;
  loop.Until([&] {
    a.links->Tick();
    b.links->Tick();
    return MonotonicMs() > end;
  });
  a.links->Send(link, MakePing(1));
  ASSERT_TRUE(loop.Until([&] { return b.received == 1; }));
  EXPECT_EQ(a.closed(CloseReason::kSecretWithdrawn) + b.closed(CloseReason::kSecretWithdrawn), 0u);
}
}  // namespace
}  // namespace skein::bus
