#include "tests/sim/migrations.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

namespace skein::sim {
namespace {

class MigratingLife {
 public:
  MigratingLife(uint64_t seed, JobPlant plant) : seed_(seed), plant_(plant), world_(seed, Options(seed)) {}

  Outcome Run() {
    world_.trace_lines = 4000;
    if (seed_ % 8 == 0) {
      GrowAndShrink();
    } else if (seed_ % 8 == 1) {
      OneDeath();
    } else if (seed_ % 8 == 2) {
      Split();
    } else if (seed_ % 8 == 6) {
      CreepingSplit();
    } else if (seed_ % 8 == 7) {
      UnheardClaims();
    } else {
      Trouble();
    }
    Outcome out;
    out.healed_ms = Heal();
    if (!world_.failure().empty()) {
      out.failure = "seed " + std::to_string(seed_) + ", " + std::to_string(world_.size()) + " nodes in " +
                    std::to_string(groups_) + " groups, at " + std::to_string(world_.now()) +
                    " ms: " + world_.failure();
      out.trace = world_.Trace() + Views();
    }
    out.hash = world_.hash();
    out.steps = world_.steps();
    out.virtual_ms = world_.now();
    out.data = world_.data();
    out.migrations = jobs_->done();
    return out;
  }

 private:
  static constexpr int64_t kTimeoutMs = 500;

  static bus::EngineOptions Options(uint64_t seed) {
    bus::EngineOptions options;
    options.node_timeout_ms = seed % 8 == 0 ? 4 * kTimeoutMs : kTimeoutMs;
    options.require_full_coverage = seed % 8 == 0 || (seed % 8 != 2 && seed % 8 < 6 && seed % 3 == 0);
    options.small_cluster = seed % 5 == 0 ? 1 : 64;
    options.allow_replica_migration = false;  // see Keys
    return options;
  }

  int Below(int64_t n) { return static_cast<int>(world_.random().Below(static_cast<uint64_t>(n))); }
  int OneOf(const std::vector<int>& some) { return some[Below(std::ssize(some))]; }
  int MemberWith(int n) { return n % groups_ + groups_ * Below(world_.size() / groups_); }
  bool IsPrimary(int n) const { return world_.applied(n) != nullptr && world_.applied(n)->me().primary; }
  void After(int64_t ms, std::function<void()> act) { agenda_.emplace(world_.now() + ms, std::move(act)); }

  void Begin(int owners, int without_slots, int replicas) {
    groups_ = owners + without_slots;
    world_.AddCluster(groups_, groups_ * replicas, without_slots);
    world_.Run(3 * world_.node_timeout_ms());
    jobs_ = std::make_unique<MigrationJobs>(&world_, groups_, plant_);
    Await("not formed", [&] { return world_.Disagreement(); });
  }

  void Pass(int64_t ms) {
    for (; ms > 0 && world_.failure().empty(); --ms) {
      jobs_->Run(1);
      while (!agenda_.empty() && agenda_.begin()->first <= world_.now()) agenda_.extract(agenda_.begin()).mapped()();
    }
  }

  void Await(const std::string& what, const std::function<std::string()>& wrong) {
    for (int i = 0; i < 200 && world_.failure().empty(); ++i) {
      if (wrong().empty()) return;
      Pass(100);
    }
    world_.Broken(what + ": " + wrong());
  }

  // ---- Without faults

  void GrowAndShrink() {
    // Less than the 50 ms of the shortest timer, with messages, disks and data planes that take a millisecond.
    constexpr int64_t kLongestPauseMs = 45;
    const bool timed = Below(2) == 0;
    Begin(1, 5, Below(3));
    if (timed) world_.faults.delay_max = world_.faults.persist_max = world_.faults.apply_max = 1;
    world_.always_ok = true;
    const bool leaps = Below(2) == 0;
    for (const int owners : {2, 3, 6, 3, 2, 1}) {
      const int first = leaps ? Below(6) : 0;
      Spread(leaps ? 1 + Below(6) : owners, first);
    }
    if (timed && jobs_->longest_pause_ms() > kLongestPauseMs) {
      world_.Broken("a slot was not served for " + std::to_string(jobs_->longest_pause_ms()) + " ms");
    }
  }

  // Over `owners` groups from `first` on, with all migrations at once. Returns their number.
  int StartSpread(int owners, int first, const std::function<void(MigrationJobs::Step)>& on_step) {
    int started = 0;
    for (int target = 0; target < groups_; ++target) {
      Parts share;
      for (int p = 0; p < kParts; ++p) share[p] = (first + p * owners / kParts) % groups_ == target;
      for (int source = 0; source < groups_; ++source) {
        if (source == target || (share & jobs_->Owned(source)).none()) continue;
        jobs_->Start(source, target, share & jobs_->Owned(source), on_step);
        ++started;
      }
    }
    return started;
  }

  void Spread(int owners, int first) {
    if (!world_.failure().empty()) return;
    const uint64_t wanted = jobs_->done() + StartSpread(owners, first, nullptr);
    Await("without faults", [&] { return jobs_->done() == wanted ? "" : "a migration has failed"; });
    Pass(OneOf({20, 200, 2500}));
  }

  // ---- With faults

  // Calls `fault` with one of the two sides, soon after some step. Most happens in the bus after kGive.
  std::function<void(MigrationJobs::Step)> Aim(int source, int target, std::function<void(int)> fault) {
    const int aim = Below(2) == 0 ? MigrationJobs::kGive : 1 + Below(MigrationJobs::kDone);
    const int delay = Below(OneOf({1, 4}) * (world_.faults.delay_max + world_.faults.persist_max));
    return [this, aim, delay, victim = OneOf({source, target}), fault = std::move(fault)](MigrationJobs::Step step) {
      if (step == aim) After(delay, [=] { fault(victim); });
    };
  }

  void OneDeath() {
    const int owners = 1 + Below(4);
    Begin(owners, 1, owners <= 2 ? 2 : 1 + Below(2));
    const int target = OneOf({1, owners});
    const Parts parts = Below(2) == 0 ? jobs_->Owned(0) : Parts(1);
    jobs_->Start(0, target, parts, Aim(0, target, [this](int n) { Kill(n); }));
    Pass(6 * kTimeoutMs);
    Await("after one death", [&] {
      Parts served;
      for (int n = 0; n < world_.size(); ++n) served |= jobs_->Served(n);
      return served.all() ? "" : "only these parts are served: " + served.to_string();
    });
  }

  // What the nodes of `side`, a bit each, send to the others is lost.
  void Mute(int side) {
    for (int a = 0; a < world_.size(); ++a) {
      for (int b = 0; b < world_.size(); ++b) {
        if ((side >> a & 1) > (side >> b & 1)) world_.Cut(a, b);
      }
    }
  }

  // Mutes the side when the last of `jobs` is about to give, and the others soon after.
  std::function<void(MigrationJobs::Step)> SplitAfter(
      int jobs, int side, std::function<void()> also = [] {}) {
    return [this, side, also = std::move(also), left = std::make_shared<int>(jobs)](MigrationJobs::Step step) {
      if (step != MigrationJobs::kGive || --*left != 0) return;
      Mute(side);
      After(Below(200), [this, side, also] {
        Mute(~side);
        also();
      });
    };
  }

  void Split() {
    const int owners = OneOf({1, 2, 3, 3, 3, 4, 6});
    Begin(owners, 6 - owners, 1);
    world_.faults.persist_max = OneOf({5, 30});
    const auto split = [this] {
      const int sides = Below(1 << world_.size());
      Mute(sides);
      Mute(~sides);
    };
    const int after = OneOf({2, 3, 3, 5, 6, 6});
    StartSpread(after, Below(6), [=, this, first = std::make_shared<bool>(true)](MigrationJobs::Step step) {
      if (step != MigrationJobs::kAwaitOwner || !std::exchange(*first, false)) return;
      After(5 + Below(4 * world_.faults.persist_max), split);
    });
    Pass(8 * kTimeoutMs);
  }

  // Several owners give all that they have. The takers' side of a split hears of the claims, the givers' side does not.
  void UnheardClaims() {
    Begin(OneOf({6, 6, 6, 6, 6, kParts}), 0, 1);
    const int near = (groups_ - 1) / 2, givers = 2 + Below(groups_ - near - 2);
    const auto on_step = SplitAfter(givers, Below(1 << groups_) << groups_ | ((1 << near) - 1));
    world_.faults.persist_max = OneOf({5, 30, 60});
    const int takers = 1 + Below(near);
    for (int n = groups_ - givers; n < groups_; ++n) jobs_->Start(n, Below(takers), jobs_->Owned(n), on_step);
    Pass(8 * kTimeoutMs);
  }

  // The same with any owners that come or go, mostly with the takers on one side. One of them may die or start again.
  void CreepingSplit() {
    const int owners = OneOf({2, 3, 3, 4, 4, 6, 6}), jobs = 2 + Below(owners - 1);
    Begin(owners, 1 + Below(3), 1);
    world_.faults.persist_max = OneOf({5, 30, 60});
    int side = Below(1 << world_.size());
    std::vector<int> takers;
    for (int giver = 0; giver < jobs; ++giver) {
      takers.push_back(jobs + Below(groups_ - jobs));
      if (Below(5) != 0) side = (side | 1 << takers.back()) & ~(1 << giver);
    }
    const auto on_step = SplitAfter(jobs - Below(2), side, [this, victim = OneOf(takers)] {
      if (Below(2) == 0) return;
      Kill(victim);
      if (Below(2) == 0) After(Below(kTimeoutMs), [this] { Revive(std::exchange(dead_, -1)); });
    });
    for (int giver = 0; giver < jobs; ++giver) {
      const Parts all = jobs_->Owned(giver);
      jobs_->Start(giver, takers[giver], Below(4) != 0 ? all : all & all >> 1, on_step);
    }
    Pass(8 * kTimeoutMs);
  }

  void Trouble() {
    const int owners = OneOf({1, 2, 3, 3, 4, 4});
    Begin(owners, owners == 1 ? 1 + Below(2) : Below(3), OneOf({0, 1, 1, 1, 2, 2}));
    Faults& f = world_.faults;
    f.delay_max = OneOf({3, 3, 20, 60});
    f.persist_max = OneOf({5, 5, 40, 150});
    f.apply_max = f.promote_max = OneOf({3, 3, 30, 200});
    f.loss = OneOf({0, 0, 0, 10, 50});
    for (int* level : {&f.reorder, &f.duplicate, &f.persist_fail, &f.delay_tail}) *level = Below(8) == 0 ? 30 : 0;
    for (int rounds = 3 + Below(5); rounds > 0; --rounds) {
      for (int jobs = 1 + Below(4); jobs > 0; --jobs) {
        Migrate(Below(world_.size()), ~Parts());
        Pass(Below(OneOf({5, 3 * kTimeoutMs})));
      }
      Pass(Below(5 * kTimeoutMs));
      if (Below(4) != 0) Mend();
      Pass(Below(4 * kTimeoutMs));
    }
  }

  // Some of `among`, from the first node from `source` on that believes that it owns any.
  void Migrate(int source, Parts among) {
    for (int i = 0; i < world_.size() && (jobs_->Owned(source) & among).none(); ++i)
      source = (source + 1) % world_.size();
    Parts parts = jobs_->Owned(source) & among;
    if (const Parts some = parts & Parts(Below(1 << kParts)); some.any() && Below(4) != 0) parts = some;
    std::vector<int> targets;
    for (int n = 0; n < world_.size(); ++n) {
      if (IsPrimary(n) && n % groups_ != source % groups_) targets.push_back(n);
    }
    if (parts.none() || targets.empty() || !IsPrimary(source)) return;
    const int target = OneOf(targets);
    std::vector<std::function<void(MigrationJobs::Step)>> faults(OneOf({0, 1, 1, 2}));
    for (auto& fault : faults) fault = Aim(source, target, [this](int n) { Strike(n); });
    jobs_->Start(source, target, parts, [=, this](MigrationJobs::Step step) {
      for (const auto& fault : faults) fault(step);
      if (step == MigrationJobs::kDone && Below(2) == 0) After(0, [=, this] { Migrate(target, parts); });
    });
  }

  void Strike(int n) {
    if (healing_ || n == dead_) return;
    const int lasts = Below(OneOf({1, 4, 8}) * kTimeoutMs);
    // The next one meets the election that this one causes.
    if (Below(4) == 0) {
      After(kTimeoutMs + Below(kTimeoutMs), [=, this] { Strike(OneOf({MemberWith(n), Below(world_.size())})); });
    }
    switch (Below(10)) {
      case 0:
        return Kill(n);
      case 1:
      case 2:
        world_.Crash(n);
        break;
      case 3:
        world_.Freeze(n);
        break;
      case 4:
        Below(2) == 0 ? world_.SetHealthy(n, false) : world_.SetDiskFull(n, true);
        break;
      case 5:
        return CutOff(n, n);
      case 6:
        return CutOff(n, Below(world_.size()));
      case 7:
        for (int other = 0; other < world_.size(); ++other) {
          if (Below(3) == 0) world_.Cut(n, other);
          if (Below(3) == 0) world_.Cut(other, n);
        }
        return;
      default:
        world_.Command((n + groups_) % world_.size(), bus::FailoverCommand{bus::FailoverKind::kAgreed});
        return;
    }
    After(lasts, [=, this] { Revive(n); });
  }

  void CutOff(int a, int b) {
    for (int other = 0; other < world_.size(); ++other) {
      if (other == a || other == b) continue;
      for (const int n : {a, b}) {
        world_.Cut(n, other);
        world_.Cut(other, n);
      }
    }
  }

  // The first of a life stays away.
  void Kill(int n) {
    if (dead_ < 0) dead_ = n;
    world_.Crash(n);
  }

  void Revive(int n) {
    if (n == dead_) return;
    world_.SetDiskFull(n, false);
    if (!world_.up(n)) world_.Restart(n);
    world_.Thaw(n);
    world_.SetHealthy(n, true);
  }

  void Mend() {
    world_.Heal();
    for (int n = 0; n < world_.size(); ++n) Revive(n);
  }

  // ---- The end

  int64_t Heal() {
    const int64_t start = world_.now();
    healing_ = true;
    world_.faults = Faults();
    Mend();
    if (dead_ >= 0) {
      Pass(8 * kTimeoutMs);
      if (DeadIsNeeded() || Below(2) == 0) Revive(std::exchange(dead_, -1));
    }
    for (int n = 0; n < world_.size() && dead_ >= 0; ++n) world_.Command(n, bus::ForgetCommand{world_.id(dead_)});
    Await("not healed", [&] { return Unhealed(); });
    return world_.now() - start;
  }

  // Nobody has replaced it: it had no replica with data, no slots, or too few voters.
  bool DeadIsNeeded() const {
    for (int n = 0; n < world_.size(); ++n) {
      if (world_.applied(n) == nullptr) continue;
      if (world_.Follows(n, dead_)) return true;
      for (const bus::TopologyNode& member : world_.applied(n)->nodes) {
        if (member.id() == world_.id(dead_) && member.slot_count != 0) return true;
      }
    }
    return world_.size() == groups_;
  }

  std::string Unhealed() const {
    if (std::string wrong = jobs_->Unfinished(); !wrong.empty()) return wrong;
    for (int group = 0; group < groups_; ++group) {
      int primaries = 0;
      for (int n = group; n < world_.size(); n += groups_) primaries += IsPrimary(n);
      if (primaries != 1) return "group " + std::to_string(group) + " has " + std::to_string(primaries) + " primaries";
    }
    return world_.Disagreement();
  }

  std::string Views() const {
    std::string all;
    for (int n = 0; n < world_.size(); ++n) {
      all += "node " + std::to_string(n) + " " + world_.id(n) + ": " + world_.RecordOnDisk(n);
      all += "; " + (world_.applied(n) == nullptr ? "down" : world_.applied(n)->why_not_ok) + "\n";
    }
    return all;
  }

  uint64_t seed_;
  JobPlant plant_;
  World world_;
  std::unique_ptr<MigrationJobs> jobs_;
  std::multimap<int64_t, std::function<void()>> agenda_;
  int groups_ = 1, dead_ = -1;
  bool healing_ = false;
};

}  // namespace

Outcome RunMigrations(uint64_t seed, JobPlant plant) { return MigratingLife(seed, plant).Run(); }

}  // namespace skein::sim
