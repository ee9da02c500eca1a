// Applies the buffer limits to the sessions of one loop: client-output-buffer-limit, client-query-buffer-limit and
// maxmemory-clients. Also decides when the commands of a client that does not read are postponed.
#ifndef SKEIN_NODE_NET_SESSION_LIMITS_H_
#define SKEIN_NODE_NET_SESSION_LIMITS_H_

#include <cstddef>

#include "node/net/client_memory.h"
#include "node/net/client_session.h"
#include "node/net/reply_budget.h"
#include "node/runtime/event_loop.h"

namespace skein::node {

// Loop thread only.
class SessionLimits {
 public:
  // No command is postponed while less output than this is pending.
  static constexpr size_t kMinOutputMark = 256u << 10;

  SessionLimits(EventLoop* loop, ClientMemory* memory) : loop_(loop), memory_(memory) {}

  ReplyBudget Budget(const Caller& caller, size_t pending = 0) const {
    return {memory_, loop_->config(), caller, pending};
  }
  // Call when a command has written `reply` under `budget`. An overflowed reply is removed and its client dropped.
  void Settle(ClientSession& s, const ReplyBudget& budget, ReplyWriter& reply) {
    if (budget.overflow() == Overflow::kNone) return;
    reply.Discard();
    if (s.muted()) return;
    s.replies_unwanted ? static_cast<void>(s.Append(s.replies(), kUnwantedReply)) : Drop(s, budget.overflow());
  }
  // Whether the session is within its limits with `more` bytes of output added. If not, it is dropped.
  bool Check(ClientSession& s, size_t more = 0);
  bool CheckOutput(ClientSession& s, size_t more = 0);
  bool CheckMemory(ClientSession& s, size_t more = 0);
  bool CheckInput(ClientSession& s);
  // The same for one reply of `bytes` that is sent while it arrives, and so is never buffered as a whole.
  bool CheckReply(ClientSession& s, size_t bytes);
  // Sends nothing more to the client, and closes it once its current command or transaction has finished.
  void Drop(ClientSession& s, Overflow why);
  // The session is closing.
  void Forget(ClientSession& s);

  // Whether `input` bytes of commands should wait until the client has read some replies. The node keeps reading
  // meanwhile, because many clients write a whole pipeline before they read.
  bool Postpones(const ClientSession& s, size_t input) const;
  // The pending output of a session above which its commands may be postponed.
  size_t OutputMark(const ClientSession& s) const;
  bool OutputIsScarce() const;

 private:
  const OutputLimit& OutputLimitOf(const ClientSession& s) const {
    return s.st.listens() ? loop_->config().output_pubsub : loop_->config().output_normal;
  }

  EventLoop* const loop_;
  ClientMemory* const memory_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_SESSION_LIMITS_H_
