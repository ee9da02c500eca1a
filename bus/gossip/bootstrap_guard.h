// Stops a node that cluster-bootstrap has given all slots at the address of another cluster's member. Such a node has
// usually lost its data directory, and would serve a second data set to that cluster's clients.
//
// Its former peers cannot be told from nodes that call a reused address. The guard therefore ends for good once the new
// cluster is established: when it gains a second member, or after an hour.
#ifndef SKEIN_BUS_GOSSIP_BOOTSTRAP_GUARD_H_
#define SKEIN_BUS_GOSSIP_BOOTSTRAP_GUARD_H_

#include <cstdint>
#include <optional>
#include <string>

#include "bus/api/topology.h"
#include "bus/state/clock.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

class BootstrapGuard {
 public:
  // The pointers must outlive this object.
  BootstrapGuard(const NodeTable* table, const OwnState* own, Dirty* dirty, Clock clock, Outbox* out)
      : table_(table), own_(own), dirty_(dirty), clock_(clock), out_(out) {}

  // The node has taken all slots on its first start.
  void Arm() { until_unix_ms_ = kUnset; }
  void Load(const proto::NodeState& state);
  void Save(proto::NodeState* state) const;
  // At the end of each step.
  void Tend();

  // From a node that is not a member.
  void OnHello(const proto::Hello& hello, const std::string& remote_ip);
  // CLUSTER FORGET of the caller declares it unrelated. Returns whether that has ended a conflict.
  bool Dismiss(const std::string& id);
  // Ends the guard and any conflict.
  void Clear();

  const std::optional<BootstrapConflict>& conflict() const { return *conflict_; }
  // Requires a conflict.
  std::string Reason() const;

 private:
  static constexpr int64_t kUnset = INT64_MAX;  // the clock is unknown before the first step

  const NodeTable* table_;
  const OwnState* own_;
  Dirty* dirty_;
  const Clock clock_;
  Outbox* out_;
  Tracked<int64_t, Dirty::kSaveLater> until_unix_ms_{dirty_};  // 0: the guard has ended
  int64_t next_warning_ms_ = INT64_MIN;
  Tracked<std::optional<BootstrapConflict>, Dirty::kSaveNow | Dirty::kPublishNow | Dirty::kCheckState> conflict_{
      dirty_};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_BOOTSTRAP_GUARD_H_
