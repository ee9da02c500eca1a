// Failover on request under write-commit quorum: CLUSTER FAILOVER, and the shutdown of a primary.
//
// In a planned failover the primary holds all commands and waits until every member has its writes and has confirmed
// its reads. The member then stands for election as usual, so no client gets an error.
#ifndef SKEIN_BUS_QUORUM_WIRING_QUORUM_FAILOVER_H_
#define SKEIN_BUS_QUORUM_WIRING_QUORUM_FAILOVER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "bus/api/engine.h"
#include "bus/quorum_wiring/quorum_group.h"
#include "bus/quorum_wiring/shard_restart.h"
#include "bus/state/clock.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class QuorumFailover {
 public:
  // The pointers must outlive this object.
  QuorumFailover(const NodeTable* table, const OwnState* own, const SlotMap* slots, const Epochs* epochs,
                 const EngineOptions* options, QuorumGroup* group, const ShardRestart* restart, Liveness* liveness,
                 Random* random, Clock clock, Outbox* out)
      : table_(table),
        own_(own),
        slots_(slots),
        epochs_(epochs),
        options_(options),
        group_(group),
        restart_(restart),
        liveness_(liveness),
        random_(random),
        clock_(clock),
        out_(out) {}

  // Each request gets one reply, possibly in a later step. `stopped`: this node is a primary that cannot serve.
  void On(uint64_t request, const FailoverCommand& c, bool stopped);
  void On(uint64_t request, const HandOverCommand& c);
  void OnMessage(const Node& from, const proto::Resignation& message);
  void OnDataPlane(const DataPlaneEvent& event);
  void Tend();

  bool freezing() const { return freeze_.until_ms != 0; }
  bool handing_over() const { return shutdown_.request != 0; }
  size_t waiting() const { return takeovers_.size() + (handing_over() ? 1 : 0); }

 private:
  struct Freeze {
    NodeId successor;
    uint64_t term = 0;
    int64_t until_ms = 0;  // 0: none
    int64_t next_grant_ms = 0;
    std::vector<uint64_t> ends = {};  // empty until the data plane has answered
    int64_t await_replies_until_ms = 0;
    bool replies_wait = false;
  };
  // A CLUSTER FAILOVER that is answered once this copy may stand for election, or a TAKEOVER whose outcome is open.
  struct Unanswered {
    uint64_t request;
    FailoverCommand command;
    int64_t until_ms;
    uint64_t term;                  // when it arrived
    bool awaits_admission = false;  // The copy was not in sync, and the primary has been asked to add it.
  };
  // A takeover without a vote, which is answered when this node serves.
  struct Takeover {
    uint64_t request;
    int64_t until_ms;
  };
  // This replica's request that the primary of `term` resign.
  struct Request {
    uint64_t term = 0;
    int64_t until_ms = 0, next_ms = 0;
  };
  struct Shutdown {
    uint64_t request = 0;  // 0: none
    int64_t until_ms = 0;
    bool lingers = false;  // this node keeps running until it has been removed, because the removal needs its vote
    FailoverCause cause = FailoverCause::kHandedOver;
  };

  size_t ReachableVoters() const;
  void TakeOver(uint64_t request);
  void BeginFreeze(const Node& successor);
  void Send(const Node& to, uint64_t term, bool granted);
  // Returns false if another request is waiting, after replying with an error.
  bool Postpone(uint64_t request, const FailoverCommand& c, bool awaits_admission);
  // Probes node `id`, and returns whether it may still answer.
  bool Responds(const NodeId& id);
  void TendUnanswered();
  void TendPlainTakeover();
  void TendTakeovers();
  // Call in every step for as long as the primary of `term` should admit this copy, and then resign.
  void AskToResign(uint64_t term);
  void RepeatRequest();
  void TendFreeze();
  void TendShutdown();

  const NodeTable* table_;
  const OwnState* own_;
  const SlotMap* slots_;
  const Epochs* epochs_;
  const EngineOptions* options_;
  QuorumGroup* group_;
  const ShardRestart* restart_;
  Liveness* liveness_;
  Random* random_;
  const Clock clock_;
  Outbox* out_;
  std::optional<Unanswered> unanswered_;
  std::vector<Takeover> takeovers_;
  Request request_;
  Freeze freeze_;
  Shutdown shutdown_;
  // These fields come from the last resignation in favor of this node.
  NodeId leaving_;               // the primary, if it shuts down as soon as it has been removed
  std::vector<NodeId> stopped_;  // see InSyncSet::OnStopped
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_QUORUM_FAILOVER_H_
