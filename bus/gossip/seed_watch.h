// Keeps checking cluster-seeds after this node has joined a cluster, to notice a second cluster behind the same seeds.
//
// A check covers one address of one seed: a Hello and a Welcome on a link of its own. It admits no node and takes no
// record on either side.
#ifndef SKEIN_BUS_GOSSIP_SEED_WATCH_H_
#define SKEIN_BUS_GOSSIP_SEED_WATCH_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/engine.h"
#include "bus/gossip/seed_search.h"
#include "bus/state/component.h"
#include "bus/state/gone.h"
#include "bus/state/limits.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class PeerLinks;

struct SeedWatchParts : Component {
  const EngineOptions& options_;
  const OwnState& own_;
  const SlotMap& slots_;
  Dirty& dirty_;
  const SeedSearch& seeds_;
  PeerLinks& links_;
};

class SeedWatch : private SeedWatchParts {
 public:
  SeedWatch(const SeedWatchParts& parts, uint64_t random_seed) : SeedWatchParts(parts), random_(random_seed) {}

  // Call on every tick.
  void Tend();

  // These three return whether the event belongs to the current check.
  bool OnResolved(const ResolvedEvent& event);
  bool OnLinkUp(LinkId link);
  bool OnWelcome(LinkId link, const proto::Welcome& welcome);
  void OnLinkDown(LinkId link);
  // Notices the checks of another cluster, to which the seeds of this node may not lead. PeerLinks answers them.
  void OnHello(const proto::Hello& hello, const std::string& remote_ip);

  // The ip:port of a node of another cluster with slots that was seen recently, or "".
  const std::string& second_cluster_node() const { return *sighted_address_; }

 private:
  struct Sighting {
    NodeId node;
    ClusterId cluster;
    int64_t until_ms = 0;
  };

  bool InClusterWithSlots() const { return !own_.cluster().empty() && slots_.unassigned != kSlots; }
  bool IsForeign(const NodeId& node, const ClusterId& cluster) const;
  void StartCheck();
  void DialOneOf(const std::vector<std::string>& ips);
  void CloseLink();
  void Report(const Record& record, const std::string& link_ip);

  Random random_;
  std::optional<int64_t> next_ms_;
  uint64_t next_seed_ = random_.Next();       // members start at different seeds
  uint64_t next_lookup_ = uint64_t{1} << 63;  // SeedSearch counts from 1

  // The current or last check.
  Seed seed_;
  std::string ip_;
  uint64_t lookup_ = 0;
  LinkId link_ = 0;
  bool found_ = false;  // the check has reached another cluster, so the next check uses the same address

  // Addresses at which this cluster has answered, although no link to a member uses them.
  GoneMemory<std::string> aliases_{kMaxSeedAddresses};
  std::optional<Sighting> sighting_;
  Tracked<std::string, Dirty::kPublish> sighted_address_{&dirty_};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_SEED_WATCH_H_
