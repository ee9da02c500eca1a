// The primary's end of a flow under write-commit quorum: it records the replica's confirmations and sends probes.
#ifndef SKEIN_NODE_REPLICATION_SEND_QUORUM_FLOW_H_
#define SKEIN_NODE_REPLICATION_SEND_QUORUM_FLOW_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>

#include "node/shards/copy_board.h"
#include "storage/base/types.h"

namespace skein::node {

class QuorumFlow {
 public:
  // `lease` is null if the replica gives no promises. Otherwise it must outlive this.
  QuorumFlow(std::shared_ptr<CopyProgress> progress, uint32_t shard, const bus::ReadLease* lease);

  // The flow counts as connected while records are sent from memory, which is when the replica's answers are read.
  void SetConnected(bool connected);
  void OnLeft() { progress_->left.store(true); }
  void OnInput(int64_t now_ms) { shard_.heard_ms.store(now_ms, std::memory_order_relaxed); }
  void OnDurable(storage::Lsn lsn);
  // False if no such probe was sent.
  bool OnProbeAnswer(uint64_t probe, bool promise);
  // Records whether the replica is making progress. `end` is the end of the primary's log.
  void Watch(storage::Lsn end, int64_t now_ms);

  void Probe(uint64_t number) { wanted_probe_ = std::max(wanted_probe_, number); }
  bool probe_due() const { return wanted_probe_ > sent_probe_; }
  // The frame of the probe that is due.
  std::string TakeProbe();

 private:
  // The replica's progress toward an LSN or a probe number.
  struct Debt {
    uint64_t reached = 0;
    int64_t since_ms = -1;  // start of the current period without progress; -1: it has caught up
    void Update(uint64_t now_reached, uint64_t goal, int64_t now_ms);
  };

  const std::shared_ptr<CopyProgress> progress_;
  CopyProgress::Shard& shard_;
  const bus::ReadLease* const lease_;
  uint64_t wanted_probe_ = 0, sent_probe_ = 0, answered_probe_ = 0;
  Debt records_, probes_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_QUORUM_FLOW_H_
