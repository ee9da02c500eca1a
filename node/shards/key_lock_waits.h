// Decides which commands wait for the keys that prepared transactions have locked on one storage shard, and when new
// transactions must let others go first (node/forward/TRANSACTIONS.md).
#ifndef SKEIN_NODE_SHARDS_KEY_LOCK_WAITS_H_
#define SKEIN_NODE_SHARDS_KEY_LOCK_WAITS_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "node/shards/routing.h"
#include "node/shards/shard_work.h"
#include "storage/shard/pending_transactions.h"

namespace skein::node {

class KeyLockWaits {
 public:
  enum class Verdict : uint8_t { kFree, kWait, kOverdue };

  // ---- With the storage shard's lock in either mode
  // `any_key` overrides the reach of the work. A lock that is older than `timeout_ms` is overdue.
  Verdict Check(const storage::PendingTransactions& locks, const Routing& routing, const ShardWork& work, bool any_key,
                int64_t now_unix_ms, int64_t timeout_ms) const;

  // ---- With the exclusive lock
  // Whether a command has waited since the last call. If so, whoever releases a lock must call NotifyProgress.
  bool TakeWaited() { return waited_.exchange(false, std::memory_order_relaxed); }
  // Whether a new part must take no locks for now, because a command is waiting for all of them to end.
  bool Yields(const storage::PendingTransactions& locks, int64_t now_unix_ms);
  // No transaction may begin in these slots, because they are about to be handed over. Null ends that.
  void Drain(std::shared_ptr<const storage::SlotSet> slots) { draining_ = std::move(slots); }
  bool Drains(uint16_t slot) const { return drains_any() && (*draining_)[slot]; }
  bool drains_any() const { return draining_ != nullptr; }

 private:
  mutable std::atomic<bool> waited_{false};
  mutable std::atomic<int64_t> wide_wait_ms_{0};  // when a command last waited for a whole slot, or for all keys
  std::shared_ptr<const storage::SlotSet> draining_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_KEY_LOCK_WAITS_H_
