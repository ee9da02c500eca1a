// Who gets a link when there are passwords but no cluster-secret.
#include "bus/link/links_harness.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

constexpr char kAdminHash[] = "the hash of the administrator's password";
constexpr char kOtherHash[] = "the hash of another password";

// A node whose administrator has the first password, and has had the others. Without any, it is open.
struct GuardedNode {
  GuardedNode(Loop* loop, char id, size_t workers, const std::vector<std::string>& hashes, bool has_key = true)
      : key(has_key ? MemberKey::LoadOrGenerate("") : nullptr) {
    SetPasswords(hashes);
    LinksOptions options;
    options.workers = workers;
    options.renew_within_ms = 1;
    options.member_key = key;
    options.passwords = [this] { return passwords; };
    peer = std::make_unique<LinkPeer>(loop, id, options);
    address = {"127.0.0.1", peer->Listen()};
  }
  void SetPasswords(const std::vector<std::string>& hashes) {
    passwords = std::make_shared<AdministratorPasswords>(
        AdministratorPasswords{hashes.empty(), MakeSecrets(hashes), hashes.empty() ? 0u : 1u});
  }
  void SetMembers(const std::vector<const GuardedNode*>& members) {
    auto topology = std::make_shared<Topology>();
    topology->nodes.emplace_back().SetIdentity({.id = peer->node_id});
    for (const GuardedNode* member : members) {
      const std::string member_key = member->key != nullptr ? member->key->public_key() : "";
      topology->nodes.emplace_back().SetIdentity({.id = member->peer->node_id, .member_key = member_key});
    }
    admission().SetTopology(std::move(topology));
  }
  Admission& admission() { return peer->links->admission(); }

  MemberKeyPtr key;
  AdministratorPasswordsPtr passwords;
  std::unique_ptr<LinkPeer> peer;
  SocketAddress address;
};

class AdmissionTest : public ::testing::TestWithParam<LinkMode> {
 protected:
  GuardedNode Make(char id, const std::vector<std::string>& hashes, bool has_key = true) {
    return GuardedNode(&loop_, id, GetParam().workers, hashes, has_key);
  }
  // Returns "up" if a message has arrived, and otherwise the reason for which the dialler's link has closed.
  std::string Dial(GuardedNode* from, const GuardedNode& to) {
    const uint64_t received = to.peer->received;
    const LinkId link = from->peer->NextId();
    from->peer->links->Dial(link, to.address.ip, to.address.port);
    from->peer->links->Send(link, MakePing(1));
    const auto closed = [&] {
      return std::ranges::find(from->peer->down, link, &std::pair<LinkId, std::string>::first);
    };
    EXPECT_TRUE(loop_.Until([&] { return to.peer->received > received || closed() != from->peer->down.end(); }));
    return to.peer->received > received ? "up" : closed()->second;
  }
  bool Revokes(GuardedNode* node) {
    const uint64_t before = node->peer->closed(CloseReason::kSecretWithdrawn);
    return loop_.Until([&] {
      node->peer->links->Tick();
      return node->peer->closed(CloseReason::kSecretWithdrawn) > before;
    });
  }

  Loop loop_;
};

INSTANTIATE_TEST_SUITE_P(, AdmissionTest, ::testing::ValuesIn(kPlainModes),
                         [](const auto& param) { return param.param.name; });

TEST_P(AdmissionTest, BothSidesNeedThePassword) {
  GuardedNode a = Make('a', {kAdminHash}), b = Make('b', {kAdminHash});
  GuardedNode other = Make('c', {kOtherHash}), open = Make('d', {}), keyless = Make('e', {}, false);
  EXPECT_EQ(Dial(&a, b), "up");
  EXPECT_EQ(Dial(&other, a), "not-admitted");
  EXPECT_EQ(Dial(&open, a), "not-admitted");
  EXPECT_EQ(Dial(&keyless, a), "handshake-ended");
  EXPECT_EQ(Dial(&a, open), "peer-not-admitted");
  EXPECT_EQ(Dial(&a, keyless), "peer-has-no-key");
  EXPECT_EQ(Dial(&open, keyless), "up");
}

TEST_P(AdmissionTest, AMemberNeedsItsKeyAndNoPassword) {
  GuardedNode a = Make('a', {kAdminHash}), b = Make('b', {kOtherHash}), same_id = Make('b', {});
  a.SetMembers({&b});
  b.SetMembers({&a});
  EXPECT_EQ(Dial(&b, a), "up");
  EXPECT_EQ(Dial(&same_id, a), "not-admitted");
  EXPECT_EQ(Dial(&a, same_id), "peer-not-admitted");
  a.SetMembers({});
  EXPECT_TRUE(Revokes(&a));
  EXPECT_EQ(Dial(&b, a), "not-admitted");
}

TEST_P(AdmissionTest, AMembersPublicKeyIsNotEnough) {
  GuardedNode a = Make('a', {kAdminHash}), b = Make('b', {kAdminHash});
  a.SetMembers({&b});
  Hello hello;
  hello.node_id = b.peer->node_id;
  hello.member_key = b.key->public_key();
  RawPeer raw(a.address.port);
  raw.Say(EncodeHello(hello) + EncodeProof({}) + MakeFrame(MakePing(1)));
  ASSERT_TRUE(loop_.Until([&] { return raw.Closed(); }));
  EXPECT_EQ(a.peer->closed(CloseReason::kBadProof), 1u);
  EXPECT_EQ(a.peer->received, 0u);
}

TEST_P(AdmissionTest, ARevokedPasswordIsProvenButNotAccepted) {
  GuardedNode a = Make('a', {kOtherHash}), outdated = Make('b', {kOtherHash});
  EXPECT_EQ(Dial(&outdated, a), "up");
  a.SetPasswords({kAdminHash, kOtherHash});
  EXPECT_TRUE(Revokes(&a));
  EXPECT_EQ(Dial(&outdated, a), "not-admitted");
  a.admission().Invite(outdated.address, MonotonicMs());
  EXPECT_EQ(Dial(&a, outdated), "up");
  EXPECT_EQ(Dial(&outdated, a), "up");
}

TEST_P(AdmissionTest, AnInvitationIsForOneNodeAndEnds) {
  GuardedNode a = Make('a', {kAdminHash}), invited = Make('b', {}), other = Make('c', {});
  a.admission().Invite(invited.address, MonotonicMs() - Admission::kInvitationMs);
  EXPECT_EQ(Dial(&a, invited), "up");
  EXPECT_EQ(Dial(&other, a), "not-admitted");
  EXPECT_FALSE(a.admission().OnAnswer(invited.address, other.key->public_key()));
  EXPECT_TRUE(Revokes(&a));
  EXPECT_EQ(Dial(&a, invited), "peer-not-admitted");
}

TEST_P(AdmissionTest, LinksWithoutAKeyEndWithTheLastMemberThatHasNone) {
  GuardedNode a = Make('a', {kAdminHash}), keyless = Make('b', {}, false), upgraded = Make('b', {kAdminHash});
  a.SetMembers({&keyless});
  a.peer->links->Tick();
  EXPECT_EQ(Dial(&keyless, a), "up");
  a.SetMembers({&upgraded});
  EXPECT_TRUE(Revokes(&a));
  EXPECT_EQ(Dial(&keyless, a), "handshake-ended");
}

}  // namespace
}  // namespace skein::bus
