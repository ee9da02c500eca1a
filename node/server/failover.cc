// Pausing writes for a failover, and emptying a replica that leaves its shard.
#include <string>
#include <utility>

#include "glog/logging.h"
#include "node/replication/replication_service.h"
#include "node/server/node_impl.h"

namespace skein::node {

void NodeImpl::OnFreeze(int64_t until_mono_ms) {
  if (until_mono_ms == 0) return replication()->Unfreeze();
  replication()->Freeze(until_mono_ms, [this](std::vector<uint64_t> positions) {
    OnLoop(0, [this, positions = std::move(positions)](LoopImpl&) mutable { bus()->Frozen(std::move(positions)); });
  });
}

void NodeImpl::BecomeEmptyPrimary(const std::function<void(const absl::Status&)>& done) {
  replication()->Promote(topology()->current_epoch, [this, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    const auto flush = [](LoopReplication& loop) {
      for (ShardHost* host : loop.home().hosts()) {
        storage::Shard& shard = *host->shard();
        shard.Begin(loop.now_unix_ms());
        shard.FlushAll(/*lazy=*/true);
        shard.library_store().Reset({});
        shard.End();
        if (host->log() != nullptr) host->state().whole = host->log()->end();
      }
    };
    PostToAll(flush, [this, done] {
      for (const ShardHost* host : shards().hosts()) {
        const storage::Log* const log = host->current_log();
        if (log != nullptr && absl::IsFailedPrecondition(log->MayWrite())) return done(log->MayWrite());
      }
      done(absl::OkStatus());
    });
  });
}

}  // namespace skein::node
