// Executes consecutive pipelined commands with as little work as possible under the shard locks. Loop thread only.
//
// The session, permissions and routing are checked before locking, and the shards once for the whole run. Statistics
// and commit barriers follow after unlocking. The commands run in order, each with its own log record. A run never
// refuses or postpones a command: it ends there, and Dispatcher::Execute decides.
#ifndef SKEIN_NODE_DISPATCH_COMMAND_RUN_H_
#define SKEIN_NODE_DISPATCH_COMMAND_RUN_H_

#include <array>
#include <cstddef>
#include <cstdint>

#include "node/dispatch/batch.h"
#include "node/dispatch/blocking.h"
#include "node/dispatch/key_locks.h"
#include "node/net/session_limits.h"
#include "node/replies/commit_queue.h"
#include "node/shards/executor.h"

namespace skein::node {

class CommandRun {
 public:
  CommandRun(EventLoop* loop, MessageOutbox* outbox, ShardLocks* locks, HomeShards* home, MemoryLimit* memory,
             CommandMeter* meter, Executor* executor, SessionLimits* limits, CommitQueue* commits, Blocking* blocking,
             KeyLocks* keys)
      : loop_(*loop),
        outbox_(*outbox),
        locks_(*locks),
        home_(*home),
        memory_(*memory),
        meter_(*meter),
        executor_(*executor),
        limits_(*limits),
        commits_(*commits),
        blocking_(*blocking),
        keys_(*keys) {}

  struct Span {
    size_t begin, end;
  };
  // Returns the first run at or after `from`, or an empty span at the end of the batch. Executing the commands before
  // the run can invalidate the result. Needs no lock.
  Span Plan(const ClientSession& s, const CommandBatch& batch, size_t from) const;
  // Executes the commands [begin, end) of a plan and returns where it has stopped. It uses the exclusive locks that the
  // loop holds, or in shared mode locks the slots of each command in turn.
  // It releases the locks at the end of the batch, or if another loop has asked for them.
  size_t Execute(ClientSession& s, const CommandBatch& batch, size_t begin, size_t end);

 private:
  struct Result {
    LogPoint point;
    size_t reply_end = 0;
    uint64_t cycles = 0;  // duration of the timed group that ends with this command, or 0
  };

  // These two admit and lock each command in one of the modes.
  class ExclusiveSteps;
  class SharedSteps;

  template <typename Steps>
  [[gnu::flatten]] size_t ExecuteLocked(ClientSession& s, const CommandBatch& batch, size_t begin, size_t end,
                                        ReplyBudget* budget);
  // The first reply starts at `reply_begin`.
  void Record(ClientSession& s, const CommandBatch& batch, size_t begin, size_t end, size_t reply_begin);

  EventLoop& loop_;
  MessageOutbox& outbox_;
  ShardLocks& locks_;
  HomeShards& home_;
  MemoryLimit& memory_;
  CommandMeter& meter_;
  Executor& executor_;
  SessionLimits& limits_;
  CommitQueue& commits_;
  Blocking& blocking_;
  KeyLocks& keys_;
  std::array<Result, CommandBatch::kMaxCommands> results_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_COMMAND_RUN_H_
