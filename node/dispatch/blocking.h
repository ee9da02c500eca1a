// Commands that wait for what their keys do not hold yet: BLPOP and its relatives, and XREAD.
//
// Such a command runs like any other. If it finds nothing, its shard keeps it (shards/blocked_clients.h), and its
// client is owed a reply. The loop that later puts a value into one of its keys runs it again, under the same lock and
// by the same executor: so it is logged, counted and refused as the plain command would be.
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

// One for each loop; its thread.
class Blocking {
 public:
  Blocking(EventLoop* loop, PerLoop<Blocking>* peers, ShardLocks* locks, HomeShards* home, Executor* executor,
           MessageOutbox* outbox, Connections* connections, DeferredReplies* deferred);

  // ---- This loop's clients
  // With the shard's lock: the command has found nothing.
  void Begin(ClientSession& s, const ShardWork& work, const Awaited& awaited, ShardHost& host);
  // It waits no more: `why` is the error, or empty as if its time had passed.
  void Cancel(const ClientSession& s, std::string_view why);
  // It is being closed.
  void Forget(ClientSession& s);
  // Ends the wait without a reply, and closes the connection after earlier replies. Job queue workers reconnect after
  // that, whereas an error ends them.
  void Disconnect(const ClientSession& s);
  Deadlines& deadlines() { return deadlines_; }
  size_t timeouts() const { return deadlines_.size(); }

  // ---- Any loop's clients
  // With the shard's lock, after a command that may have put there what others wait for.
  void Serve(ShardHost& host) {
    if (host.state().blocked.any_ready()) [[unlikely]]
      ServeReady(host);
  }
  // The same for all shards whose locks the loop holds.
  void ServeHeld() {
    for (ShardHost* host : locks_->held()) Serve(*host);
  }
  // After those two, and after the reply of the command that has caused it: so the command and those that it has
  // served are one step for subscribers.
  void SendAnswers() {
    if (!answers_.empty()) [[unlikely]]
      DeliverAnswers();
  }
  // Those that replication or expiry has made ready, or that could not be served when they became so.
  void ServeHomeShards();
  // With the locks of the home shards. Slots or the role have gone elsewhere, and those who wait are told so.
  void Review();
  // Likewise: the shards go.
  void GiveUpAll();

 private:
  struct PendingAnswer {
    uint32_t home;
    uint64_t client, ticket;
    std::string reply;
    LogPoint point;
    Overflow overflow;
    std::shared_ptr<ReplyBudget> counted;  // a large reply stays counted until it has arrived
  };

  void ServeReady(ShardHost& host);
  void DeliverAnswers();
  // Runs the next one after *arrival that waits for what is in this key, and sets *arrival to its own. False: there is
  // none, or no room to run it.
  bool ServeNext(ShardHost& host, const BlockedClients::Key& key, uint64_t* arrival);
  // Ends the wait of a client whose user may no longer run its command, and returns false.
  bool Authorize(ShardHost& host, BlockedClient* client);
  void GiveUp(ShardHost& host, uint64_t client, absl::FunctionRef<void(ReplyWriter&)> write,
              const LogPoint& point = {});
  void Answer(const BlockedClient& client, std::string_view reply, const LogPoint& point, ReplyBudget budget);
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
