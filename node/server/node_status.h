// Collects a node's status for the console, CLUSTER DOCTOR and /readyz. Changes nothing. Any thread.
#ifndef SKEIN_NODE_SERVER_NODE_STATUS_H_
#define SKEIN_NODE_SERVER_NODE_STATUS_H_

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "node/replication/host.h"
#include "node/server/balancing.h"
#include "node/server/health_watch.h"
#include "node/server/loop_group.h"
#include "node/server/shared_parts.h"
#include "node/server/startup.h"

namespace skein::node {

class ReplicationService;

class StatusReporter {
 public:
  // Receives a serialized proto::NodeStatus, on any thread. It is not called if the loops stop first.
  using Done = std::function<void(std::string status)>;

  StatusReporter(const ReplicationHost* node, SharedParts* shared, const LoopGroup* loops, const Startup* startup,
                 ReplicationService* replication, const Balancing* balancing)
      : node_(node),
        shared_(shared),
        loops_(loops),
        startup_(startup),
        replication_(replication),
        balancing_(balancing),
        watch_(node, &shared->client_health, replication) {}

  // This node's status. Each loop adds its part on its own thread.
  void Describe(bool details, Done done) const;
  // The status of any member; empty if it does not reply.
  void Inquire(const std::string& id, bool details, Done done) const;
  // The latest topology or, if there is none, one that has only this node.
  bus::TopologyPtr ShownCluster() const;
  absl::Status CheckReady() const;
  HealthWatch& watch() { return watch_; }
  const HealthWatch& watch() const { return watch_; }

 private:
  // The fields that need no input from the loops.
  proto::NodeStatus OwnStatus() const;

  const ReplicationHost* const node_;
  SharedParts* const shared_;
  const LoopGroup* const loops_;
  const Startup* const startup_;
  ReplicationService* const replication_;
  const Balancing* const balancing_;
  HealthWatch watch_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_NODE_STATUS_H_
