// Distinguishes a replication connection that loses packets from a replica that is merely slow.
//
// The primary tells a replica over the bus which storage shards it has been waiting for. If the replica has no work for
// those storage shards and receives nothing, it is starved. It then opens new connections, and the primary removes it
// if that does not help. A slow disk, a long command or a large value in transit causes neither a reconnection nor a
// removal.
#ifndef SKEIN_BUS_QUORUM_WIRING_STALLED_FLOWS_H_
#define SKEIN_BUS_QUORUM_WIRING_STALLED_FLOWS_H_

#include <cstdint>
#include <map>
#include <vector>

#include "bus/quorum_wiring/quorum_group.h"

namespace skein::bus {

class StalledFlows {
 public:
  // The pointers must outlive this object.
  StalledFlows(const NodeTable* table, QuorumGroup* group, const Liveness* liveness, Clock clock, Outbox* out)
      : table_(table), group_(group), liveness_(liveness), clock_(clock), out_(out) {}

  void OnReport(const DataPlaneEvent& event);
  // `status` is what this replica's data plane obeys.
  void OnQuery(const Node& from, const proto::CopyQuery& query, const QuorumStatus& status);
  void OnAnswer(const Node& from, const proto::CopyState& answer);

  // See QuorumStatus::reconnects.
  uint64_t reconnects() const { return reconnects_; }

 private:
  void RemindReplicas(const quorum::Configuration& saved, const CopyReport& own);
  void Remind(const NodeId& replica, bool connected, const std::vector<uint64_t>& confirmed);
  void NoteActivity(const DataPlaneEvent& event);

  const NodeTable* table_;
  QuorumGroup* group_;
  const Liveness* liveness_;
  const Clock clock_;
  Outbox* out_;

  // As a primary: the LSNs that this node had synced, and each replica had confirmed, when it last compared them.
  int64_t compared_ms_ = 0;
  std::vector<uint64_t> synced_;
  std::map<NodeId, std::vector<uint64_t>> confirmed_;

  // As a replica.
  std::vector<uint64_t> input_;     // CopyReport::input
  std::vector<int64_t> active_ms_;  // by storage shard: when it was last seen to receive, sync or be held up
  int64_t reported_ms_ = 0;
  bool linked_ = false;
  int64_t reminded_since_ms_ = 0, reminded_ms_ = 0;  // the first and the last of an unbroken series of reminders
  uint64_t reconnects_ = 0;
  int64_t reconnected_ms_ = 0;
  int recent_reconnects_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_STALLED_FLOWS_H_
