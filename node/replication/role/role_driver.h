// Runs the node's RoleMachine on loop 0: publishes its role, and carries out its effects on all loops.
#ifndef SKEIN_NODE_REPLICATION_ROLE_ROLE_DRIVER_H_
#define SKEIN_NODE_REPLICATION_ROLE_ROLE_DRIVER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "absl/status/status.h"
#include "bus/api/read_lease.h"
#include "node/replication/host.h"
#include "node/replication/receive/local_copy.h"
#include "node/replication/receive/shape_change.h"
#include "node/replication/recovery/copy_files.h"
#include "node/replication/role/role_machine.h"
#include "node/replication/role/role_status.h"
#include "node/replication/send/replica_set.h"
#include "node/shards/role_guard.h"
#include "node/util/clock.h"

namespace skein::node {

class RoleDriver {
 public:
  using Done = std::function<void(const absl::Status&)>;

  // The pointers must outlive this. The flags are those of RoleMachine.
  RoleDriver(ReplicationHost* node, RoleStatus* status, LocalCopy* copy, CopyFiles* files, ReplicaSet* replicas,
             bool following, bool restarted);

  // ---- Any thread
  void Post(role::Event event);
  void GiveLeasePromise() { promise_.Give(ReadMonoMs()); }
  // Whether some loop may answer NOREPLICAS.
  bool lacks_replicas() const { return lacks_replicas_.load(); }
  // Waits for an exchange of the data set. Not on a loop's thread.
  void Stop() { shape_change_.Stop(); }

  // ---- Loop 0
  void Handle(const role::Event& event);
  // See Replication.
  void Promote(uint64_t epoch, Done done);
  // Sends the loops the restrictions on clients that follow from the role and the configuration.
  void UpdateGuard();
  // See FlowEvents.
  void OnOtherShape(const Upstream& peer, DataShape shape);
  // Replaces the data set with an empty one of this layout. Returns false if that cannot start now.
  bool Reshape(DataShape shape);

 private:
  void Do(const role::Detach& effect);
  void Do(const role::Connect& effect);
  void Do(const role::Ask& effect);
  void Do(const role::Fetch& effect);
  void Do(const role::BeginReigns& effect);
  void Do(const role::PromotionEnded& effect);
  void Do(const role::Wake& effect);
  static void Do(const role::Note& effect);
  void OnReshaped(const absl::Status& status);

  ReplicationHost* const node_;
  RoleStatus* const status_;
  LocalCopy* const copy_;
  CopyFiles* const files_;
  ReplicaSet* const replicas_;
  role::RoleMachine machine_;
  bus::LeasePromise promise_;
  std::multimap<uint64_t, Done> waiting_;  // for promotions, by epoch
  std::optional<int64_t> asked_ms_;        // the first Ask
  RoleGuard guard_;                        // as last sent to the loops
  std::atomic<bool> lacks_replicas_{false};
  int64_t next_reshape_ms_ = 0;
  ShapeChange shape_change_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_ROLE_ROLE_DRIVER_H_
