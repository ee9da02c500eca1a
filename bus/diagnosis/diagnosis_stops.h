// Predicts what happens to each shard if some nodes stop. CLUSTER CAN-STOP and the doctor's checks of hosts and zones
// both use it.
#ifndef SKEIN_BUS_DIAGNOSIS_DIAGNOSIS_STOPS_H_
#define SKEIN_BUS_DIAGNOSIS_DIAGNOSIS_STOPS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus::diagnosis {

// A shard with slots, after any automatic failover.
struct ShardForecast {
  enum class Outage : uint8_t { kNone, kNoCopy, kNoMajority, kFailoverDisabled, kTooFewReplicas };

  NodeIndex owner = kNobody;  // before the stop
  Outage outage = Outage::kNone;
  bool fails_over = false;
  size_t voters = 0;
  size_t votes = 0;         // voters that are left
  size_t copies = 0;        // usable copies that are left, including the primary's
  size_t min_replicas = 0;  // that the primary then requires

  bool serves() const { return outage == Outage::kNone; }
  // A governed shard serves without one for as long as it keeps all its in-sync copies.
  bool has_majority() const { return 2 * votes > voters; }
};

// Why some keys are not served even now, or "".
std::string PresentOutage(const Cluster& cluster);

class StopForecast {
 public:
  // `cluster` must outlive this.
  explicit StopForecast(const Cluster& cluster);

  // Assumes that `nodes` crash at the same moment, and that nodes which are down stay down. The result is in the order
  // of Cluster::owners, and takes time linear in the size of the cluster.
  std::vector<ShardForecast> Without(const Nodes& nodes) const;
  // Whether the shard of one of Cluster::owners would serve if it had all its votes. `stopped` has a flag for each
  // node.
  bool HasEnoughCopies(NodeIndex owner, const std::vector<bool>& stopped) const;
  // For a shard that does not serve.
  StopVerdict::Remark Explain(const ShardForecast& shard) const;

 private:
  struct Copy {
    NodeIndex node;
    size_t min_replicas;
  };
  struct Shard {
    NodeIndex owner;
    size_t voters;
    bool owners_vote;
    Nodes voting;              // unless owners_vote
    std::vector<Copy> copies;  // running and usable
  };

  struct Votes {
    size_t running = 0;  // enough to confirm a lease
    size_t durable = 0;  // an election or a new configuration needs votes that are saved
  };

  ShardForecast Predict(const Shard& shard, const std::vector<bool>& stopped, Votes votes) const;

  const Cluster& cluster_;
  const Nodes running_owners_;
  std::vector<Shard> shards_;
};

}  // namespace skein::bus::diagnosis

#endif  // SKEIN_BUS_DIAGNOSIS_DIAGNOSIS_STOPS_H_
