#include "node/replication/receive/snapshot_intake.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "node/replication/loop_replication.h"
#include "node/replication/receive/flow_receiver.h"
#include "storage/base/thread.h"

namespace skein::node {

void SnapshotIntake::Run(const flow::SnapshotEffect& effect) {
  std::visit([this](const auto& e) { Do(e); }, effect);
}

void SnapshotIntake::OnProgress() {
  for (const std::unique_ptr<SnapshotFetch>& fetch : other_shape_) fetch->Read();
}

void SnapshotIntake::Reset() {
  transfer_.reset();
  other_shape_.clear();
}

Staging SnapshotIntake::PlanStaging() const {
  const flow::Link& link = *context_.link;
  return context_.loop->copy().full_sync().StagingOf(link.shard, link.source, link.run_id);
}

FullSync::Offer SnapshotIntake::OfferOf(Staging staging) const {
  const flow::Link& link = *context_.link;
  FullSync::Offer offer{.shard = link.shard, .staging = staging};
  if (!link.fetches()) offer.origin = {link.upstream.shard_id, link.upstream.name(), link.run_id, {}};
  return offer;
}

DataShape SnapshotIntake::Adopted(flow::Shape shape) const {
  return {shape.shards, std::max(shape.databases, context_.loop->config().databases)};
}

void SnapshotIntake::Do(const flow::FeedSnapshot& feed) {
  transfer_->Feed(feed.bytes);
  if (transfer_->full()) context_.receiver->Handle(flow::Blocked{});
}

void SnapshotIntake::Do(const flow::PlanShape& plan) {
  context_.receiver->Handle(flow::ShapePlanned{plan.shape, PlanStaging()});
}

void SnapshotIntake::Do(const flow::Reshape& reshape) {
  context_.loop->events().OnOtherShape(context_.link->upstream, Adopted(reshape.shape));
}

void SnapshotIntake::Do(const flow::FetchShape& fetch) {
  FullSync::Offer offer = OfferOf(fetch.staging);
  offer.shape = Adopted(fetch.shape);
  for (offer.shard = 0; offer.shard < fetch.shape.shards; ++offer.shard) {
    other_shape_.push_back(std::make_unique<SnapshotFetch>(context_.loop, context_.link->upstream, offer));
  }
}

void SnapshotIntake::Do(flow::Snapshot action) {
  FlowReceiver& receiver = *context_.receiver;
  switch (action) {
    case flow::Snapshot::kBegin: {
      auto begun = context_.loop->copy().full_sync().Begin(*context_.loop, OfferOf(PlanStaging()));
      const flow::Obstacle obstacle{begun.status(), storage::IsThreadFailure(begun.status())};
      if (begun.ok()) transfer_ = *std::move(begun);
      return receiver.Handle(flow::SnapshotBegun{obstacle});
    }
    case flow::Snapshot::kFinish:
      return transfer_->Finish();
    case flow::Snapshot::kPoll: {
      const flow::SnapshotPolled polled{transfer_->outcome()};
      if (polled.outcome) context_.loop->FreshenClock();
      return receiver.Handle(polled);
    }
    case flow::Snapshot::kRelease:
      return transfer_.reset();
    case flow::Snapshot::kTickShape:
      for (const std::unique_ptr<SnapshotFetch>& fetch : other_shape_) {
        fetch->Tick();
        if (!fetch->error().empty()) return receiver.Handle(flow::ShapeFailed{std::string(fetch->error())});
      }
  }
}

}  // namespace skein::node
