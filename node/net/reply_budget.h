// The limits of one reply while it is built. It needs no session, so a command is limited on whichever thread runs it.
#ifndef SKEIN_NODE_NET_REPLY_BUDGET_H_
#define SKEIN_NODE_NET_REPLY_BUDGET_H_

#include <cstddef>

#include "node/api/call.h"
#include "node/config/config.h"
#include "node/net/client_memory.h"
#include "node/resp/reply.h"

namespace skein::node {

// Move-only. Keep it until the reply has reached its session: the reply's memory is counted for that long.
class ReplyBudget final : public ReplyLimit {
 public:
  // `pending`: the size of the client's earlier unsent replies, as far as it is known.
  ReplyBudget(ClientMemory* memory, const Config& config, const Caller& caller, size_t pending)
      : reservation_(memory, caller.no_evict || caller.scripted), hard_(HardLimit(config, caller)), pending_(pending) {}

 private:
  static size_t HardLimit(const Config& config, const Caller& caller) {
    if (caller.scripted) return config.script_memory_limit;  // the reply goes to the script, not to the client
    if (caller.muted) return kStep;
    return (caller.listens ? config.output_pubsub : config.output_normal).hard;
  }
  Overflow Check(size_t bytes) override {
    if (hard_ != 0 && pending_ + bytes > hard_) return Overflow::kOutputLimit;
    return reservation_.GrowTo(bytes, pending_) ? Overflow::kNone : Overflow::kClientMemory;
  }

  ClientMemory::Reservation reservation_;
  size_t hard_;  // 0: none
  size_t pending_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_REPLY_BUDGET_H_
