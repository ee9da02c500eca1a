#include "node/http/console.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/http/cluster_json.h"

namespace skein::node {
namespace {

std::string Id(char digit) { return std::string(40, digit); }

bus::TopologyPtr TwoNodes() {
  auto cluster = std::make_shared<bus::Topology>();
  for (const char digit : {'a', 'b'}) {
    bus::TopologyNode& node = cluster->nodes.emplace_back();
    node.SetIdentity({Id(digit), Id('a'), "10.0.0.1", ""});
    node.port = 7000;
  }
  cluster->nodes[0].slots = {{0, 100}, {200, 300}};
  cluster->nodes[0].slot_count = 202;
  cluster->nodes[1].primary = false;
  cluster->nodes[1].primary_index = 0;
  cluster->ok = true;
  return cluster;
}

// Members that answer when the test says so.
struct Members {
  MemberStatusCache::Inquire inquire() {
    return [this](const std::string& id, bool, std::function<void(std::string)> done) {
      asked.emplace_back(id, std::move(done));
    };
  }
  void Answer(size_t i, uint64_t uptime_ms, uint64_t commands) {
    proto::NodeStatus status;
    status.set_uptime_ms(uptime_ms);
    status.set_commands(commands);
    asked.at(i).second(status.SerializeAsString());
  }
  std::vector<std::pair<std::string, std::function<void(std::string)>>> asked;
};

TEST(MemberStatusCache, AreAskedForWhenTheyGetOldAndGiveRates) {
  Members members;
  int wakes = 0;
  MemberStatusCache statuses(members.inquire(), false, [&wakes] { ++wakes; });
  EXPECT_FALSE(statuses.Refresh({"a"}, 1000));
  EXPECT_FALSE(statuses.Refresh({"a"}, 1100));
  EXPECT_EQ(members.asked.size(), 1u);
  members.Answer(0, 5000, 100);
  EXPECT_EQ(wakes, 1);
  EXPECT_TRUE(statuses.Refresh({"a"}, 1200));
  ASSERT_NE(statuses.Find("a", 1200), nullptr);
  EXPECT_LT(statuses.Find("a", 1200)->commands, 0);
  EXPECT_FALSE(statuses.Refresh({"a"}, 2000));
  members.Answer(1, 7000, 500);
  EXPECT_TRUE(statuses.Refresh({"a"}, 2100));
  EXPECT_DOUBLE_EQ(statuses.Find("a", 2100)->commands, 200);
  // After CONFIG RESETSTAT, or a restart, there is no rate to tell.
  statuses.Refresh({"a"}, 3000);
  members.Answer(2, 8000, 3);
  statuses.Refresh({"a"}, 3100);
  EXPECT_LT(statuses.Find("a", 3100)->commands, 0);
  EXPECT_EQ(statuses.Find("a", 60'000), nullptr);
}

TEST(MemberStatusCache, WhoSaysNothingIsAGapAndSeldomAskedAgain) {
  Members members;
  MemberStatusCache statuses(members.inquire(), false, [] {});
  statuses.Refresh({"old"}, 1000);
  members.asked[0].second("");
  EXPECT_TRUE(statuses.Refresh({"old"}, 1100));
  EXPECT_TRUE(statuses.Refresh({"old"}, 4000));
  EXPECT_EQ(statuses.Find("old", 4000), nullptr);
  EXPECT_EQ(members.asked.size(), 1u);
  statuses.Refresh({"old"}, 6200);
  EXPECT_EQ(members.asked.size(), 2u);
}

TEST(MemberStatusCache, AThousandMembersAreAskedSomeAtATime) {
  Members members;
  MemberStatusCache statuses(members.inquire(), false, [] {});
  std::vector<std::string> ids;
  ids.reserve(1000);
  for (int i = 0; i < 1000; ++i) ids.push_back(std::to_string(i));
  size_t answered = 0, most = 0;
  while (!statuses.Refresh(ids, 1000)) {
    most = std::max(most, members.asked.size() - answered);
    for (; answered < members.asked.size(); ++answered) members.Answer(answered, 1, 1);
  }
  EXPECT_EQ(answered, 1000u);
  EXPECT_LE(most, 64u);
  // Within the next second or so nobody is asked again.
  EXPECT_TRUE(statuses.Refresh(ids, 2900));
}

TEST(MemberStatusCache, TheLastMembersGetTheirTurnWhenAnswersAreSlow) {
  Members members;
  MemberStatusCache statuses(members.inquire(), false, [] {});
  std::vector<std::string> ids;
  ids.reserve(100);
  for (int i = 0; i < 100; ++i) ids.push_back(std::to_string(i));
  size_t answered = 0;
  for (const int64_t now_ms : {1000, 3000, 5000}) {
    statuses.Refresh(ids, now_ms);
    for (; answered < members.asked.size(); ++answered) members.Answer(answered, 1, 1);
  }
  for (const std::string& id : ids) EXPECT_NE(statuses.Find(id, 5000), nullptr) << id;
}

TEST(MemberStatusCache, AnswersMayOutliveWhoAsked) {
  Members members;
  {
    MemberStatusCache statuses(members.inquire(), false, [] { FAIL() << "it is gone"; });
    statuses.Refresh({"a"}, 1000);
  }
  members.Answer(0, 1, 1);
}

ConsoleAccess WithPassword(const std::string& secret, bool protected_mode) {
  return {false, protected_mode, [secret](std::string_view user, std::string_view password) {
            return user == "default" && password == secret ? ConsoleAccess::Login::kAccepted
                                                           : ConsoleAccess::Login::kRejected;
          }};
}

struct Site {
  explicit Site(ConsoleAccess access = {})
      : console({.cluster = TwoNodes,
                 .inquire = members.inquire(),
                 .access = [access = std::move(access)] { return access; }},
                [] {}) {}
  Members members;
  Console console;
};

TEST(Console, TellsOfEachMemberWhatIsKnown) {
  Site site;
  EXPECT_FALSE(site.console.Settled("/cluster.json"));
  ASSERT_EQ(site.members.asked.size(), 2u);
  proto::NodeStatus status;
  status.set_name("<b>\xff");
  proto::SlowCommand* const slow = status.add_slow();
  slow->set_text("GET <i>");
  slow->set_micros(7);
  for (const auto& [id, done] : site.members.asked) done(id == Id('a') ? status.SerializeAsString() : "");
  EXPECT_TRUE(site.console.Settled("/cluster.json"));
  EXPECT_EQ(site.console.Get("/cluster.json")->body.find("i>"), std::string::npos) << "the argument";
  ConsoleUser reader;
  reader.may_run = [](uint32_t, std::span<const std::string_view>) { return true; };
  reader.may_see_slow_log = [](const proto::NodeStatus*) { return true; };
  const std::string json = site.console.Get("/cluster.json", nullptr, &reader)->body;
  EXPECT_NE(json.find("\"slots\":[0,100,200,300],\"says\":{\"name\":\"\\u003cb>\xef\xbf\xbd\""), std::string::npos);
  EXPECT_NE(json.find("\"primary\":\"" + Id('a') + "\""), std::string::npos);
  EXPECT_NE(json.find("\"slots\":[]}"), std::string::npos) << "a gap: " << json;
  EXPECT_NE(json.find("\"micros\":7,\"text\":\"GET \\u003ci>\""), std::string::npos);
}

TEST(Console, HasAPageForEachMemberAndNoOther) {
  Site site;
  EXPECT_FALSE(site.console.Settled("/nodes/" + Id('b') + ".json"));
  ASSERT_EQ(site.members.asked.size(), 1u);
  EXPECT_EQ(site.members.asked[0].first, Id('b'));
  EXPECT_TRUE(site.console.Get("/nodes/" + Id('b') + ".json").has_value());
  EXPECT_TRUE(site.console.Settled("/nodes/" + Id('c') + ".json"));
  EXPECT_FALSE(site.console.Get("/nodes/" + Id('c') + ".json").has_value());
  EXPECT_FALSE(site.console.Get("/nodes/../cluster.json").has_value());
  EXPECT_TRUE(Console::Has("/") && Console::Has("/main.js") && Console::Has("/console.css"));
  EXPECT_FALSE(Console::Has("/metrics") || Console::Has("/files.cc") || Console::Has(""));
  EXPECT_NE(site.console.Get("/")->body.find("<!doctype html>"), std::string::npos);
}

TEST(Console, AdmitsWhomAuthAdmits) {
  using Entry = Console::Entry;
  const Site site(WithPassword("a:b ü", false));
  for (const char* const right : {"Basic ZGVmYXVsdDphOmIgw7w=", "basic OmE6YiDDvA=="}) {  // default:a:b ü, :a:b ü
    EXPECT_EQ(site.console.Admit(right, false), Entry::kOpen) << right;
  }
  for (const char* const wrong : {"Basic cm9vdDphOmIgw7w=",      // root:a:b ü
                                  "Basic ZGVmYXVsdDphOmIgw7x4",  // default:a:b üx
                                  "Basic ZGVmYXVsdDo=",          // default:
                                  "", "Basic", "Basic ", "Basic %%%", "Bearer x", "Basic ZGVmYXVsdA=="}) {
    EXPECT_EQ(site.console.Admit(wrong, true), Entry::kWantsPassword) << wrong;
  }
  EXPECT_EQ(site.console.Admit(nullptr, true), Entry::kWantsPassword);
}

TEST(Console, TrustsNoHostThatDnsControls) {
  for (const char* host : {"localhost", "LocalHost:80", "127.0.0.1", "127.0.0.1:8080", "[::1]", "[::1]:8080"}) {
    EXPECT_TRUE(Console::IsDirectHost(host)) << host;
  }
  for (const char* host :
       {"", ":", "[", "[]", "80", "shop.example:80", "localhost.example", "127.0.0.1.example", "[::1].example"}) {
    EXPECT_FALSE(Console::IsDirectHost(host)) << host;
  }
}

TEST(Console, WithoutAPasswordProtectedModeKeepsOthersOut) {
  EXPECT_EQ(Site({true, true}).console.Admit(nullptr, true), Console::Entry::kOpen);
  EXPECT_EQ(Site({true, true}).console.Admit("Basic ZGVmYXVsdDo=", false), Console::Entry::kProtected);
  EXPECT_EQ(Site({true, false}).console.Admit(nullptr, false), Console::Entry::kOpen);
  EXPECT_EQ(Site(WithPassword("x", true)).console.Admit(nullptr, false), Console::Entry::kWantsPassword);
}

}  // namespace
}  // namespace skein::node
