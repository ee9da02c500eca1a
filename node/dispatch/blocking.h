// Blocking commands, such as BLPOP and XREAD.
//
// Such a command first runs like any other. If it finds no data, it is stored in its storage shard
// (shards/blocked_clients.h) and its reply is deferred. The loop that later writes to one of its keys runs it again,
// under the same lock and with the same executor, so it is logged, counted and checked like the non-blocking command.
#ifndef SKEIN_NODE_DISPATCH_BLOCKING_H_
#define SKEIN_NODE_DISPATCH_BLOCKING_H_

#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/net/connections.h"
#include "node/replies/deadlines.h"
#include "node/replies/deferred_replies.h"
#include "node/replies/retry_timers.h"
#include "node/runtime/loops.h"
#include "node/shards/executor.h"

namespace skein::node {

// One per loop, used only on its thread.
class Blocking {
 public:
  Blocking(EventLoop* loop, PerLoop<Blocking>* peers, ShardLocks* locks, HomeShards* home, Executor* executor,
           MessageOutbox* outbox, Connections* connections, DeferredReplies* deferred);

  // ---- This loop's clients
  // Blocks the client after its command has found no data. Requires the storage shard's exclusive lock or, for a pop,
  // SharedLocks::LockBlockedClients.
  void Begin(ClientSession& s, const ShardWork& work, const Awaited& awaited, ShardHost& host);
  // Unblocks the client with the error `why`, or with the timeout reply if `why` is empty.
  void Cancel(const ClientSession& s, std::string_view why);
  // Called when the session closes.
  void Forget(ClientSession& s);
  // Ends the wait without a reply, and closes the connection once earlier replies have been sent. Job queue workers
  // reconnect after a disconnection, whereas an error reply makes them exit.
  void Disconnect(const ClientSession& s);
  Deadlines& deadlines() { return deadlines_; }
  size_t timeouts() const { return deadlines_.size(); }

  // ---- Any loop's clients
  // Runs the blocked commands whose keys have become ready. Call after a command, with the storage shard's lock held.
  void Serve(ShardHost& host) {
    if (host.blocked().any_ready()) [[unlikely]]
      ServeReady(host);
  }
  // The same for all shards whose exclusive locks or blocked clients the loop holds.
  void ServeHeld() {
    for (ShardHost* host : locks_->held()) Serve(*host);
    if (ShardHost* const host = locks_->shared().host_of_blocked_clients()) Serve(*host);
  }
  // Delivers the replies produced by Serve and ServeHeld. Call after the reply of the triggering command, so that
  // subscribers see that command and those it has unblocked as one step.
  void SendAnswers() {
    if (!answers_.empty()) [[unlikely]]
      DeliverAnswers();
  }
  // Serves the clients whose keys became ready through replication or expiration, or that could not be served earlier.
  void ServeHomeShards();
  // After a change of slots or role, unblocks the clients that this node can no longer serve. Requires the locks of the
  // loop's home shards.
  void Review();
  // Unblocks all clients with an error before the storage shards are removed. Requires the same locks.
  void GiveUpAll();

 private:
  struct PendingAnswer {
    uint32_t home;
    uint64_t client, ticket;
    std::shared_ptr<const Buffer> reply;  // shared, because a message to another loop must be copyable
    LogPoint point;
    Overflow overflow;
    std::shared_ptr<ReplyBudget> counted;  // a large reply stays counted until it has arrived
  };

  void ServeReady(ShardHost& host);
  void DeliverAnswers();
  // Runs the first command blocked on `key` that arrived after *arrival, and advances *arrival to it. Returns false if
  // there is none, or no capacity to run it.
  bool ServeNext(ShardHost& host, const BlockedClients::Key& key, uint64_t* arrival);
  // Ends the wait of a client whose user may no longer run its command, and returns false.
  bool Authorize(ShardHost& host, BlockedClient* client);
  void GiveUp(ShardHost& host, uint64_t client, absl::FunctionRef<void(ReplyWriter&)> write,
              const LogPoint& point = {});
  void Answer(const BlockedClient& client, Buffer reply, const LogPoint& point, ReplyBudget budget);
  // On the client's loop.
  void TakeReply(const PendingAnswer& answer);
  void End(ClientSession& s);

  EventLoop* const loop_;
  PerLoop<Blocking>* const peers_;
  ShardLocks* const locks_;
  HomeShards* const home_;
  Executor* const executor_;
  MessageOutbox* const outbox_;
  Connections* const connections_;
  DeferredReplies* const deferred_;
  Deadlines deadlines_;
  RetryTimers retries_;
  std::vector<PendingAnswer> answers_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_BLOCKING_H_
