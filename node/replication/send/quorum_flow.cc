#include "node/replication/send/quorum_flow.h"

#include <utility>

#include "glog/logging.h"
#include "node/replication/wire/flow_frame.h"

namespace skein::node {

QuorumFlow::QuorumFlow(std::shared_ptr<CopyProgress> progress, uint32_t shard, const bus::ReadLease* lease)
    : progress_(std::move(progress)), shard_(progress_->shards[shard]), lease_(lease) {}

void QuorumFlow::SetConnected(bool connected) {
  if (connected) progress_->left.store(false);
  shard_.owes_since_ms.store(-1);
  shard_.connected.store(connected);
}

void QuorumFlow::OnDurable(storage::Lsn lsn) {
  if (lsn > shard_.durable.load(std::memory_order_relaxed)) shard_.durable.store(lsn);
}

bool QuorumFlow::OnProbeAnswer(uint64_t probe, bool promise) {
  if (probe > sent_probe_) return false;
  answered_probe_ = std::max(answered_probe_, probe);
  progress_->OnProbeAnswer(probe, promise);
  return true;
}

void QuorumFlow::Debt::Update(uint64_t now_reached, uint64_t goal, int64_t now_ms) {
  if (now_reached >= goal) {
    since_ms = -1;
  } else if (since_ms < 0 || now_reached > reached) {
    since_ms = now_ms;
  }
  reached = now_reached;
}

void QuorumFlow::Watch(storage::Lsn end, int64_t now_ms) {
  records_.Update(shard_.durable.load(std::memory_order_relaxed), end, now_ms);
  probes_.Update(answered_probe_, wanted_probe_, now_ms);
  const auto [first, last] = std::minmax(records_.since_ms, probes_.since_ms);
  shard_.owes_since_ms.store(first >= 0 ? first : last, std::memory_order_relaxed);
}

std::string QuorumFlow::TakeProbe() {
  CHECK_GT(wanted_probe_, sent_probe_);
  sent_probe_ = wanted_probe_;
  const bool promise = lease_ != nullptr && lease_->AsksForPromise(sent_probe_);
  return EncodeProbe(promise ? FrameType::kLeaseProbe : FrameType::kProbe, sent_probe_);
}

}  // namespace skein::node
