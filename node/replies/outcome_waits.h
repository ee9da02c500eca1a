// The sessions whose replies a replaced primary holds until its successor has said which records have survived. Loop
// thread only.
#ifndef SKEIN_NODE_REPLIES_OUTCOME_WAITS_H_
#define SKEIN_NODE_REPLIES_OUTCOME_WAITS_H_

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "node/net/connections.h"
#include "node/replies/reply_outcomes.h"
#include "node/runtime/event_loop.h"
#include "node/shards/home_shards.h"
#include "node/shards/shard_set.h"
#include "node/stats/reply_meter.h"
#include "storage/log/record.h"

namespace skein::node {

class OutcomeWaits {
 public:
  // Fails the held replies of a session whose outcome will not be known.
  using GiveUpOn = std::function<void(ClientSession& s)>;

  // The pointers must outlive this.
  OutcomeWaits(EventLoop* loop, ShardSet* shards, HomeShards* home, Connections* connections, ReplyMeter* meter,
               GiveUpOn give_up)
      : loop_(loop),
        shards_(shards),
        home_(home),
        connections_(connections),
        meter_(meter),
        give_up_(std::move(give_up)) {}

  // Call with the locks of the home shards when `term` has ended. Sessions that wait here get Gate::kOutcome.
  void Begin(uint64_t term, uint64_t answered_probe);
  // The node that this one now follows, or null if there is none yet or no session waits.
  const bus::TopologyNode* successor() const;
  // Whether the successor must be asked about this storage shard.
  bool Awaits(uint32_t shard) const { return awaited_[shard] && survived_[shard] == 0; }
  // The successor's log of this storage shard has `history`, and is committed up to `committed`.
  void OnAnswer(uint32_t shard, const std::vector<storage::Reign>& history, storage::Lsn committed);
  // Answers the sessions if their outcome is known, or if they have waited for too long.
  void Review();
  void GiveUp();

 private:
  bool Suspend(ClientSession& s, uint64_t answered_probe);
  void Resolve(ClientSession& s);
  void WriteError(const ClientSession& s, const HeldReply& reply, ReplyOutcome outcome, Buffer* out) const;

  EventLoop* const loop_;
  ShardSet* const shards_;
  HomeShards* const home_;
  Connections* const connections_;
  ReplyMeter* const meter_;
  const GiveUpOn give_up_;

  std::vector<uint64_t> sessions_;
  uint64_t term_ = 0;
  std::vector<bool> awaited_;           // by storage shard
  std::vector<storage::Lsn> survived_;  // see JudgeReplies
  int64_t began_ms_ = 0, heard_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_OUTCOME_WAITS_H_
