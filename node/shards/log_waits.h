// What waits for the logs of the shards to come so far: replies, for their commit point, and whoever waits for the disk
// itself (WAITAOF, and what a replica tells its primary). A queue each a shard, ordered by LSN.
//
// Who wakes whom. Most replies wait for no more than the write that their own loop does at the end of its turn. The
// others stand here, and the loop looks at its logs before it sleeps. For what has not been reached then, it announces
// the lowest LSNs of each shard and looks once more; who has written or synced stores how far, and then looks at the
// announcement. Both are sequentially consistent, so at least one of the two sees the other. A writer wakes a loop only
// for an announcement, and takes it away: a loop that is awake, or waits for something else, is not disturbed.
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
    uint64_t session_id;  // 0, of the disk's: the flow that follows with this shard
    bool wait;            // WAITAOF: not a reply
    bool operator>(const Waiter& o) const { return lsn > o.lsn; }
  };
  using Queue = std::priority_queue<Waiter, std::vector<Waiter>, std::greater<>>;
  struct Queues {
    Queue replies;  // for their commit point
    Queue disk;
    bool empty() const { return replies.empty() && disk.empty(); }
  };
  // How far a shard's log has come, for the one and for the other.
  struct Reached {
    storage::Lsn committed, durable;
  };

  // ---- The loop
  // All are empty; there are so many shards now. No other thread is at work.
  void Reset(uint32_t shards);
  void AddReply(uint32_t shard, storage::Lsn lsn, uint64_t session_id) {
    queues_[shard].replies.push({lsn, session_id, /*wait=*/false});
    worth_a_look_ = true;
  }
  void AddDisk(uint32_t shard, storage::Lsn lsn, uint64_t session_id, bool wait) {
    queues_[shard].disk.push({lsn, session_id, wait});
    worth_a_look_ = true;
  }
  bool empty() const;
  bool empty(uint32_t shard) const { return queues_[shard].empty(); }
  // Something may have come, or what it waits for may have changed, since nothing was left the last time.
  bool worth_a_look() const { return worth_a_look_; }
  void LookAgain() { worth_a_look_ = true; }
  // Takes out what a log has reached, and gives it to `go(shard, waiter)`, which may add. False: nothing.
  template <typename ReachedOf, typename F>
  bool Release(ReachedOf&& reached_of, F&& go) {
    bool released = false;
    for (uint32_t shard = 0; shard < queues_.size(); ++shard) {
      if (queues_[shard].empty()) continue;
      const Reached reached = reached_of(shard);
      released |= Release(shard, &queues_[shard].replies, reached.committed, go);
      released |= Release(shard, &queues_[shard].disk, reached.durable, go);
    }
    return released;
  }
  // Replies that wait for the shard, and everything that does.
  Queue TakeReplies(uint32_t shard) { return std::exchange(queues_[shard].replies, {}); }
  Queues Take(uint32_t shard) { return std::exchange(queues_[shard], {}); }

  // Before it sleeps. `for_disk`: the commit point is on the disk. False: nothing waits.
  bool Announce(bool for_disk);
  // Whether a log has reached something after all.
  template <typename ReachedOf>
  bool AnyReached(ReachedOf&& reached_of) const {
    for (uint32_t shard = 0; shard < queues_.size(); ++shard) {
      const Queues& queues = queues_[shard];
      if (queues.empty()) continue;
      const Reached reached = reached_of(shard);
      if (!queues.replies.empty() && queues.replies.top().lsn <= reached.committed) return true;
      if (!queues.disk.empty() && queues.disk.top().lsn <= reached.durable) return true;
    }
    return false;
  }
  // Awake. Only a hint to the writers: it announces again before it sleeps.
  void Withdraw() {
    if (announced_) WithdrawAll();
  }

  // ---- Any thread: the log of this shard has been written, or is durable, up to `lsn`. True: the loop is to be woken.
  bool OnWritten(uint32_t shard, storage::Lsn lsn) { return Meets(&awaited_[shard].written, lsn); }
  bool OnDurable(uint32_t shard, storage::Lsn lsn) { return Meets(&awaited_[shard].durable, lsn); }

 private:
  static constexpr storage::Lsn kNothing = ~storage::Lsn{0};
  // The lowest LSNs that something waits to see written, and durable. Stored by the loop, and taken by whoever wakes
  // it.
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
  bool announced_ = false;  // one of them may hold something
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_LOG_WAITS_H_
