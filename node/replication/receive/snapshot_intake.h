// Passes the snapshots of one flow to the node's FullSync. Runs on the flow's loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_SNAPSHOT_INTAKE_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_SNAPSHOT_INTAKE_H_

#include <memory>
#include <vector>

#include "node/replication/receive/flow_context.h"
#include "node/replication/receive/full_sync.h"
#include "node/replication/receive/snapshot_fetch.h"

namespace skein::node {

class SnapshotIntake {
 public:
  explicit SnapshotIntake(const FlowContext* context) : context_(*context) {}

  void Run(const flow::SnapshotEffect& effect);
  // Resumes reading the snapshots from a primary of another shape, because there may be room for them again.
  void OnProgress();
  // Drops the snapshots, unless those of all storage shards have arrived.
  void Reset();
  // Null unless the flow's own connection brings a snapshot.
  const FullSync::Transfer* transfer() const { return transfer_.get(); }

 private:
  void Do(const flow::FeedSnapshot& feed);
  void Do(const flow::PlanShape& plan);
  void Do(const flow::Reshape& reshape);
  void Do(const flow::FetchShape& fetch);
  void Do(flow::Snapshot action);

  Staging PlanStaging() const;
  FullSync::Offer OfferOf(Staging staging) const;
  DataShape Adopted(flow::Shape shape) const;

  const FlowContext& context_;
  std::unique_ptr<FullSync::Transfer> transfer_;
  std::vector<std::unique_ptr<SnapshotFetch>> other_shape_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_SNAPSHOT_INTAKE_H_
