// WAIT and WAITAOF: sessions that wait until their writes are replicated or synced to disk. Loop thread only.
//
// They share the queues of the replies that wait for a commit point, with at most one entry per session. A session's
// write position only grows, so an entry left by a timed-out wait fires early enough for the next wait.
#ifndef SKEIN_NODE_REPLIES_ACK_WAITS_H_
#define SKEIN_NODE_REPLIES_ACK_WAITS_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "node/api/loop.h"
#include "node/net/connections.h"
#include "node/replies/commit_queue.h"
#include "node/replies/deadlines.h"
#include "node/replies/deferred_replies.h"
#include "node/shards/log_followers.h"
#include "node/shards/shard_set.h"

namespace skein::node {

class AckWaits {
 public:
  AckWaits(EventLoop* loop, ShardSet* shards, Connections* connections, CommitQueue* commits, DeferredReplies* deferred,
           LogFollowers* followers);

  // See Loop::Wait.
  void Wait(Call& call, const WaitFor& what);
  // Ends the wait, replying with the current acknowledgement counts or with the error.
  void Finish(ClientSession& s, std::string_view error);
  void FinishAll();
  // The node is no longer a primary. Its log may be replaced, and old positions would then confirm other writes.
  void OnDemotion();
  void Forget(ClientSession& s);
  Deadlines& deadlines() { return deadlines_; }
  size_t timeouts() const { return deadlines_.size(); }

  // See CommitQueue::WaitListener.
  void OnQueueEntry(ClientSession& s, std::string_view error);
  // Replies to the sessions whose writes enough replicas have acknowledged.
  void CheckAcks();
  // Before and after CommitQueue::Configure.
  void FailIfLogIsOff();
  void ResumeIfLogged();

 private:
  // Returns a storage shard in which the session has writes that are not synced yet. Requires the AOF.
  std::optional<uint32_t> ShardNotDurable(const ClientSession& s) const;
  bool OwnWritesDurable(const ClientSession& s) const { return commits_->logged() && !ShardNotDurable(s).has_value(); }
  int64_t Replicas(const ClientSession& s, bool aof) const { return shards_->acks().Count(s.wrote, aof); }
  bool Satisfied(const ClientSession& s) const;
  void WriteAcknowledged(const ClientSession& s, bool aof, ReplyWriter& reply) const;
  // Wakes the session when its writes to `shard` may be durable or, without a shard, when the AOF is enabled.
  void Register(ClientSession& s, std::optional<uint32_t> shard);

  EventLoop* const loop_;
  ShardSet* const shards_;
  Connections* const connections_;
  CommitQueue* const commits_;
  DeferredReplies* const deferred_;
  LogFollowers* const followers_;
  Deadlines deadlines_;
  std::vector<uint64_t> log_waiters_;  // WAITAOF, while the log is being switched on
  std::vector<uint64_t> ack_waiters_;  // sessions that wait for replicas
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_ACK_WAITS_H_
