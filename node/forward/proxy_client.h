// A client of proxy-port: routes each of its commands. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_PROXY_CLIENT_H_
#define SKEIN_NODE_FORWARD_PROXY_CLIENT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "node/dispatch/prepared.h"
#include "node/forward/command_policy.h"
#include "node/forward/inquiry.h"
#include "node/forward/proxy_transaction.h"
#include "node/forward/remote_subscribers.h"
#include "node/forward/request_queue.h"
#include "node/forward/spanning_request.h"

namespace skein::node {

class ProxyClient final : public ScheduledRelay {
 public:
  ProxyClient(const ForwardContext* context, ClientSession* session)
      : ScheduledRelay(Kind::kClient), context_(context), s_(*session), queue_(context, session) {}

  // See ForwardHandler.
  std::optional<Outcome> Forward(const Prepared& p, Args argv, std::string_view input);
  RequestQueue& queue() { return queue_; }
  // Call after slot owners or this node's primary have changed.
  void ReviewRemoteSubscribers() {
    if (remotes_ != nullptr) remotes_->Review();
    ReviewTracking();
  }
  void ReviewTracking() {
    if (queue_.tracking() != nullptr) queue_.tracking()->Review();
  }
  // The configuration has changed.
  void ReviewPatterns();

  // ---- Relay
  bool movable() const override;
  bool owes_replies() const override {
    return !queue_.empty() || spanning_ != nullptr || s_.st.tracking.awaits_primaries;
  }
  size_t memory() const override;
  size_t queued_memory() const override { return transaction_ != nullptr ? transaction_->list.memory() : 0; }
  size_t awaited_output() const override { return queue_.awaited_output(); }
  void OnSent() override { queue_.Pace(); }
  void OnClose() override;
  void OnLeave() override { queue_.CloseChannels(); }
  bool Unblock(bool with_error) override;
  void Run() override;

 private:
  struct Command {
    const Prepared& p;
    const CommandSpec& spec;
    Args argv;
    std::string_view text;
    CommandPolicy policy;

    bool writes() const { return HasEffect(spec) && (spec.scope != Scope::kSession || p.info->publishes); }
  };

  // After a refused WATCH, the next EXEC fails, because the client may have sent it without reading the error.
  enum class RefusedWatch : uint8_t {
    kNone,
    kFirst,     // It was the client's only WATCH, so this lasts only until the end of its pipeline.
    kReported,  // That pipeline has ended. Libraries send no UNWATCH before they use the connection again.
    kOneOfSeveral,
  };

  struct Inspection {
    bool publishes = false;                    // it may run PUBLISH
    std::shared_ptr<Script> script = nullptr;  // of an EVALSHA, if it is known
  };

  std::optional<Outcome> Dispatch(const Prepared& p, Args argv, std::string_view input);
  Command CommandOf(const Prepared& p, Args argv, std::string_view input) const;
  // Switches the client to the new ID of its selected database, which has become whole or sharded.
  Outcome Reselect(uint32_t id);
  Outcome Await(bool until_empty);
  Outcome Refuse(const Command& c, std::string_view error);
  // Owners trust this node's logins, so it forwards nothing while its users may be outdated.
  bool LacksCurrentUsers() const;
  // Returns nullopt if waiting is of no use any more.
  std::optional<Outcome> AwaitUsers();
  // Returns nullopt if the command is allowed.
  std::optional<Outcome> Authorize(const Command& c);
  std::optional<Outcome> RunLocally(const Command& c);
  std::optional<Outcome> Subscribe(const Command& c);

  Outcome SendToSlot(const Command& c);
  Outcome SendSplit(const Command& c);
  Outcome SendToAll(const Command& c);
  Outcome SendWait(const Command& c);
  // Returns kNoSlot if the command has no key.
  uint16_t SlotOf(const Command& c) const;
  // Also remembers the script of an EVAL.
  Inspection Inspect(const Command& c) const;
  bool MayPublishIn(uint16_t slot);
  bool ContinuesIn(uint16_t slot) const;

  // ---- Commands that span nodes (proxy_client_spanning.cc)
  // Returns the error if a command on several slots cannot be split, or else "".
  std::string CheckSplit(const Command& c) const;
  ListedCommand Listed(const Command& c) const;
  // Whether it may run in a batch, together with other commands of a pipeline.
  bool MayBatch(const Command& c) const;
  Outcome BeginBatch(const Command& c);
  // Adds the command to `spanning_`, or waits for that to end.
  Outcome FollowSpanning(const Prepared& p, Args argv, std::string_view input);
  void AdvanceSpanning();

  // ---- Replies that cover the cluster (proxy_client_inquiry.cc)
  bool NeedsPeers(const Command& c) const;
  // Returns nullopt when the command can run on this node.
  std::optional<Outcome> AskPeers(const Command& c);

  // ---- Transactions (proxy_client_multi.cc)
  Outcome OnTransactionCommand(const Command& c);
  Outcome Watch(const Command& c);
  // The state after a WATCH that is refused now.
  RefusedWatch NextRefusedWatch() const {
    return watching() || refused_watch_ != RefusedWatch::kNone ? RefusedWatch::kOneOfSeveral : RefusedWatch::kFirst;
  }
  // `waiting_input`: the bytes that have been read, but not executed.
  void ReviewRefusedWatch(size_t waiting_input);
  Outcome Queue(const Command& c);
  // The error if the command cannot be queued, or "".
  std::string CheckQueued(const Command& c) const;
  // The same for a transaction that would use several slots with this command.
  const char* CheckSpanning(const Command& c, const ListedCommand& listed) const;
  Outcome Exec(const Command& c);
  Outcome ExecInOneSlot(const Command& c);
  // Discards the transaction and ends WATCH. If keys are watched, the request queue must be empty.
  void Discard();
  bool watching() const { return !watched_.empty(); }

  const ForwardContext* const context_;
  ClientSession& s_;
  RequestQueue queue_;
  std::shared_ptr<Inquiry> inquiry_;  // the next command waits for it
  std::unique_ptr<ProxyTransaction> transaction_;
  SlotSpan watched_;
  SlotSpan watched_placements_;                // of the databases of the watched keys, if there are any
  std::unique_ptr<SpanningRequest> spanning_;  // later commands join it or wait for it
  RefusedWatch refused_watch_ = RefusedWatch::kNone;
  std::unique_ptr<RemoteSubscribers> remotes_;  // null until the client first needs one
  bool prunes_remotes_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_PROXY_CLIENT_H_
