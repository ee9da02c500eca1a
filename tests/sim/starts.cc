#include "tests/sim/starts.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

namespace skein::sim {
namespace {

class Start {
 public:
  explicit Start(uint64_t seed) : random_(bus::Mix(seed + 1)), world_(seed, Options()) {
    out_.failure = "seed " + std::to_string(seed) + ", ";
    nodes_ = 2 + static_cast<int>(random_.Below(random_.Below(8) == 0 ? 40 : 9));
    clusters_ = std::min(nodes_, Pick({0, 1, 1, 1, 1, 1, 2, 2}));
  }

  Outcome Run() {
    Trouble();
    const int64_t spread = Pick({0, 0, 20, 300, 3000});
    std::vector<int64_t> at;
    at.reserve(static_cast<size_t>(nodes_));
    for (int i = 0; i < nodes_; ++i) at.push_back(Below(spread));
    std::sort(at.begin(), at.end());
    // Those with slots start among the others.
    std::set<int> whole;
    while (static_cast<int>(whole.size()) < clusters_) whole.insert(static_cast<int>(Below(nodes_ - 1)));
    const int64_t begin = world_.now();
    for (int i = 0; i < nodes_; ++i) {
      world_.Run(std::max<int64_t>(0, begin + at[static_cast<size_t>(i)] - world_.now()));
      world_.AddNode(whole.contains(i));
    }
    for (int64_t crashes = random_.Below(4) == 0 ? 1 + Below(3) : 0; crashes > 0; --crashes) {
      world_.Run(Below(1000));
      world_.Restart(static_cast<int>(Below(nodes_ - 1)), random_.Below(2) == 0);
    }
    world_.Run(Below(3000));
    world_.faults = Faults();
    const int64_t calm = world_.now();
    world_.RunUntil(60000, [&] { return NotClusters(world_, clusters_).empty(); });
    out_.healed_ms = world_.now() - calm;
    // And so it stays.
    if (NotClusters(world_, clusters_).empty()) world_.Run(3000 + 2 * world_.node_timeout_ms());
    std::string wrong = world_.failure().empty() ? NotClusters(world_, clusters_) : world_.failure();
    if (wrong.empty() && clusters_ < 2) wrong = alarm_;
    if (wrong.empty()) wrong = Identities();
    if (wrong.empty()) {
      out_.failure.clear();
    } else {
      out_.failure += std::to_string(nodes_) + " nodes, " + std::to_string(clusters_) + " with slots, at " +
                      std::to_string(world_.now()) + " ms: " + wrong;
      out_.trace = world_.Trace();
    }
    out_.hash = world_.hash();
    out_.steps = world_.steps();
    out_.virtual_ms = world_.now();
    return out_;
  }

 private:
  bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = Pick({500, 1000, 2000, 15000});
    options.small_cluster = random_.Below(4) == 0 ? 1 : 64;
    options.seeds = {{"skein", 17000}};
    return options;
  }

  int64_t Below(int64_t n) { return static_cast<int64_t>(random_.Below(static_cast<uint64_t>(n) + 1)); }
  int Pick(std::vector<int> from) { return from[random_.Below(from.size())]; }

  void Trouble() {
    world_.on_note = [this](int n, const bus::NoteEffect& note) {
      if (note.text.find("another cluster") == std::string::npos) return;
      alarm_ = "node " + std::to_string(n) + " says: " + note.text;
    };
    Faults& f = world_.faults;
    f.delay_max = Pick({1, 3, 20, 200});
    f.delay_tail = Pick({0, 0, 50});
    f.loss = Pick({0, 0, 0, 30, 200});
    f.duplicate = Pick({0, 0, 30});
    f.persist_max = Pick({5, 5, 100});
    f.persist_fail = Pick({0, 0, 0, 100});
    f.resolve_max = Pick({1, 50, 1000});
    f.resolve_fail = Pick({0, 0, 300});
    f.resolve_stale = Pick({0, 0, 300});
  }

  // Each cluster with slots has an id, on every disk.
  std::string Identities() const {
    std::set<std::string> ids;
    for (int n = 0; n < nodes_; ++n) ids.insert(world_.cluster(n));
    if (ids.size() == static_cast<size_t>(std::max(clusters_, 1)) && ids.contains("") == (clusters_ == 0)) return "";
    return std::to_string(ids.size()) + " ids of clusters";
  }

  bus::Random random_;
  World world_;
  Outcome out_;
  int nodes_ = 0, clusters_ = 0;
  std::string alarm_;
};

}  // namespace

std::string NotClusters(const World& world, int clusters) {
  std::vector<std::set<std::string>> views;
  for (int n = 0; n < world.size(); ++n) {
    const std::string who = "node " + std::to_string(n);
    bus::TopologyPtr t = world.topology(n);
    if (t == nullptr) return who + " has no topology";
    if (clusters > 0 && !t->ok) return who + " is not ok: " + t->why_not_ok;
    std::set<std::string> view;
    int owners = 0;
    for (const bus::TopologyNode& peer : t->nodes) {
      if (peer.handshake || peer.pfail || peer.fail || !peer.link_up) return who + " is not content with " + peer.id();
      view.insert(peer.id());
      owners += peer.slot_count > 0;
    }
    if (owners != std::min(clusters, 1)) return who + " sees " + std::to_string(owners) + " owners";
    views.push_back(std::move(view));
  }
  for (int n = 0; n < world.size(); ++n) {
    for (const std::string& id : views[n]) {
      const int peer = world.Find(id);
      if (peer < 0 || views[peer] != views[n]) {
        return "node " + std::to_string(n) + " and node " + std::to_string(peer) + " know different members";
      }
    }
  }
  const size_t groups = std::set<std::set<std::string>>(views.begin(), views.end()).size();
  if (groups != static_cast<size_t>(std::max(clusters, 1))) return std::to_string(groups) + " clusters";
  return "";
}

Outcome RunStart(uint64_t seed) { return Start(seed).Run(); }

}  // namespace skein::sim
