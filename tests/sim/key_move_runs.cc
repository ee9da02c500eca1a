#include "tests/sim/key_move_runs.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/faulty_cluster.h"
#include "tests/sim/key_client.h"

namespace skein::sim {
namespace {

using bus::SetSlotKind;

constexpr int kGroups = 3;
constexpr int64_t kTimeoutMs = 500;

class KeyMoveRun {
 public:
  explicit KeyMoveRun(uint64_t seed)
      : seed_(seed),
        in_sync_(seed / 8 % 2 == 0),
        copies_(seed / 16 % 4 == 3 ? 3 : 2),
        cluster_(seed, Options(), kGroups * copies_, QuorumPlant::kNone) {
    for (const int part : {0, 1, 4, 7, 8, 11}) slots_.push_back({part, KeyClient(&world_, &plane_, &mover_, part)});
  }

  Outcome Run() {
    world_.trace_lines = 4000;
    if (in_sync_) plane_.UseLeases();
    cluster_.clients().SetIdle(true);
    world_.AddCluster(kGroups, kGroups * (copies_ - 1));
    cluster_.Await("not formed", [&] { return cluster_.Unsettled(); });
    for (int rounds = 3; rounds > 0 && world_.failure().empty(); --rounds) {
      TroubledRound();
      Settle();
    }
    if (in_sync_ && world_.failure().empty()) TakeOverFromRunningPrimary();
    Outcome out;
    if (!world_.failure().empty()) {
      out.failure = absl::StrCat("seed ", seed_, ", at ", world_.now(), " ms: ", world_.failure());
      out.trace = world_.Trace() + cluster_.Describe();
    }
    out.hash = world_.hash();
    out.steps = world_.steps();
    out.virtual_ms = world_.now();
    out.data.promotions = world_.data().promotions;
    out.migrations = handovers_;
    return out;
  }

 private:
  struct Slot {
    int part;
    KeyClient client;
    // The operator's last command.
    ReplyPtr reply = nullptr;
    int asked = -1;
    uint32_t asked_life = 0;
    int owner_group = -1;
    int64_t idle_until_ms = 0;
  };

  bus::EngineOptions Options() const {
    bus::EngineOptions options;
    options.node_timeout_ms = kTimeoutMs;
    options.quorum_timeout_ms = kTimeoutMs * 2 / 5;
    options.require_full_coverage = options.allow_replica_migration = false;
    options.quorum = true;
    options.unattended = in_sync_;
    return options;
  }
  int Below(int64_t n) { return static_cast<int>(world_.random().Below(static_cast<uint64_t>(n))); }
  int OneOf(const std::vector<int>& some) { return some.empty() ? -1 : some[Below(std::ssize(some))]; }
  // A random elected primary whose topology satisfies `wanted`, or -1.
  int PickPrimary(const std::function<bool(const bus::Topology&)>& wanted) {
    std::vector<int> nodes;
    for (int n = 0; n < world_.size(); ++n) {
      if (mover_.Leads(n) && wanted(*world_.applied(n))) nodes.push_back(n);
    }
    return OneOf(nodes);
  }
  int OtherNodeOfGroup(int n) { return (n + kGroups * (1 + Below(copies_ - 1))) % world_.size(); }

  void Pass(int64_t ms) {
    for (const int64_t end = world_.now() + ms; world_.now() < end && world_.failure().empty();) {
      cluster_.Pass(1);
      mover_.Tend();
      for (int n = 0; n < world_.size(); ++n) {
        if (mover_.Leads(n)) plane_.CheckLease(n);  // as if other clients were reading
      }
      for (Slot& slot : slots_) {
        slot.client.Step();
        if (Below(8) == 0 && !IsBusy(slot)) healing_ ? Close(&slot) : Operate(&slot);
      }
    }
  }
  void Await(const std::string& what, const std::function<std::string()>& wrong) {
    // See QuorumCluster::Await.
    for (int i = 0; i < 450 && world_.failure().empty() && !wrong().empty(); ++i) Pass(100);
    if (world_.failure().empty() && !wrong().empty()) world_.Broken(what + ": " + wrong());
  }

  // ---- Operators

  bool IsBusy(const Slot& slot) const {
    return slot.reply != nullptr && !slot.reply->done && world_.life(slot.asked) == slot.asked_life;
  }
  void SetSlot(Slot* slot, int n, SetSlotKind kind, int peer) {
    if (kind == SetSlotKind::kMigrating) slot->client.OnMigrating();
    slot->asked = n;
    slot->asked_life = world_.life(n);
    slot->reply = world_.Command(n, bus::SetSlotCommand{FirstSlot(slot->part), kind, peer < 0 ? "" : world_.id(peer),
                                                        plane_.Read(n, slot->part) != 0 ? 1u : 0u, kTimeoutMs});
  }

  // Sends any command of a migration, in any order.
  void Operate(Slot* slot) {
    if (world_.now() < slot->idle_until_ms) return;
    const int part = slot->part;
    const int source = PickPrimary([&](const bus::Topology& t) { return t.Owns(FirstSlot(part)); });
    if (source < 0) return;
    const int before = std::exchange(slot->owner_group, source % kGroups);
    handovers_ += before >= 0 && before != slot->owner_group;
    const bus::SlotMove* const move = FindMove(world_.applied(source)->migrating, part);
    int target = move != nullptr ? world_.Find(move->peer_id)
                                 : PickPrimary([&](const auto& t) { return FindMove(t.importing, part) != nullptr; });
    if (target < 0) target = PickPrimary([&](const bus::Topology& t) { return !t.Owns(FirstSlot(part)); });
    if (target < 0 || !world_.Runs(target)) return;
    const int action = Below(24);
    if (action == 0) {
      SetSlot(slot, Below(2) == 0 ? source : target, SetSlotKind::kStable, -1);
    } else if (action < 3) {
      mover_.HandOver(source, part);
    } else if (action < 12) {
      if (mover_.Migrate(source, part) && interruptions_ > 0 && Below(2) == 0) Interrupt(slot, source, target);
    } else if (action < 14 && move == nullptr) {
      SetSlot(slot, source, SetSlotKind::kMigrating, target);
    } else if (action > 18) {
      SetSlot(slot, target, SetSlotKind::kImporting, source);
    }
  }

  void Close(Slot* slot) {
    int n = PickPrimary([&](const bus::Topology& t) { return FindMove(t.migrating, slot->part) != nullptr; });
    if (n < 0) n = PickPrimary([&](const bus::Topology& t) { return FindMove(t.importing, slot->part) != nullptr; });
    if (n >= 0) SetSlot(slot, n, SetSlotKind::kStable, -1);
  }

  // A plain TAKEOVER must not give up what the primary has acknowledged without this replica.
  void TakeOverFromRunningPrimary() {
    const int primary = PickPrimary([](const bus::Topology& t) { return t.Owns(0); });
    if (primary < 0) return;
    const int replica = OtherNodeOfGroup(primary);
    for (int shard = 0; shard < kStorageShards; ++shard) plane_.Stall(replica, primary, shard, 8 * kTimeoutMs);
    Pass(6 * kTimeoutMs);
    const ReplyPtr reply = world_.Command(replica, bus::FailoverCommand{bus::FailoverKind::kTakeover});
    Await("no reply", [&] { return reply->done ? "" : "TAKEOVER"; });
    Settle();
  }

  // ---- Faults

  void TroubledRound() {
    healing_ = false;
    Pass(kTimeoutMs);
    if (in_sync_) LoseCopy();
    interruptions_ = 3;
    Faults& f = world_.faults;
    f.delay_max = OneOf({3, 3, 20});
    f.persist_max = OneOf({5, 5, 40});
    f.apply_max = f.promote_max = OneOf({3, 3, 30});
    f.loss = OneOf({0, 0, 10});
    f.delay_tail = OneOf({0, 30, 30});
    for (int strikes = 2 + Below(3); strikes > 0; --strikes) {
      Pass(Below(3 * kTimeoutMs));
      Strike();
    }
    Pass(Below(3 * kTimeoutMs));
  }

  // A host loses power while every copy is in sync. Another copy may be silent for a while.
  void LoseCopy() {
    const int n = Below(world_.size());
    if (Below(2) == 0) Crash(OtherNodeOfGroup(n), Below(8 * kTimeoutMs));
    Crash(n, Below(kTimeoutMs));
    plane_.LoseUnsynced(n);
  }

  // One side fails during a MIGRATE. The operator does not repeat it at once, which would hide a duplicate.
  void Interrupt(Slot* slot, int source, int target) {
    --interruptions_;
    slot->idle_until_ms = world_.now() + 8 * kTimeoutMs;
    const int n = Below(4) == 0 ? target : source;
    cluster_.After(Below(12), [=, this] { Crash(n, Below(kTimeoutMs)); });
  }

  void Strike() {
    const int primary = PickPrimary([](const bus::Topology&) { return true; });
    if (primary < 0) return;
    const int replica = OtherNodeOfGroup(primary), n = Below(4) == 0 ? replica : primary;
    switch (Below(7)) {
      case 0:
        return Crash(n, Below(3 * kTimeoutMs));
      case 1:
        world_.Freeze(n);
        return cluster_.After(Below(3 * kTimeoutMs), [=, this] { Revive(n); });
      case 2:
        outages::CutAll(world_, n, /*out=*/true, /*in=*/true);
        break;
      case 3:
      case 4:
        // The primary loses its replica in the middle of a lease, and perhaps has answers only over the bus before.
        if (Below(2) == 0) {
          for (int shard = 0; shard < kStorageShards; ++shard) plane_.Stall(replica, primary, shard, kTimeoutMs);
          Pass(Below(kTimeoutMs / 3));
        }
        outages::CutAll(world_, primary, /*out=*/true, /*in=*/true);
        if (world_.Runs(replica)) world_.Command(replica, bus::FailoverCommand{bus::FailoverKind::kForce});
        break;
      case 5:
        for (int node = primary % kGroups; node < world_.size(); node += kGroups) Crash(node, Below(kTimeoutMs));
        return;
      default:
        if (world_.Runs(replica)) world_.Command(replica, bus::FailoverCommand{bus::FailoverKind::kAgreed});
        return;
    }
    cluster_.After(Below(3 * kTimeoutMs), [this] { world_.Heal(); });
  }

  void Crash(int n, int64_t ms) {
    world_.Crash(n);
    cluster_.After(ms, [=, this] { Revive(n); });
  }
  void Revive(int n) {
    if (!world_.up(n)) world_.Restart(n);
    world_.Thaw(n);
  }

  void Settle() {
    healing_ = true;
    interruptions_ = 0;
    world_.faults = Faults();
    world_.Heal();
    plane_.EndStalls();
    for (int n = 0; n < world_.size(); ++n) Revive(n);
    // It must stay settled for a while: a pending proposal may still open a slot or remove a member.
    int settled = 0;
    Await("not healed", [&]() -> std::string {
      const auto is_open = [](const bus::Topology& t) { return !t.migrating.empty() || !t.importing.empty(); };
      std::string wrong = PickPrimary(is_open) >= 0 ? "a slot is still open" : cluster_.Unsettled();
      if (wrong.empty()) wrong = cluster_.LeftoverKeys();
      settled = wrong.empty() ? settled + 1 : 0;
      return wrong.empty() && settled < 4 ? "it does not stay settled" : wrong;
    });
    for (const Slot& slot : slots_) {
      const uint64_t reads = slot.client.reads();
      Await("not healed", [&] { return slot.client.reads() > reads ? "" : "a key cannot be read"; });
    }
  }

  const uint64_t seed_;
  const bool in_sync_;
  const int copies_;
  QuorumCluster cluster_;
  World& world_ = cluster_.world();
  QuorumPlane& plane_ = cluster_.plane();
  KeyMover mover_{&world_, &plane_};
  std::vector<Slot> slots_;
  bool healing_ = false;
  int interruptions_ = 0;  // left in this round
  uint64_t handovers_ = 0;
};

}  // namespace

Outcome RunKeyMoves(uint64_t seed) { return KeyMoveRun(seed).Run(); }

}  // namespace skein::sim
