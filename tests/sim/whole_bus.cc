#include "tests/sim/whole_bus.h"

#include <algorithm>
#include <numeric>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"
#include "proto/node_state.pb.h"

namespace skein::sim {
namespace {

constexpr int64_t kWholeBusStepMs = 4, kWholeBusPatienceMs = 300'000;

bus::EngineOptions WholeBusEngineOptions() {
  bus::EngineOptions engine;
  engine.quorum_timeout_ms = bus::kDefaultQuorumTimeoutMs;
  engine.times_dials = true;
  return engine;
}

}  // namespace

WholeBus::WholeBus(const WholeBusOptions& options)
    : cluster_(options.seed, WholeBusEngineOptions(), options.nodes, QuorumPlant::kNone),
      handshakes_(&world(), options.nodes, options.handshake_us) {
  for (int n = 0; n < options.nodes; ++n) members_.emplace_back(&world(), n);
  world().quiet = true;
  world().faults.delay_max = 1;
  world().configure = [this, set_mode = world().configure](int n, bus::EngineOptions* own) {
    set_mode(n, own);
    own->availability_zone = absl::StrCat("z", ZoneOf(n));
  };
  world().on_effect = [this](int n, const bus::Effect& effect) { OnEffect(n, effect); };
  cluster_.clients().SetIdle(true);
  Form(options.sync_ms);
  world().set_up_link = [this](int n, const bus::DialEffect& dial, std::function<void(bool)> done) {
    // The real link layer exchanges greetings before it reports a link, so a frozen peer causes a timeout.
    constexpr int64_t kHelloTimeoutMs = 5000;
    handshakes_.Connect(n, dial.ip, dial.priority, [this, ip = dial.ip, done = std::move(done)](bool answered) {
      const int peer = world().ListenerAt(ip);
      if (!answered || peer < 0 || world().Runs(peer)) return done(answered);
      world().At(world().now() + kHelloTimeoutMs, [done] { done(false); });
    });
  };
}

void WholeBus::Form(int64_t sync_ms) {
  const auto settled = [this] {
    Pass(500);  // the check is quadratic
    const std::string obstacle = cluster_.Unsettled();
    VLOG(1) << obstacle;
    return obstacle.empty();
  };
  // On a slow disk, a node saves many changes in one write, which is faster to simulate.
  world().faults.persist_min = world().faults.persist_max = 150;
  world().AddCluster(shards(), shards());
  Await("the cluster does not form", settled);
  for (int n = 0; n < world().size(); ++n) cluster_.Configure(n, true);
  Await("quorum mode does not start", settled);
  world().faults.persist_min = world().faults.persist_max = 1;
  for (int n = 0; n < world().size(); ++n) world().ailments(n).sync_ms = sync_ms;
  Await("the shared state does not start",
        [this] { return std::ranges::all_of(members_, &SimCatalog::active, &Member::catalog); });
  // Voters stay for a time that grows with the cluster (bus/quorum/leader.cc).
  Pass(std::min<int64_t>(world().node_timeout_ms(), 4000 + 25 * world().size()));
}

void WholeBus::OnEffect(int n, const bus::Effect& effect) {
  Member& node = members_[n];
  if (const auto* write = std::get_if<bus::PersistEffect>(&effect)) node.state_file.Add(write->state->ByteSizeLong());
  node.catalog.OnEffect(effect);
  node.timeline.OnEffect(effect);
}

void WholeBus::Crash(int n) {
  world().Crash(n);
  handshakes_.Crash(n);
  pubsub_.Crash(n);
  members_[n].catalog.Crash();
  members_[n].timeline.Crash();
}

void WholeBus::Pass(int64_t ms) {
  for (; ms > 0 && world().failure().empty(); ms -= kWholeBusStepMs) {
    cluster_.Pass(kWholeBusStepMs);
    pubsub_.Step();
    VLOG_IF(1, world().now() % 1000 < kWholeBusStepMs) << "virtual time is " << world().now() << " ms";
    for (int n = 0; n < world().size(); ++n) {
      if (!world().Runs(n) || world().applied(n) == nullptr) continue;
      members_[n].catalog.Step();
      members_[n].timeline.Step();
    }
  }
}

void WholeBus::Await(const std::string& what, const std::function<bool()>& done) {
  for (const int64_t end = world().now() + kWholeBusPatienceMs; world().failure().empty() && !done();) {
    if (world().now() >= end) world().Broken(absl::StrCat(what, "; ", cluster_.Unsettled()));
    Pass(kWholeBusStepMs);
  }
}

void WholeBus::AwaitService() {
  QuorumPlane& plane = cluster_.plane();
  std::vector<uint64_t> probes(members_.size());
  const auto confirms = [&](int n) {
    if (!world().Accepts(n) || plane.deposed(n)) {
      probes[n] = 0;
      return false;
    }
    if (probes[n] == 0) probes[n] = plane.RequestProbe(n);
    return plane.Probed(n, probes[n]) && plane.AllCommitted(n, plane.Ends(n));
  };
  std::vector<int> waiting(shards());
  std::iota(waiting.begin(), waiting.end(), 0);
  Await("a shard does not serve", [&] {
    std::erase_if(waiting, [&](int shard) { return confirms(shard) || confirms(shards() + shard); });
    return waiting.empty();
  });
}

}  // namespace skein::sim
