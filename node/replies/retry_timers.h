// Runs blocked commands again at the time that they asked for (Awaited::retry_ms).
//
// A storage shard's BlockedClients hold the times. The loop that last ran such a command keeps one timer for the shard,
// no later than the earliest of them. One per loop, used only on its thread.
#ifndef SKEIN_NODE_REPLIES_RETRY_TIMERS_H_
#define SKEIN_NODE_REPLIES_RETRY_TIMERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "node/replies/deadlines.h"
#include "node/shards/shard_locks.h"
#include "node/shards/shard_set.h"

namespace skein::node {

class RetryTimers {
 public:
  // `serve` runs the ready clients of a storage shard whose lock is held.
  RetryTimers(EventLoop* loop, ShardLocks* locks, std::function<void(ShardHost&)> serve)
      : loop_(loop),
        locks_(locks),
        serve_(std::move(serve)),
        deadlines_(loop, [this](uint64_t shard) { OnDue(shard); }) {}

  // With the shard's lock, after each run of a command that leaves its client blocked.
  void Schedule(ShardHost& host, uint64_t client, const Awaited& awaited) {
    host.blocked().SetRetry(client, awaited.retry_ms == 0 ? 0 : loop_->now_mono_ms() + awaited.retry_ms);
    if (awaited.retry_ms != 0) Arm(host);
  }

 private:
  void Arm(ShardHost& host) {
    const int64_t next_ms = host.blocked().next_retry_ms();
    deadlines_.Remove(std::exchange(armed_ms_[host.index], next_ms), host.index);
    deadlines_.Add(next_ms, host.index);
  }
  void OnDue(uint64_t shard) {
    // The storage shards may have been replaced since the timer was set.
    if (shard >= locks_->shards().count()) return;
    locks_->WithShard(locks_->shards().at(static_cast<uint32_t>(shard)), [this](ShardHost& host) {
      host.blocked().MarkRetriesReady(loop_->now_mono_ms());
      serve_(host);
      Arm(host);
    });
  }

  EventLoop* const loop_;
  ShardLocks* const locks_;
  const std::function<void(ShardHost&)> serve_;
  Deadlines deadlines_;                   // with the shard's index in place of a client
  std::map<uint32_t, int64_t> armed_ms_;  // by shard
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_RETRY_TIMERS_H_
