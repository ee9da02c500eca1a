// Refuses new nodes that would endanger a shard under write-commit quorum.
#ifndef SKEIN_BUS_QUORUM_WIRING_QUORUM_ADMISSION_H_
#define SKEIN_BUS_QUORUM_WIRING_QUORUM_ADMISSION_H_

#include <string>

#include "bus/gossip/gossip_host.h"
#include "bus/quorum_wiring/quorum_census.h"
#include "bus/state/configurations.h"

namespace skein::bus {

class QuorumAdmission final : public AdmissionPolicy {
 public:
  // The arguments must outlive this object.
  QuorumAdmission(const Configurations* groups, const QuorumCensus* census) : groups_(groups), census_(census) {}

  std::string WhyNotAdopt(const Record& record) const override;
  bool Governs(const NodeId& shard) const override { return Governed(*groups_, shard); }

 private:
  const Configurations* groups_;
  const QuorumCensus* census_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_QUORUM_ADMISSION_H_
