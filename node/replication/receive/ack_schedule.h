// Decides when one connection of a replica acknowledges its position and answers probes. It is a part of FlowStream.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_ACK_SCHEDULE_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_ACK_SCHEDULE_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "node/replication/receive/flow_messages.h"

namespace skein::node::flow {

class AckSchedule {
 public:
  // `eager`: the primary wants to hear of every confirmed record at once, as under write-commit quorum.
  AckSchedule(bool eager, int64_t now_ms) : eager_(eager), acked_ms_(now_ms) {}

  void OnAsk(AckPayload asked) {
    asked_ = asked;
    // A stopping primary asks for an acknowledged position again, to find out which replicas still respond.
    if (asked_.received == acked_.received) acked_.received = 0;
  }
  void OnProbe(uint64_t number) { probe_ = number; }

  const AckPayload& acked() const { return acked_; }
  // Whether it is time to acknowledge without being asked.
  bool Overdue(int64_t now_ms, bool news) const { return now_ms - acked_ms_ >= (news ? kAckMs : kIdleAckMs); }

  // Sends what is due. A flow without a position acknowledges LSN 0, which shows that it is alive.
  void Acknowledge(bool overdue, Step& step) {
    const AckPayload ack = step.view->Position();
    const bool asked = (ack.received >= asked_.received && acked_.received < asked_.received) ||
                       (ack.durable >= asked_.durable && acked_.durable < asked_.durable);
    const bool due = overdue || asked || (eager_ && ack.confirmed() > acked_.confirmed());
    // Nothing is queued behind output that the socket has not taken.
    if ((!due && probe_ == 0) || step.view->sending()) return;
    step.Emit(Send{std::exchange(probe_, 0), due ? std::optional(ack) : std::nullopt});
    if (!due) return;
    acked_ = ack;
    acked_ms_ = step.now_ms;
  }

 private:
  static constexpr int64_t kAckMs = 100, kIdleAckMs = 1000;

  const bool eager_;
  int64_t acked_ms_;
  AckPayload acked_, asked_;
  uint64_t probe_ = 0;  // the number of the unanswered probe, or 0 if there is none
};

}  // namespace skein::node::flow

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_ACK_SCHEDULE_H_
