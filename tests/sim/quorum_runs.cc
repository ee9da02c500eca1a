#include "tests/sim/quorum_runs.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "proto/node_state.pb.h"
#include "tests/sim/quorum_cluster.h"
#include "tests/sim/quorum_setup.h"

namespace skein::sim {
namespace {

class QuorumRun {
 public:
  QuorumRun(uint64_t seed, QuorumPlant plant)
      : seed_(seed), plant_(plant), setup_(seed), cluster_(seed, setup_.options, setup_.nodes(), plant) {}

  Outcome Run() {
    Outcome out;
    world_.trace_lines = 4000;
    if (setup_.leases) cluster_.plane().UseLeases();
    Begin();
    cluster_.on_proposal = [this](int n) { Interrupt(n); };
    out.formed_ms = world_.now();
    for (int rounds = 3; rounds > 0 && world_.failure().empty(); --rounds) {
      setup_.calm ? CalmRound() : TroubledRound();
      const int64_t since = world_.now();
      Settle();
      out.healed_ms = std::max(out.healed_ms, world_.now() - since);
    }
    if (on_ && world_.failure().empty()) TrySideDoors();
    if (!world_.failure().empty()) {
      out.failure = absl::StrCat("seed ", seed_, ", ", setup_.owners + setup_.empty, " groups of ", 1 + setup_.replicas,
                                 ", at ", world_.now(), " ms: ", world_.failure());
      out.trace = world_.Trace() + cluster_.Describe();
    }
    out.hash = world_.hash();
    out.steps = world_.steps();
    out.virtual_ms = world_.now();
    out.data = {cluster_.clients().acknowledged(), 0, world_.data().promotions, cluster_.plane().full_syncs()};
    out.migrations = cluster_.jobs().done();
    return out;
  }

 private:
  int Below(int64_t n) { return static_cast<int>(world_.random().Below(static_cast<uint64_t>(n))); }
  int OneOf(const std::vector<int>& some) { return some.empty() ? -1 : some[Below(std::ssize(some))]; }
  // A random node whose topology satisfies `wanted`, or -1.
  int Pick(const std::function<bool(const bus::Topology&)>& wanted) {
    std::vector<int> nodes;
    for (int n = 0; n < world_.size(); ++n) {
      if (world_.applied(n) != nullptr && wanted(*world_.applied(n))) nodes.push_back(n);
    }
    return OneOf(nodes);
  }
  int PickOwner() {
    return Pick([](const bus::Topology& t) { return t.me().slot_count != 0; });
  }
  // A replica of a primary with slots.
  int PickReplica() {
    return Pick([](const bus::Topology& t) {
      return t.me().primary_index != bus::kNobody && t.nodes[t.me().primary_index].slot_count != 0;
    });
  }
  int64_t timeout() const { return setup_.options.node_timeout_ms; }

  void Begin() {
    const int groups = setup_.owners + setup_.empty;
    if (setup_.birth == QuorumSetup::kWhole) world_.AddCluster(groups, groups * setup_.replicas, setup_.empty);
    while (world_.size() < setup_.nodes()) world_.AddNode();
    if (setup_.birth == QuorumSetup::kByCommands) {
      cluster_.Pass(200);
      for (int n = 0; n < groups; ++n) {
        const auto first = [&](int group) { return FirstSlot(kParts * group / groups); };
        world_.Command(n, bus::AddSlotsCommand{{{first(n), static_cast<uint16_t>(first(n + 1) - 1)}}});
      }
      cluster_.Pass(Below(300));
      for (int n = 1; n < world_.size(); ++n) world_.Command(n, bus::MeetCommand{world_.ip(0), 7000, 17000});
      cluster_.Await("not met", [&] { return world_.Disagreement(); });
      for (int n = groups; n < world_.size(); ++n)
        world_.Command(n, bus::ReplicateCommand{world_.id(n % groups), false});
      cluster_.Pass(100);
    }
    cluster_.Await("not formed", [&] {
      const bool placed = setup_.birth != QuorumSetup::kByItself ||
                          Pick([](const auto& t) { return t.me().primary && t.me().slot_count == 0; }) < 0;
      return placed ? cluster_.Unsettled() : "a node has no role";
    });
  }

  // ---- Operators

  void Switch() {
    on_ = !on_;
    const int spread = OneOf({1, 100, 1000});
    for (int n = 0; n < world_.size(); ++n) cluster_.After(Below(spread), [this, n] { cluster_.Configure(n, on_); });
  }

  // With `faults`, one side or its replica fails soon after some step.
  bool Migrate(bool faults) {
    const int source = PickOwner();
    if (source < 0) return false;
    const bus::TopologyNode& from = world_.applied(source)->me();
    const int target = Pick([&](const bus::Topology& t) {
      return t.me().primary && t.me().shard_id() != from.shard_id() && t.nodes.size() > 1 && t.me().id() != Spare();
    });
    Parts parts = PartsOf(from.slots);
    if (const Parts some = parts & Parts(Below(1 << kParts)); some.any() && Below(3) != 0) parts = some;
    if (target < 0) return false;
    const int aim = !faults ? -1 : Below(2) == 0 ? QuorumJobs::kGive + Below(2) : Below(QuorumJobs::kDone);
    cluster_.jobs().Start(source, target, parts, [=, this](QuorumJobs::Step step) {
      if (step != aim) return;
      cluster_.After(Below(2 * (world_.faults.delay_max + world_.faults.persist_max)), [=, this] {
        Strike(OneOf({source, source, target, target, PickReplica()}));
      });
    });
    return true;
  }

  void FailOver(bus::FailoverKind kind) {
    if (const int n = PickReplica(); n >= 0) world_.Command(n, bus::FailoverCommand{kind});
  }

  // The node asserts that these commands do not bypass the voters (rule 11).
  void TrySideDoors() {
    const int n = Pick([](const bus::Topology& t) { return t.quorum.leading && t.me().slot_count != 0; });
    if (n < 0) return;
    world_.Command(n, bus::BumpEpochCommand{});
    world_.Command(n, bus::SetSlotCommand{0, bus::SetSlotKind::kNode, world_.id(n), 0});
    world_.Command(n, bus::FailoverCommand{bus::FailoverKind::kTakeover});
  }

  // To another group, and perhaps back.
  void MoveReplica() {
    const int n = PickReplica(), to = PickOwner();
    if (n < 0 || to < 0 || setup_.destroys || setup_.damages || setup_.options.min_replicas != 0) return;
    const bus::Topology& t = *world_.applied(n);
    const bus::ReplicateCommand back{t.nodes[t.me().primary_index].id(), false};
    if (Below(2) == 0) cluster_.After(Below(timeout()), [=, this] { world_.Command(n, back); });
    world_.Command(n, bus::ReplicateCommand{world_.id(to), false});
  }

  void ShutDown(int n, const ReplyPtr& reply, uint32_t life) {
    if (world_.life(n) != life || healing_) return;
    if (!reply->done) return cluster_.After(10, [=, this] { ShutDown(n, reply, life); });
    cluster_.plane().SayGoodbye(n);
    world_.Crash(n);
    cluster_.After(Below(3 * timeout()), [=, this] { Revive(n); });
  }

  // ---- Without faults

  void CalmRound() {
    cluster_.Pass(timeout());
    cluster_.clients().ForbidErrors(true);
    for (int actions = 3; actions > 0 && world_.failure().empty(); --actions) {
      cluster_.Pass(200);  // until the data planes have reported
      const uint64_t migrations = cluster_.jobs().done(), promotions = world_.data().promotions;
      const int action = Below(4);
      if (action == 0) {
        Switch();
      } else if (action == 1 && Migrate(/*faults=*/false)) {
        cluster_.Await("without faults",
                       [&] { return cluster_.jobs().done() > migrations ? "" : "a migration failed"; });
      } else if (action > 1 && on_ && setup_.replicas > 0) {
        action == 2 ? FailOver(bus::FailoverKind::kAgreed) : void(world_.Command(PickOwner(), bus::HandOverCommand{}));
        cluster_.Await("without faults",
                       [&] { return world_.data().promotions > promotions ? "" : "a failover failed"; });
        cluster_.Pass(100);
      }
      cluster_.Await("without faults", [&] { return cluster_.Unsettled(); });
    }
  }

  // ---- With faults

  void TroubledRound() {
    Faults& f = world_.faults;
    f.delay_max = OneOf({3, 3, 20, 60});
    f.persist_max = OneOf({5, 5, 40, 150});
    f.apply_max = f.promote_max = OneOf({3, 3, 30, 200});
    f.sync_ms = OneOf({20, 100, 600});
    f.loss = OneOf({0, 0, 0, 10, 50});
    for (int* level : {&f.reorder, &f.duplicate, &f.persist_fail, &f.delay_tail}) *level = Below(8) == 0 ? 30 : 0;
    healing_ = false;
    interruptions_ = Below(4);
    // Each needs the settled cluster, in which every replica is in sync and every voter is running.
    if (setup_.takes_over && PickReplica() >= 0 && Below(2) == 0) return TakeOver();
    if (setup_.destroys && on_ && setup_.replicas > 0 && world_.size() >= 3)
      Destroy(OneOf({PickOwner(), PickReplica()}));
    if (setup_.damages && world_.size() >= 3 && Below(3) == 0) {
      RestoreVoter();
    } else if (setup_.damages && setup_.replicas > 0) {
      Damage();
    }
    for (int actions = 2 + Below(6); actions > 0; --actions) {
      Act();
      cluster_.Pass(Below(OneOf({1, 5, 15}) * timeout() / 5));
    }
  }

  void Act() {
    switch (Below(setup_.switches ? 13 : 10)) {
      case 0:
      case 1:
      case 2:
        return void(Migrate(/*faults=*/Below(4) != 0));
      case 3:
        return FailOver(Below(2) == 0 ? bus::FailoverKind::kAgreed : bus::FailoverKind::kForce);
      case 4:
        if (const int n = Below(4) == 0 ? PickReplica() : PickOwner(); n >= 0) {
          ShutDown(n, world_.Command(n, bus::HandOverCommand{}), world_.life(n));
        }
        return;
      case 5:
        return Below(2) == 0 ? world_.Heal() : MoveReplica();
      case 6:
      case 7:
        return Strike(PickOwner());
      case 8:
        return Strike(PickReplica());
      case 9:
        return Strike(Below(world_.size()));
      default:
        return Switch();
    }
  }

  void Strike(int n) {
    if (healing_ || n < 0) return;
    // The next fault meets the decision that this one causes.
    if (Below(3) == 0) {
      cluster_.After(timeout() / 2 + Below(timeout()), [this] {
        Strike(OneOf({PickOwner(), PickReplica(), Below(world_.size())}));
      });
    }
    switch (Below(11)) {
      case 0:
      case 1:
        world_.Crash(n);
        break;
      case 2:
        world_.Freeze(n);
        break;
      case 3:
        Below(2) == 0 ? world_.SetHealthy(n, false) : world_.SetDiskFull(n, true);
        break;
      case 4:
        return Split(1 << n);
      case 5:
        return Split(1 << n | Below(1 << world_.size()));
      case 6:
        for (int other = 0; other < world_.size(); ++other) {
          if (Below(3) == 0) world_.Cut(n, other);
          if (Below(3) == 0) world_.Cut(other, n);
        }
        return;
      case 7:
        return RestartSoon(n);
      case 8:
        for (int other = 0; other < world_.size(); ++other) {
          if (world_.Follows(other, n)) cluster_.plane().Stall(other, n, Below(kStorageShards), Below(4 * timeout()));
          if (world_.Follows(n, other)) cluster_.plane().Stall(n, other, Below(kStorageShards), Below(4 * timeout()));
        }
        return;
      case 9:
        world_.ailments(n) = Below(2) == 0 ? Ailments{.port_closed = true} : Ailments{.sync_ms = Below(timeout())};
        break;
      default:
        // Only the group is split, so its nodes compete for the same voters.
        for (int other = 0; other < world_.size(); ++other) {
          if (!world_.Follows(other, n) && !world_.Follows(n, other)) continue;
          world_.Cut(n, other);
          world_.Cut(other, n);
        }
        return FailOver(bus::FailoverKind::kForce);
    }
    cluster_.After(Below(OneOf({1, 4}) * timeout()), [=, this] { Revive(n); });
  }

  // The proposal may be chosen without anybody learning of it.
  void Interrupt(int proposer) {
    if (healing_ || interruptions_ == 0 || Below(6) != 0) return;
    --interruptions_;
    cluster_.After(Below(2 * world_.faults.delay_max + world_.faults.persist_max), [=, this] {
      if (healing_) return;
      if (Below(2) == 0) return Strike(proposer);
      for (int other = 0; other < world_.size(); ++other) world_.Cut(proposer, other);
      for (int other = 0; other < world_.size() && Below(2) == 0; ++other) RestartSoon(Below(world_.size()));
    });
  }

  void RestartSoon(int n) {
    cluster_.After(Below(world_.faults.persist_max * 4), [=, this] {
      if (healing_) return;
      world_.Crash(n);
      Revive(n);
    });
  }

  // `side`: a bit for each node.
  void Split(int side) {
    for (int a = 0; a < world_.size(); ++a) {
      for (int b = 0; b < world_.size(); ++b) {
        if ((side >> a & 1) != (side >> b & 1)) world_.Cut(a, b);
      }
    }
  }

  void Revive(int n) {
    if (n == wiped_ && !healing_) return;
    world_.SetDiskFull(n, false);
    world_.ailments(n) = {};
    if (!world_.up(n)) {
      world_.RewriteDisk(n, [this](proto::NodeState* state) { Tamper(plant_, state); });
      world_.SetClock(n, Below(100000), Below(20000) - 10000);
      world_.Restart(n);
      if (healing_ && Below(2) == 0) {
        // One storage shard reconnects long after the other.
        const int shard = Below(kStorageShards);
        for (int peer = 0; peer < world_.size(); ++peer) cluster_.plane().Stall(n, peer, shard, 4 * timeout());
      }
    }
    world_.Thaw(n);
    if (!world_.Runs(n)) world_.SetHealthy(n, true);
  }

  // The node loses its data folder, or its whole disk.
  void Destroy(int n) {
    if (n < 0) return;
    const bool whole_disk = Below(2) == 0;
    whole_disk ? Wipe(n) : world_.Crash(n);
    world_.Log(absl::StrCat("node ", n, " loses its data"));
    const bool loses_power = setup_.options.unattended && !whole_disk && Below(2) == 0;
    loses_power ? cluster_.plane().LoseUnsynced(n) : cluster_.plane().LoseFolder(n);
    cluster_.After(Below(OneOf({1, 20}) * timeout() / 5), [=, this] { Revive(n); });
  }

  // One member loses synced records, alone or while all nodes are down.
  void Damage() {
    cluster_.Pass(Below(100));
    const int n = OneOf({PickOwner(), PickReplica()});
    if (n < 0 || !cluster_.Unsettled().empty()) return;
    const bool rolled_back = Below(2) == 0, all = Below(2) == 0;
    for (int other = 0; other < world_.size(); ++other) {
      if (other != n && !all) continue;
      world_.Crash(other);
      cluster_.After(Below(rolled_back || other == n ? timeout() / 5 : 5 * timeout()), [=, this] { Revive(other); });
    }
    world_.Log(absl::StrCat("node ", n, rolled_back ? " is rolled back" : " loses synced records"));
    cluster_.plane().Shorten(n, rolled_back);
    if (!rolled_back) return;
    // A short rollback is detected only if an intact member answers in time.
    const Faults faults = std::exchange(world_.faults, Faults());
    const int interruptions = std::exchange(interruptions_, 0);
    // An interruption may have cut a link just now, or may be about to.
    world_.Heal();
    cluster_.After(2 * faults.delay_max + faults.persist_max, [this] { world_.Heal(); });
    cluster_.Await("a rollback was not repaired", [&] { return cluster_.Unsettled(); });
    cluster_.Pass(timeout());
    world_.faults = faults;
    interruptions_ = interruptions;
  }

  // A voter returns with what it knew before a replica was removed, and meets that replica first.
  void RestoreVoter() {
    const auto votes = [](const bus::Topology& t) {
      return !t.quorum.groups.empty() && std::ranges::count(t.quorum.groups[0].voters, 0) != 0;
    };
    const int replica = Pick([&](const bus::Topology& t) { return votes(t) && !t.me().primary; });
    if (replica < 0) return;
    // A node of the same group would still know of the removal, from its own record.
    const std::string group = world_.applied(replica)->me().shard_id();
    const int n = Pick([&](const bus::Topology& t) { return votes(t) && t.me().shard_id() != group; });
    if (n < 0) return;
    proto::NodeState backup;
    world_.RewriteDisk(n, [&](const proto::NodeState* state) { backup = *state; });
    world_.Crash(replica);
    cluster_.Pass(Below(4 * timeout()));
    for (int other = 0; other < world_.size(); ++other) {
      world_.Crash(other);
      cluster_.After(other == n || other == replica ? 0 : Below(6 * timeout()), [=, this] { Revive(other); });
    }
    world_.Log(absl::StrCat("the votes of node ", n, " are restored from a backup"));
    world_.RewriteDisk(n, [&](proto::NodeState* state) {
      *state->mutable_acceptors() = backup.acceptors();
      *state->mutable_nodes() = backup.nodes();
      state->set_restored(plant_ != QuorumPlant::kRestoredVotes);
    });
    cluster_.Pass(Below(4 * timeout()));
  }

  void Wipe(int n) {
    wiped_ = n;
    lost_ids_.push_back(world_.id(n));
    if (Below(3) == 0) cluster_.After(Below(2 * timeout()), [this] { ForgetLostNodes(); });
    wiped_group_ = world_.applied(n)->me().shard_id();
    world_.Crash(n);
  }

  void TakeOver() {
    const int n = PickReplica();
    const bus::Topology& t = *world_.applied(n);
    const int primary = world_.Find(t.nodes[t.me().primary_index].id());
    cluster_.oracle().Excuse(true);
    Below(2) == 0 ? world_.Crash(primary) : Split(1 << n);
    cluster_.Pass(Below(3 * timeout()));
    world_.Command(n, bus::FailoverCommand{bus::FailoverKind::kTakeover, /*accept_data_loss=*/true});
    // The former generation may go on deciding.
    for (int elections = Below(4); elections > 0; --elections) {
      FailOver(bus::FailoverKind::kForce);
      cluster_.Pass(Below(timeout()));
    }
    cluster_.Pass(Below(timeout()));
  }

  // ---- Healing

  // The ID of the wiped node while it has not become a replica again.
  std::string Spare() const { return wiped_ < 0 ? "" : world_.id(wiped_); }

  // What an operator does for a node that has lost its disk. Returns what is still missing.
  std::string Rejoin() {
    const bus::TopologyPtr& own = world_.applied(wiped_);
    // Its group may have given all slots away meanwhile, and its nodes have joined others.
    bool dissolved = true;
    for (int n = 0; n < world_.size(); ++n) {
      const bus::TopologyPtr& t = world_.applied(n);
      dissolved &= n == wiped_ || (t != nullptr && t->me().shard_id() != wiped_group_);
    }
    if (const int owner = dissolved ? PickOwner() : -1; owner >= 0)
      wiped_group_ = world_.applied(owner)->me().shard_id();
    const int primary = Pick([&](const bus::Topology& t) {
      return t.me().primary && t.me().shard_id() == wiped_group_ && (t.quorum.leading || !t.quorum.governed);
    });
    if (own == nullptr || primary < 0) return "its group has no primary";
    if (own->nodes.size() == 1) world_.Command(wiped_, bus::MeetCommand{world_.ip(primary), 7000, 17000});
    if (own->me().shard_id() != wiped_group_) world_.Command(wiped_, bus::ReplicateCommand{world_.id(primary), false});
    return own->me().shard_id() != wiped_group_ ? "it is not a replica" : "";
  }

  void ForgetLostNodes() {
    for (const std::string& id : lost_ids_) {
      const int n = Pick([&](const auto& t) { return std::ranges::count(t.nodes, id, &bus::TopologyNode::id); });
      if (n >= 0) world_.Command(n, bus::ForgetCommand{id});
    }
  }

  void Settle() {
    if (!world_.failure().empty()) return;
    healing_ = true;
    world_.faults = Faults();
    world_.Heal();
    cluster_.plane().EndStalls();
    if (wiped_ >= 0) world_.Restart(wiped_, /*new_ip=*/Below(2) == 0, /*lose_disk=*/true);
    for (int n = 0; n < world_.size(); ++n) Revive(n);
    if (wiped_ >= 0) cluster_.Await("a wiped node has not rejoined", [&] { return Rejoin(); });
    wiped_ = -1;
    QuorumClients& clients = cluster_.clients();
    // It must stay settled for a while: a pending proposal may still remove a member.
    int settled = 0;
    clients.Mark();
    cluster_.Await("not healed", [&]() -> std::string {
      ForgetLostNodes();
      std::string wrong = cluster_.Unsettled();
      // Without the mode, an elected replica may keep leftover keys (bus/TRANSFERS.md).
      if (wrong.empty() && !setup_.switches && !setup_.takes_over) wrong = cluster_.LeftoverKeys();
      settled = wrong.empty() ? settled + 1 : 0;
      if (!wrong.empty()) return wrong;
      for (int p = 0; p < kParts; ++p) clients.Send(p, /*write=*/true);
      return settled > 3 && clients.written().all() ? ""
                                                    : "only these parts take writes: " + clients.written().to_string();
    });
    cluster_.oracle().Excuse(false);
  }

  const uint64_t seed_;
  const QuorumPlant plant_;
  const QuorumSetup setup_;
  QuorumCluster cluster_;
  World& world_ = cluster_.world();
  bool on_ = setup_.options.quorum, healing_ = false;
  int interruptions_ = 0;  // left in this round
  int wiped_ = -1;
  std::string wiped_group_;
  std::vector<std::string> lost_ids_;
};

}  // namespace

Outcome RunQuorum(uint64_t seed, QuorumPlant plant) { return QuorumRun(seed, plant).Run(); }

std::string FindPlant(QuorumPlant plant, uint64_t first, uint64_t count) {
  for (uint64_t seed = first; seed < first + count; ++seed) {
    std::string failure = RunQuorum(seed, plant).failure;
    if (failure.find(kUnsafe) != std::string::npos && RunQuorum(seed).failure.empty()) return failure;
  }
  return "";
}

}  // namespace skein::sim
