// One loop's waits for log positions. Replies wait for their commit point, WAITAOF waits for fsync, and a replica's
// acknowledgements wait for the write or for fsync. Each shard has one queue of each kind, ordered by LSN.
//
// Most replies need only the write at the end of their own loop's iteration. The others are queued here, and the loop
// checks the logs before it sleeps. It then announces the lowest awaited LSNs of each shard, and checks again. A thread
// that has written or synced a log stores the new position, and then reads the announcement. Both use sequentially
// consistent operations, so at least one sees the other. A writer wakes a loop only for an announced LSN, which it
// clears, so a loop that is awake or waits for something else is not woken.
#ifndef SKEIN_NODE_SHARDS_LOG_WAITS_H_
#define SKEIN_NODE_SHARDS_LOG_WAITS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <queue>
#include <utility>
#include <vector>

#include "storage/base/types.h"

namespace skein::node {

class LogWaits {
 public:
  struct Waiter {
    storage::Lsn lsn;
    uint64_t session_id;  // 0 outside the queue of replies: the shard's replication receiver
    bool wait;            // true for WAITAOF, as opposed to a held reply
    bool operator>(const Waiter& o) const { return lsn > o.lsn; }
  };
  using Queue = std::priority_queue<Waiter, std::vector<Waiter>, std::greater<>>;
  struct Queues {
    Queue replies;  // replies that wait for their commit point
    Queue disk;
    Queue writes;
    bool empty() const { return replies.empty() && disk.empty() && writes.empty(); }
  };
  // The positions of a shard's log that release the three queues.
  struct Reached {
    storage::Lsn committed = 0, durable = 0, written = 0;
  };

  // ---- The loop
  // Sets the number of shards. All queues must be empty, and no other thread may be using this object.
  void Reset(uint32_t shards);
  void AddReply(uint32_t shard, storage::Lsn lsn, uint64_t session_id) {
    queues_[shard].replies.push({lsn, session_id, /*wait=*/false});
    worth_a_look_ = true;
  }
  void AddDisk(uint32_t shard, storage::Lsn lsn, uint64_t session_id, bool wait) {
    queues_[shard].disk.push({lsn, session_id, wait});
    worth_a_look_ = true;
  }
  // The shard's replication receiver waits until the log has been written to the kernel.
  void AddWrite(uint32_t shard, storage::Lsn lsn) {
    queues_[shard].writes.push({lsn, /*session_id=*/0, /*wait=*/false});
    worth_a_look_ = true;
  }
  bool empty() const;
  bool empty(uint32_t shard) const { return queues_[shard].empty(); }
  // The waiting reply with the lowest LSN, or null.
  const Waiter* FirstReply(uint32_t shard) const {
    return queues_[shard].replies.empty() ? nullptr : &queues_[shard].replies.top();
  }
  // Whether a waiter may have been added, or its condition changed, since the queues were last found empty.
  bool worth_a_look() const { return worth_a_look_; }
  void LookAgain() { worth_a_look_ = true; }
  // Removes each waiter whose LSN has been reached and calls `go(shard, waiter)`, which may add waiters. Returns
  // whether any was removed.
  template <typename ReachedOf, typename F>
  bool Release(ReachedOf&& reached_of, F&& go) {
    bool released = false;
    for (uint32_t shard = 0; shard < queues_.size(); ++shard) {
      if (queues_[shard].empty()) continue;
      const Reached reached = reached_of(shard);
      released |= Release(shard, &queues_[shard].replies, reached.committed, go);
      released |= Release(shard, &queues_[shard].disk, reached.durable, go);
      released |= Release(shard, &queues_[shard].writes, reached.written, go);
    }
    return released;
  }
  // These remove and return the shard's waiting replies, or all its waiters.
  Queue TakeReplies(uint32_t shard) { return std::exchange(queues_[shard].replies, {}); }
  Queues Take(uint32_t shard) { return std::exchange(queues_[shard], {}); }

  // Announces the awaited LSNs before the loop sleeps. `for_disk`: commits require fsync. Returns false if nothing
  // waits.
  bool Announce(bool for_disk);
  // Whether any awaited LSN has been reached. This is the check that follows Announce.
  template <typename ReachedOf>
  bool AnyReached(ReachedOf&& reached_of) const {
    for (uint32_t shard = 0; shard < queues_.size(); ++shard) {
      const Queues& queues = queues_[shard];
      if (queues.empty()) continue;
      const Reached reached = reached_of(shard);
      if (!queues.replies.empty() && queues.replies.top().lsn <= reached.committed) return true;
      if (!queues.disk.empty() && queues.disk.top().lsn <= reached.durable) return true;
      if (!queues.writes.empty() && queues.writes.top().lsn <= reached.written) return true;
    }
    return false;
  }
  // Clears the announcement when the loop wakes. This only saves wake-ups: the loop announces again before it sleeps.
  void Withdraw() {
    if (announced_) WithdrawAll();
  }

  // ---- Any thread
  // These report that the shard's log has been written, or is durable, up to `lsn`. They return true if the caller must
  // wake the loop.
  bool OnWritten(uint32_t shard, storage::Lsn lsn) { return Meets(&awaited_[shard].written, lsn); }
  bool OnDurable(uint32_t shard, storage::Lsn lsn) { return Meets(&awaited_[shard].durable, lsn); }

 private:
  static constexpr storage::Lsn kNothing = ~storage::Lsn{0};
  // The lowest awaited LSNs. The loop sets them, and the thread that wakes it clears them.
  struct alignas(64) Awaited {
    std::atomic<storage::Lsn> written{kNothing}, durable{kNothing};
  };

  template <typename F>
  static bool Release(uint32_t shard, Queue* queue, storage::Lsn reached, F&& go) {
    bool released = false;
    while (!queue->empty() && queue->top().lsn <= reached) {
      released = true;
      const Waiter first = queue->top();
      queue->pop();
      go(shard, first);
    }
    return released;
  }
  static bool Meets(std::atomic<storage::Lsn>* awaited, storage::Lsn reached);
  void WithdrawAll();

  std::vector<Queues> queues_;  // by shard
  bool worth_a_look_ = false;
  std::unique_ptr<Awaited[]> awaited_;
  bool announced_ = false;  // an element of awaited_ may be set
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_LOG_WAITS_H_
