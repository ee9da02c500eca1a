#include "tests/sim/availability.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/quorum_cluster.h"

namespace skein::sim {
namespace {

// Shard i consists of the nodes i and shards + i.
class OutageRun {
 public:
  OutageRun(Outage outage, int nodes, bool quorum, uint64_t seed)
      : outage_(outage),
        shards_(nodes / 2),
        quorum_(quorum),
        silent_(seed % 2 != 0),
        random_(~seed),
        cluster_(seed, Options(), nodes, QuorumPlant::kNone) {}

  // The node timeouts until it has recovered, or nothing if it stays down.
  std::optional<double> Run() {
    Form();
    world_.on_note = [this](int, const bus::NoteEffect& note) {
      epoch_changes_ += note.kind == bus::EventKind::kEpoch;
    };
    Inject();
    const int64_t began = world_.now();
    int64_t recovered = began;
    // The damage of a cut appears only after a node timeout, so a recovery counts once it has lasted.
    while (world_.now() < std::max(recovered + kTimeoutMs, began + 2 * kTimeoutMs)) {
      if (!Serves()) recovered = world_.now();
      if (!failure().empty() || recovered - began > kGiveUpMs) return std::nullopt;
    }
    return static_cast<double>(recovered - began) / kTimeoutMs;
  }
  const std::string& failure() const { return world_.failure(); }
  // The successor of a silent primary is elected before it suspects the others, so its epoch may collide once.
  int needless_epoch_changes() const { return std::max(0, epoch_changes_ - silent_primaries_); }

 private:
  static constexpr int64_t kTimeoutMs = 5000, kGiveUpMs = 10 * kTimeoutMs, kProbeMs = 100, kFormingPersistMs = 150;
  static constexpr int kZones = 3;

  static bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = kTimeoutMs;
    return options;
  }
  int Below(int64_t n) { return static_cast<int>(random_.Below(static_cast<uint64_t>(n))); }
  int ZoneOf(int n) const { return (n % shards_ + n / shards_) % kZones; }

  void Form() {
    world_.quiet = true;
    if (outage_ == Outage::kZone) {
      world_.configure = [this](int n, bus::EngineOptions* own) {
        own->availability_zone = absl::StrCat("z", ZoneOf(n));
      };
    }
    // On a slow disk, a node saves many changes in one write, which is faster to simulate.
    const auto usual = world_.faults;
    world_.faults.persist_min = world_.faults.persist_max = kFormingPersistMs;
    world_.AddCluster(shards_, shards_);
    cluster_.Await("not formed", [&] { return cluster_.Unsettled(); });
    // Only now, because the voters would otherwise change with each new link, which takes long to simulate.
    for (int n = 0; quorum_ && n < world_.size(); ++n) cluster_.Configure(n, true);
    cluster_.Await("not switched", [&] { return cluster_.Unsettled(); });
    world_.faults = usual;
    cluster_.Pass(kTimeoutMs / 2 + Below(kTimeoutMs / 2));
  }

  void Lose(int n) {
    silent_ ? world_.Freeze(n) : world_.Crash(n);
    silent_primaries_ += silent_ && n < shards_;
  }

  // `count` of the first `among` nodes, from different shards.
  void LoseRandomNodes(int count, int among) {
    while (count > 0) {
      const int n = Below(among);
      if (!world_.Runs(n % shards_) || !world_.Runs(shards_ + n % shards_)) continue;
      Lose(n);
      --count;
    }
  }

  void Inject() {
    switch (outage_) {
      case Outage::kSixth:
        return LoseRandomNodes(world_.size() / 6, world_.size());
      case Outage::kPrimaries:
        return LoseRandomNodes(shards_ / 3, shards_);
      case Outage::kZone:
        for (int n = 0, zone = Below(kZones); n < world_.size(); ++n) {
          if (ZoneOf(n) == zone) Lose(n);
        }
        return;
      case Outage::kCut:
        cut_off_ = Below(shards_);
        for (int n = 0; n < shards_; ++n) {
          if (n == cut_off_) continue;
          world_.Cut(n, cut_off_);
          world_.Cut(cut_off_, n);
        }
    }
  }

  // Lets kProbeMs pass.
  bool Serves() {
    QuorumPlane& plane = cluster_.plane();
    std::vector<std::pair<uint64_t, Lsns>> awaited(world_.size());
    for (int n = 0; n < world_.size(); ++n) {
      if (world_.Accepts(n)) awaited[n] = {plane.RequestProbe(n), plane.Ends(n)};
    }
    cluster_.Pass(kProbeMs);
    const auto commits = [&](int n) {
      const auto& [probe, ends] = awaited[n];
      return probe != 0 && world_.Accepts(n) && plane.Probed(n, probe) && plane.AllCommitted(n, ends);
    };
    for (int n = 0; n < world_.size(); ++n) {
      if (world_.Runs(n) && n != cut_off_ && (world_.applied(n) == nullptr || !world_.applied(n)->ok)) return false;
      if (n < shards_ && !commits(n) && !commits(shards_ + n)) return false;
    }
    return true;
  }

  const Outage outage_;
  const int shards_;
  const bool quorum_, silent_;
  bus::Random random_;  // not the world's, whose sequence depends on the mode
  QuorumCluster cluster_;
  World& world_ = cluster_.world();
  int cut_off_ = -1;
  int silent_primaries_ = 0;
  int epoch_changes_ = 0;
};

}  // namespace

const char* Name(Outage outage) {
  static constexpr const char* kNames[] = {"sixth", "primaries", "zone", "cut"};
  return kNames[static_cast<size_t>(outage)];
}

Recoveries MeasureRecoveries(Outage outage, int nodes, bool quorum, uint64_t first_seed, uint64_t seeds) {
  Recoveries out;
  for (uint64_t seed = first_seed; seed < first_seed + seeds && out.failure.empty(); ++seed) {
    OutageRun run(outage, nodes, quorum, seed);
    const std::optional<double> timeouts = run.Run();
    timeouts.has_value() ? out.timeouts.push_back(*timeouts) : out.down.push_back(seed);
    out.needless_epoch_changes += run.needless_epoch_changes();
    if (!run.failure().empty()) out.failure = absl::StrCat("seed ", seed, ": ", run.failure());
  }
  std::ranges::sort(out.timeouts);
  return out;
}

}  // namespace skein::sim
