// Collects data from all loops, for commands such as INFO and CLIENT LIST. See Loop::GatherLoops.
#ifndef SKEIN_NODE_REPLIES_LOOP_SURVEY_H_
#define SKEIN_NODE_REPLIES_LOOP_SURVEY_H_

#include <functional>
#include <string>
#include <vector>

#include "node/api/call.h"
#include "node/api/loop.h"
#include "node/net/connections.h"
#include "node/replies/deferred_replies.h"
#include "node/runtime/loops.h"
#include "node/shards/shard_locks.h"

namespace skein::node {

// One per loop, used only on its thread.
class LoopSurvey {
 public:
  using Part = std::function<std::string(Loop&)>;
  using HoldingPart = std::function<std::string(Loop&, const Loop::ReplyHold&)>;
  using Whole = std::function<void(ReplyWriter&, const std::vector<std::string>&)>;

  LoopSurvey(EventLoop* loop, const PerLoop<Loop>* apis, ClientPlacement* placement, ShardLocks* locks,
             DeferredReplies* deferred)
      : loop_(loop), apis_(apis), placement_(placement), locks_(locks), deferred_(deferred) {}

  void Ask(Call& call, const Part& part, const Whole& whole);
  void AskWithHold(Call& call, const HoldingPart& part, const Whole& whole);

 private:
  EventLoop* const loop_;
  const PerLoop<Loop>* const apis_;
  ClientPlacement* const placement_;
  ShardLocks* const locks_;
  DeferredReplies* const deferred_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_LOOP_SURVEY_H_
