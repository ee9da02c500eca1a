// Watches a node's clients, disk space and backups, and records changes in the timeline. Any thread may read it.
#ifndef SKEIN_NODE_SERVER_HEALTH_WATCH_H_
#define SKEIN_NODE_SERVER_HEALTH_WATCH_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <string>

#include "node/api/node.h"
#include "node/stats/client_health.h"
#include "proto/bus.pb.h"

namespace skein::node {

class ReplicationService;

class HealthWatch {
 public:
  HealthWatch(const Node* node, const ClientHealth* clients, const ReplicationService* replication)
      : node_(node), clients_(clients), replication_(replication) {}

  // The main thread calls this every second. It queries the file system, which may block, so no loop may call it.
  void Review();

  HealthFigures Figures() const;
  void AddTo(proto::NodeStatus* status) const;

 private:
  proto::ClientTrouble Trouble() const;
  void RecordTrouble();
  void RecordBackup();
  void AddBackups(proto::NodeStatus::Backups* out) const;

  const Node* const node_;
  const ClientHealth* const clients_;
  const ReplicationService* const replication_;
  std::atomic<uint64_t> disk_free_{0}, disk_total_{0};
  // Only Review uses the rest.
  // For each current problem, maps the timeline message for its end to the message for its beginning.
  std::map<std::string, std::string> recorded_;
  int64_t recorded_backup_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_HEALTH_WATCH_H_
