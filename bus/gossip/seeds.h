// Contacts the addresses that cluster-seeds leads to.
#ifndef SKEIN_BUS_GOSSIP_SEEDS_H_
#define SKEIN_BUS_GOSSIP_SEEDS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "bus/api/engine.h"
#include "bus/gossip/seed_search.h"
#include "bus/state/component.h"
#include "bus/state/limits.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"

namespace skein::bus {

class ClusterIdentity;
class PeerLinks;

struct DiscoveryParts : Component {
  EngineOptions& options_;
  EngineStats& stats_;
  const OwnState& own_;
  const SlotMap& slots_;
  SeedSearch& seeds_;
  PeerLinks& links_;
  ClusterIdentity& identity_;
};

class Discovery : private DiscoveryParts {
 public:
  explicit Discovery(const DiscoveryParts& parts) : DiscoveryParts(parts) {}

  void On(uint64_t request, const SeedsCommand& c);
  // Call on every tick.
  void TendSeeds();
  void OnResolved(uint64_t id, const std::vector<std::string>& ips);

 private:
  void GreetSeed(const std::string& ip, uint16_t bus_port);
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_SEEDS_H_
