// What may come of seeds (cluster-seeds; the headless Service of Kubernetes), whose addresses SeedSearch gives:
//  * a member, known by its id, is linked to at its new address; its record then tells the others;
//  * a stranger is adopted only if one of the two is fresh, that is, knows of no slot that anybody owns. So new nodes
//    find each other and join a cluster, and two clusters that a wrong name has led to each other stay two;
//  * a node that has just been forgotten stays forgotten: a seed is no operator.
// A fresh node that has joined a node of a cluster is no longer fresh, from that moment on.
#include "absl/strings/str_cat.h"
#include "bus/engine/core.h"

namespace skein::bus {

bool EngineCore::Fresh() const {
  return now() >= attached_until_ms_ && slots_.unassigned == kSlots && own_.claims.none() && self_->record().primary();
}

void EngineCore::On(uint64_t request, const SeedsCommand& c) {
  if (c.seeds.size() > kMaxSeeds)
    return out_.Fail(request, absl::StrCat("ERR more than ", kMaxSeeds, " cluster-seeds"));
  options_.seeds = c.seeds;
  seeds_.Restart();
  out_.Reply(request);
}

void EngineCore::TendSeeds() {
  if (options_.seeds.empty() || !own_.started()) return;
  seeds_.Continue([this](const std::string& ip, uint16_t bus_port) { GreetSeed(ip, bus_port); });
  if (!seeds_.Due()) return;
  strangers_.Purge(now());
  doubtful_.Purge(now());
  departed_.Purge(now());
  seeds_.Look(slots_.unassigned == kSlots);
}

void EngineCore::OnResolved(uint64_t id, const std::vector<std::string>& ips) {
  const auto greet = [this](const std::string& ip, uint16_t bus_port) { GreetSeed(ip, bus_port); };
  if (!seeds_.Resolved(id, ips, greet)) ++stats_.late_events;
}

void EngineCore::GreetSeed(const std::string& ip, uint16_t bus_port) {
  StartHandshake(ip, 0, bus_port, NodeId(), Greeting::kSeed);
}

}  // namespace skein::bus
