// A read waits until the replicas have confirmed that their primary still leads (rule 9). Their loops answer these
// probes on the flows. The bus repeats a probe that is still open, so that client work on a replica delays no read.
// On either path, an answer can carry the promise for a read lease.
#ifndef SKEIN_BUS_QUORUM_WIRING_READ_PROBES_H_
#define SKEIN_BUS_QUORUM_WIRING_READ_PROBES_H_

#include <cstdint>

#include "bus/api/copy_report.h"
#include "bus/api/topology.h"
#include "bus/quorum_wiring/quorum_group.h"
#include "bus/state/clock.h"
#include "bus/state/outbox.h"
#include "bus/state/table.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class ReadProbes {
 public:
  // The pointers must outlive this object.
  ReadProbes(const NodeTable* table, const QuorumGroup* group, Clock clock, Outbox* out)
      : table_(table), group_(group), clock_(clock), out_(out) {}

  // The primary's side.
  void OnReport(const CopyReport& report);
  void OnAnswer(const proto::CopyState& answer);
  // The replica's side. `status` is what its data plane has been told.
  void OnQuery(const Node& from, const proto::CopyQuery& query, const QuorumStatus& status);

 private:
  const NodeTable* table_;
  const QuorumGroup* group_;
  const Clock clock_;
  Outbox* out_;
  uint64_t sent_ = 0;  // the highest probe
  int64_t repeat_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_READ_PROBES_H_
