// The catalog protocol (bus/catalog) on simulated nodes. Its messages and its members come from the real engines.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "bus/catalog/host_testing.h"
#include "bus/catalog/protocol.h"
#include "proto/node_state.pb.h"
#include "tests/sanitized.h"
#include "tests/sim/world.h"

namespace skein::sim {
namespace {

namespace catalog = bus::catalog;

// Every node begins with the same users. Each request revokes another one, and appends its number to the entry "log".
class SharingCluster {
 public:
  SharingCluster(uint64_t seed, int primaries, int replicas, int users = 400)
      : world(seed, Options()), users_(users), seeds_(seed) {
    world.quiet = true;
    world.on_catalog = [this](int n, const bus::CatalogEffect& effect) { At(n).inbox.push_back(effect); };
    world.AddCluster(primaries, replicas);
  }

  bool RunUntil(int64_t ms, const std::function<bool()>& done) {
    for (const int64_t end = world.now() + ms; world.now() < end && world.failure().empty();) {
      world.Run(catalog::Protocol::kBusyTickMs);
      for (int n = 0; n < world.size(); ++n) Step(n);
      if (done()) return true;
    }
    return false;
  }
  void Run(int64_t ms) {
    RunUntil(ms, [] { return false; });
  }
  // Until all nodes that are up have one state, whose voters they are.
  bool Converge() {
    return RunUntil(60'000, [this] {
      std::set<catalog::Ballot> versions;
      const auto up = static_cast<size_t>(CountUp());
      for (int n = 0; n < world.size(); ++n) {
        if (!world.up(n)) continue;
        if (!At(n).protocol.has_value() || At(n).protocol->busy()) return false;
        const catalog::State& state = At(n).protocol->saved().state;
        const auto voter = state.voters.find(world.id(n));
        if (state.voters.size() != up || !state.former_voters.empty() || voter == state.voters.end() ||
            voter->second != At(n).protocol->saved().token) {
          return false;
        }
        versions.insert(state.version);
      }
      return versions.size() == 1;
    });
  }

  // Returns the number of the request, or -1 if the node cannot take one.
  int Revoke(int n) {
    if (!world.Runs(n) || !At(n).protocol.has_value() || At(n).life != world.life(n)) return -1;
    const int number = next_request_++;
    const auto change = [this, number, known = acknowledged_](const catalog::Entries& entries, bool) {
      for (const auto& [earlier, version] : known) {
        if (entries.contains(UserKey(earlier))) world.Broken("a request has missed an acknowledged revocation");
      }
      if (!entries.contains(UserKey(number))) world.Broken("a request takes effect twice");
      return catalog::Changes{{UserKey(number), nullptr},
                              {"log", catalog::ValueOf(*entries.at("log") + " " + std::to_string(number))}};
    };
    const auto done = [this, n, number](const absl::Status& status) {
      results[number] = status;
      if (status.ok()) acknowledged_[number] = At(n).protocol->saved().state.version;
    };
    At(n).protocol->Submit({static_cast<uint64_t>(number), change, done});
    return number;
  }
  absl::Status RevokeAndWait(int n) {
    const int number = Revoke(n);
    return RunUntil(70'000, [&] { return results.contains(number); }) ? results[number]
                                                                      : absl::UnknownError("no reply");
  }

  // After Converge.
  void CheckResults() {
    for (int n = 0; n < world.size(); ++n) {
      if (!world.up(n)) continue;
      for (const auto& [number, status] : results) {
        if (absl::IsDeadlineExceeded(status)) continue;
        EXPECT_EQ(host(n).entries.contains(UserKey(number)), !status.ok()) << number << " on " << n << ": " << status;
      }
    }
    EXPECT_EQ(world.failure(), "");
  }

  void Isolate(const std::set<int>& side) {
    for (const int a : side) {
      for (int b = 0; b < world.size(); ++b) {
        if (side.contains(b)) continue;
        world.Cut(a, b);
        world.Cut(b, a);
      }
    }
  }
  // Returns the function that crashes the node and starts it from this copy of its directory.
  std::function<void()> BackUp(int n) {
    proto::NodeState backup;
    world.Crash(n);
    world.RewriteDisk(n, [&](const proto::NodeState* state) { backup = *state; });
    world.Restart(n);
    backup.set_restored(true);
    return [this, n, backup, disk = host(n).disk] {
      if (world.up(n)) world.Crash(n);
      world.RewriteDisk(n, [&](proto::NodeState* state) { *state = backup; });
      host(n).disk = disk;
      world.Restart(n);
    };
  }
  int Join(int member) {
    const int n = world.AddNode();
    world.Command(n, bus::MeetCommand{world.ip(member), 7000, 17000});
    return n;
  }
  void ForgetEverywhere(const std::string& id) {
    for (int n = 0; n < world.size(); ++n) world.Command(n, bus::ForgetCommand{id});
  }
  // The operator gives up the only node that has them.
  void AcceptLossOfChanges() { acknowledged_.clear(); }
  int CountUp() const {
    int up = 0;
    for (int n = 0; n < world.size(); ++n) up += world.up(n) ? 1 : 0;
    return up;
  }
  catalog::MemoryHost& host(int n) { return At(n).host; }
  const catalog::Protocol& protocol(int n) { return At(n).protocol.value(); }
  static std::string UserKey(int number) { return "user/" + std::to_string(number); }

  World world;
  std::map<int, absl::Status> results;
  uint64_t messages = 0, bytes = 0;

 private:
  struct Member {
    catalog::MemoryHost host;
    std::optional<catalog::Protocol> protocol;
    uint32_t life = 0;
    bus::TopologyPtr topology;
    std::deque<bus::CatalogEffect> inbox;
  };

  static bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = 2000;
    return options;
  }

  Member& At(int n) {
    const auto [found, added] = members_.try_emplace(n);
    catalog::MemoryHost& host = found->second.host;
    if (!added) return found->second;
    const auto rules = catalog::ValueOf(std::string(100, 'r'));
    for (int i = 0; i < users_; ++i) host.entries[UserKey(i)] = rules;
    host.entries["log"] = catalog::ValueOf("");
    host.clock = [this, n] { return world.clock(n); };
    host.send = [this, n](const std::string& to, std::string message) {
      ++messages;
      bytes += message.size();
      world.Command(n, bus::CatalogCommand{to, std::move(message)});
    };
    host.on_apply = [this](const catalog::State& state) {
      for (const auto& [number, version] : acknowledged_) {
        if (state.version >= version && state.entries.contains(UserKey(number))) world.Broken("a revocation is undone");
      }
    };
    return found->second;
  }

  void Step(int n) {
    Member& member = At(n);
    if (std::exchange(member.life, world.life(n)) != world.life(n)) member.protocol.reset();
    const bus::TopologyPtr topology = world.Runs(n) ? world.topology(n) : nullptr;
    if (topology == nullptr || topology->cluster_id.empty()) return;
    if (member.protocol.has_value() && (member.protocol->saved().cluster != topology->cluster_id ||
                                        member.protocol->saved().restore_token != topology->restore_token)) {
      member.protocol.reset();
    }
    if (!member.protocol.has_value()) {
      catalog::Saved saved = member.host.Load();
      if (saved.cluster != topology->cluster_id) saved = {};
      if (!saved.state.empty()) member.host.entries = saved.state.entries;
      member.protocol.emplace(std::move(saved), *topology, seeds_.Next(), &member.host);
    } else if (member.topology != topology) {
      member.protocol->SetTopology(*topology);
    }
    member.topology = topology;
    for (const auto& effect : std::exchange(member.inbox, {})) member.protocol->Receive(effect.from, effect.message);
    member.protocol->Tick();
  }

  const int users_;
  bus::Random seeds_;
  std::map<int, Member> members_;
  int next_request_ = 0;
  std::map<int, catalog::Ballot> acknowledged_;  // with a version that contains it
};

// One fault of the network, a process or a disk; or a new node.
void DisturbSharing(SharingCluster& cluster, int retired) {
  World& world = cluster.world;
  const auto any = [&] { return static_cast<int>(world.random().Below(world.size())); };
  const int n = any();
  switch (world.random().Below(8)) {
    case 0:
    case 1:
      world.Heal();
      return cluster.Isolate({n, any(), any()});
    case 2:
      return world.Cut(n, any());
    case 3:
      return world.Heal();
    case 4:
      if (world.up(n)) world.Crash(n);
      [[fallthrough]];
    case 5:
      if (n != retired && !world.up(n)) world.Restart(n);
      return;
    case 6:
      cluster.host(n).disk_full = !cluster.host(n).disk_full;
      return;
    default:
      if (world.size() < 11 && world.up(n)) cluster.Join(n);
  }
}

void RunSharingUnderFaults(uint64_t seed, int* acknowledged) {
  SharingCluster cluster(seed, 3, 2);
  World& world = cluster.world;
  ASSERT_TRUE(cluster.Converge());
  world.faults = {.loss = 30, .duplicate = 30, .reorder = 50, .delay_max = 20};
  int retired = seed % 2 == 0 ? 4 : -1;  // a replica that fails for good
  const std::string retired_id = world.id(4);
  for (int step = 0; step < 40; ++step) {
    if (step == 10 && retired >= 0 && world.up(retired)) {
      // If it has been promoted, it may have the only complete copy, and FORGET is then refused.
      const bus::TopologyPtr topology = world.topology(retired);
      if (topology != nullptr && topology->me().primary) retired = -1;
      if (retired >= 0) world.Crash(retired);
    }
    if (step >= 20 && retired >= 0) cluster.ForgetEverywhere(retired_id);
    if (step == 15 && retired < 0 && world.up(3)) {
      world.Crash(3);
      cluster.host(3).disk.clear();
    }
    DisturbSharing(cluster, step >= 10 ? retired : -1);
    for (int i = 0; i < 6; ++i) {
      cluster.Revoke(static_cast<int>(world.random().Below(world.size())));
      cluster.Run(static_cast<int64_t>(world.random().Below(i == 0 ? 1000 : 40)));
    }
  }
  world.faults = {};
  world.Heal();
  for (int n = 0; n < world.size(); ++n) {
    cluster.host(n).disk_full = false;
    if (n != retired && !world.up(n)) world.Restart(n);
  }
  for (int round = 0; round < 3; ++round) {
    for (int n = 5; n < world.size(); ++n) world.Command(n, bus::MeetCommand{world.ip(0), 7000, 17000});
    if (retired >= 0) cluster.ForgetEverywhere(retired_id);
    cluster.Run(1000);
  }
  ASSERT_TRUE(cluster.Converge()) << world.failure() << cluster.protocol(0).WaitingFor();
  EXPECT_EQ(cluster.RevokeAndWait(0), absl::OkStatus());
  ASSERT_TRUE(cluster.Converge());  // The reply does not wait for a node whose link is still down.
  cluster.CheckResults();
  for (const auto& [number, status] : cluster.results) *acknowledged += status.ok() ? 1 : 0;
}

TEST(Catalog, ConvergesAndKeepsRevocationsUnderFaults) {
  const int seeds = kSanitized ? 2 : 10;
  int acknowledged = 0;
  for (int seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RunSharingUnderFaults(seed, &acknowledged);
  }
  EXPECT_GT(acknowledged, 30 * seeds);
}

TEST(Catalog, WhateverHappensMeanwhile) {
  if (kSanitized) GTEST_SKIP() << "too slow under a sanitizer; a smaller test covers the same code";
  int acknowledged = 0;
  for (uint64_t seed = 11; seed <= 500 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RunSharingUnderFaults(seed, &acknowledged);
  }
}

// With versions that are only counted up, the isolated change would win against the later one.
TEST(Catalog, AChangeInDoubtDoesNotOverwriteALaterOne) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    SharingCluster cluster(seed, 3, 0);
    ASSERT_TRUE(cluster.Converge());
    const auto check = std::exchange(cluster.host(0).on_apply, [&](const catalog::State&) { cluster.Isolate({0}); });
    EXPECT_TRUE(absl::IsDeadlineExceeded(cluster.RevokeAndWait(0)));
    cluster.host(0).on_apply = check;
    EXPECT_TRUE(absl::IsUnavailable(cluster.RevokeAndWait(0)));
    EXPECT_EQ(cluster.RevokeAndWait(1), absl::OkStatus());
    cluster.world.Heal();
    ASSERT_TRUE(cluster.Converge());
    cluster.CheckResults();
  }
}

// They are a majority of the members, and none of them has the revocation.
TEST(Catalog, NewMembersCannotOutvoteTheOldOnes) {
  SharingCluster cluster(1, 3, 0);
  ASSERT_TRUE(cluster.Converge());
  std::set<int> newcomers;
  for (int i = 0; i < 4; ++i) {
    const int n = *newcomers.insert(cluster.Join(0)).first;
    cluster.host(n).disk_full = true;  // so that it does not become a voter yet
  }
  cluster.Run(5000);
  cluster.Isolate(newcomers);
  for (const int n : newcomers) cluster.host(n).disk_full = false;
  EXPECT_EQ(cluster.RevokeAndWait(0), absl::OkStatus());
  EXPECT_TRUE(absl::IsUnavailable(cluster.RevokeAndWait(3)));
  cluster.world.Heal();
  ASSERT_TRUE(cluster.Converge());
  cluster.CheckResults();
}

TEST(Catalog, ForgettingALostMajorityMakesChangesPossibleAgain) {
  SharingCluster cluster(1, 1, 4);
  ASSERT_TRUE(cluster.Converge());
  EXPECT_EQ(cluster.RevokeAndWait(4), absl::OkStatus());
  const std::vector<std::string> lost = {cluster.world.id(2), cluster.world.id(3), cluster.world.id(4)};
  for (const int n : {2, 3, 4}) cluster.world.Crash(n);
  EXPECT_TRUE(absl::IsUnavailable(cluster.RevokeAndWait(0)));
  for (const std::string& id : lost) cluster.ForgetEverywhere(id);
  EXPECT_EQ(cluster.RevokeAndWait(0), absl::OkStatus());
  ASSERT_TRUE(cluster.Converge());
  cluster.CheckResults();
}

// The only node that has the revocation is down, and the other two are a majority of the members.
TEST(Catalog, ARestoredNodeDoesNotHelpToUndoARevocation) {
  for (const bool returns : {true, false}) {
    SharingCluster cluster(1, 1, 2);
    World& world = cluster.world;
    ASSERT_TRUE(cluster.Converge());
    const std::function<void()> restore = cluster.BackUp(1);
    world.Crash(0);
    cluster.Run(1000);
    ASSERT_EQ(cluster.RevokeAndWait(2), absl::OkStatus());
    const std::string holder = world.id(2);
    world.Crash(2);
    restore();
    world.Restart(0);
    cluster.Run(1000);
    for (const int n : {0, 1}) {
      EXPECT_TRUE(absl::IsUnavailable(cluster.RevokeAndWait(n)));
      EXPECT_NE(cluster.protocol(n).WaitingFor().find("was restored"), std::string::npos);
    }
    if (returns) {
      world.Restart(2);
    } else {
      cluster.AcceptLossOfChanges();
      cluster.ForgetEverywhere(holder);
    }
    ASSERT_TRUE(cluster.Converge()) << returns << world.failure() << cluster.protocol(0).WaitingFor();
    if (returns) cluster.CheckResults();
  }
}

TEST(Catalog, NodesThatWereAllRestoredContinueWithTheNewestState) {
  SharingCluster cluster(1, 3, 0);
  ASSERT_TRUE(cluster.Converge());
  std::vector<std::function<void()>> restores = {cluster.BackUp(0), cluster.BackUp(1)};
  cluster.Run(3000);
  ASSERT_EQ(cluster.RevokeAndWait(2), absl::OkStatus());
  restores.push_back(cluster.BackUp(2));
  for (const auto& restore : restores) restore();
  cluster.Run(100);
  ASSERT_TRUE(cluster.Converge());
  EXPECT_EQ(cluster.RevokeAndWait(0), absl::OkStatus());
  cluster.CheckResults();
}

TEST(Catalog, OnlyANodeThatWasNotWaitedForLearnsThatAChangeIsLate) {
  for (const bool frozen : {false, true}) {
    SharingCluster cluster(1, 3, 0);
    ASSERT_TRUE(cluster.Converge());
    for (int n = 0; n < 3; ++n) cluster.host(n).late.clear();
    // A frozen node gets the proposer's own message afterwards, and a crashed one has to fetch the change.
    frozen ? cluster.world.Freeze(2) : cluster.world.Crash(2);
    ASSERT_EQ(cluster.RevokeAndWait(0), absl::OkStatus());
    frozen ? cluster.world.Thaw(2) : cluster.world.Restart(2);
    EXPECT_TRUE(cluster.RunUntil(20'000, [&] { return cluster.host(2).late.contains(cluster.UserKey(0)); })) << frozen;
    EXPECT_TRUE(cluster.host(0).late.empty() && cluster.host(1).late.empty());
  }
}

TEST(Catalog, NodesThatDifferShareNothing) {
  SharingCluster cluster(1, 3, 0);
  cluster.host(1).entries["user/extra"] = catalog::ValueOf("on");
  cluster.Run(10'000);
  for (int n = 0; n < 3; ++n) {
    EXPECT_EQ(cluster.protocol(n).stage(), catalog::Stage::kBlocked);
    EXPECT_EQ(cluster.host(n).entries.contains("user/extra"), n == 1);
  }
  cluster.host(1).entries.erase("user/extra");
  EXPECT_TRUE(cluster.Converge());
}

TEST(Catalog, RequestsOnAllNodesAtOnceSucceed) {
  SharingCluster cluster(1, 8, 8);
  ASSERT_TRUE(cluster.Converge());
  for (int n = 0; n < 32; ++n) cluster.Revoke(n % 16);
  ASSERT_TRUE(cluster.RunUntil(60'000, [&] { return cluster.results.size() == 32; }));
  for (const auto& [number, status] : cluster.results) EXPECT_EQ(status, absl::OkStatus());
  cluster.CheckResults();
}

TEST(Catalog, TrafficDoesNotGrowWithTheUsers) {
  SharingCluster cluster(1, 3, 0, /*users=*/10'000);
  cluster.world.faults.loss = 100;  // also of the chunks
  ASSERT_TRUE(cluster.Converge());
  cluster.world.faults.loss = 0;
  cluster.Run(5000);
  cluster.bytes = 0;
  EXPECT_EQ(cluster.RevokeAndWait(0), absl::OkStatus());
  EXPECT_LT(cluster.bytes, 4000u);
  cluster.Run(5000);
  cluster.bytes = 0;
  cluster.Run(60'000);
  EXPECT_LT(cluster.bytes / 3 / 60, 50u) << "bytes per node and second";
}

}  // namespace
}  // namespace skein::sim
