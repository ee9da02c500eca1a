// Receives one snapshot from a primary with a different layout of storage shards, while this node keeps its data set.
// The connection ends with the snapshot; a normal flow continues after the installation. Runs on one loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_SNAPSHOT_FETCH_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_SNAPSHOT_FETCH_H_

#include <cstdint>
#include <memory>
#include <string>

#include "node/replication/receive/full_sync.h"
#include "node/replication/wire/flow_channel.h"
#include "node/replication/wire/flow_dial.h"
#include "node/util/buffer.h"

namespace skein::node {

class SnapshotFetch {
 public:
  // Connects at once. `offer.shape` must be set.
  SnapshotFetch(LoopReplication* loop, const Upstream& upstream, FullSync::Offer offer);
  SnapshotFetch(const SnapshotFetch&) = delete;
  SnapshotFetch& operator=(const SnapshotFetch&) = delete;

  void Tick();
  void Read();
  // Why it has failed; empty if it has not.
  const std::string& error() const { return error_; }

 private:
  void OnAnswered(FlowDial::Answered answered);
  void TakeFrames();
  void Close(std::string error);

  LoopReplication* const loop_;
  const FullSync::Offer offer_;
  std::unique_ptr<FlowDial> dial_;
  std::unique_ptr<FlowChannel> channel_;
  FlowWatch watch_;
  Buffer in_;
  std::unique_ptr<FullSync::Transfer> transfer_;
  int64_t heard_ms_;
  std::string error_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_SNAPSHOT_FETCH_H_
