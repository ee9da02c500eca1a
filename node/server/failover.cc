// What the bus decides about this node's role, carried out: following a primary, taking over, freezing.
#include <string>
#include <utility>

#include "glog/logging.h"
#include "node/replication/replica_control.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

// After a reign could not be opened (a full disk, say), the next try.
constexpr int64_t kPromoteAgainMs = 1000;

}  // namespace

// On the bus thread, which may run before Start has it: what answers it goes through a loop, which runs after.
void NodeImpl::OnPromote(uint64_t epoch) {
  promoting_.epoch.store(epoch, std::memory_order_release);
  promoting_.again_ms.store(0, std::memory_order_relaxed);
  replication()->Promote(epoch, [this, epoch](const absl::Status& status) {
    if (!status.ok()) {
      if (promoting_.epoch.load(std::memory_order_acquire) != epoch) return;
      LOG(ERROR) << "taking over in epoch " << epoch << " failed and will be retried: " << status.message();
      promoting_.again_ms.store(ReadClockNanos(CLOCK_MONOTONIC) / 1'000'000 + kPromoteAgainMs,
                                std::memory_order_release);
      return;
    }
    OnLoop(0, [this, epoch](LoopImpl&) { bus()->Promoted(epoch); });
  });
}

void NodeImpl::OnFreeze(int64_t until_mono_ms) {
  if (until_mono_ms == 0) return replication()->Unfreeze();
  replication()->Freeze(until_mono_ms, [this](std::vector<uint64_t> positions) {
    OnLoop(0, [this, positions = std::move(positions)](LoopImpl&) mutable { bus()->Frozen(std::move(positions)); });
  });
}

// On the bus thread, at each of its ticks.
void NodeImpl::TendPromotion() {
  const int64_t again = promoting_.again_ms.load(std::memory_order_acquire);
  if (again == 0 || ReadClockNanos(CLOCK_MONOTONIC) / 1'000'000 < again) return;
  const uint64_t epoch = promoting_.epoch.load(std::memory_order_acquire);
  const bus::TopologyPtr seen = topology();
  const bus::NodeIndex primary = seen == nullptr ? bus::kNobody : seen->me().primary_index;
  if (primary != bus::kNobody && primary < seen->nodes.size() && !seen->me().primary &&
      seen->nodes[primary].config_epoch >= epoch) {
    promoting_.again_ms.store(0, std::memory_order_release);  // somebody else has been elected since
    return;
  }
  OnPromote(epoch);
}

void NodeImpl::BecomeEmptyPrimary(const std::function<void(const absl::Status&)>& done) {
  replication()->Promote(topology()->current_epoch, [this, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    const auto flush = [](LoopReplication& loop) {
      for (ShardHost* host : loop.home().hosts()) {
        storage::Shard& shard = *host->shard();
        shard.Begin(loop.now_unix_ms());
        shard.FlushAll(/*lazy=*/true);
        shard.ResetLibraries({});
        shard.End();
        if (host->log() != nullptr) host->state().whole = host->log()->end();
      }
    };
    control_->OnLoops(flush, [this, done] {
      for (const ShardHost* host : shards().hosts()) {
        const storage::Log* const log = host->current_log();
        if (log != nullptr && absl::IsFailedPrecondition(log->MayWrite())) return done(log->MayWrite());
      }
      done(absl::OkStatus());
    });
  });
}

}  // namespace skein::node
