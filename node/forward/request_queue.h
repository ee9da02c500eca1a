// The unanswered requests of one client. Sends their parts, retries those that have had no effect, and writes the
// replies in order. README.md has the rules. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_REQUEST_QUEUE_H_
#define SKEIN_NODE_FORWARD_REQUEST_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/config/check.h"
#include "node/forward/doubtful_input.h"
#include "node/forward/forward_context.h"
#include "node/forward/lost_writes.h"
#include "node/forward/outbound_link.h"
#include "node/forward/proxy_tracking.h"
#include "node/forward/publish_order.h"
#include "node/forward/receipts.h"
#include "node/forward/request_part.h"
#include "node/forward/request_texts.h"
#include "node/forward/written_shards.h"
#include "node/stats/command_infos.h"
#include "node/util/fifo.h"

namespace skein::node {

ChannelIdentity IdentityOf(const ForwardContext& context, const ClientState& client);

class RequestQueue {
 public:
  RequestQueue(const ForwardContext* context, ClientSession* session)
      : context_(context), s_(*session), texts_(session), order_(context, session) {}

  bool empty() const { return parts_.empty(); }
  // Whether another request may be added.
  bool accepts() const;
  // Whether a request for this node would follow all earlier ones on one channel. If not, Await an empty queue.
  bool ContinuesOn(bus::NodeIndex node) const { return in_flight_ == 0 || (node == node_ && node != bus::kNobody); }
  // Whether the next request may publish on this node without overtaking a message. If not, Await an empty queue.
  bool MayPublishOn(bus::NodeIndex node);
  // Parks the session until the queue accepts requests, or until it is empty.
  void Await(bool until_empty);
  // See Relay.
  size_t memory() const;
  size_t awaited_output() const;

  // ---- Adding a request
  // Adds a request whose reply is already known.
  void Answer(std::string_view reply, CommandInfo* refused = nullptr);
  // The result is valid until the next call. The form with `words` encodes a command.
  RequestPart& AddPart(std::string_view text);
  RequestPart& AddPart(Buffer text);
  RequestPart& AddPart(Args words);
  // Blocks further requests until this one is answered. Call before Submit, with no earlier request in the queue.
  void RunAlone(std::function<void(std::string_view reply)> on_reply = nullptr);
  // Sends the parts that have been added, unless the client has been dropped because one did not fit in memory.
  void Submit(std::unique_ptr<ReplyPlan> plan = nullptr);

  // ---- Writes that must not run: the rest of a pipeline after INDOUBT, and all after the client has given up
  bool refuses_writes() const { return doubtful_.active() || given_up_; }
  std::string WriteRefusal() const;
  void BeginDoubt() { doubtful_.Begin(s_, context_->loop->now_mono_ms()); }
  DoubtfulInput& doubtful_input() { return doubtful_; }
  // Call when the client begins to wait, and whenever one of its requests has ended.
  void BeginWait() { waits_since_ms_ = context_->loop->now_mono_ms(); }
  void EndWait();
  // Closes the client if it has given up, so that the owners drop its writes that have not started.
  void CancelAbandonedWrites();

  // ---- Steps
  // While this is set, an empty queue schedules the session instead of resuming it, and is not idle.
  void set_coordinated(bool yes) { coordinated_ = yes; }
  // Sends the parts that have been added, which must be the only ones, and all of kind kStep.
  void SubmitSteps();
  // Closes the channels of the steps that have not been answered, and lets these fail. They must not be writes.
  void AbandonSteps();
  // Call once the queue is empty again.
  std::vector<StepReply> TakeStepReplies() { return std::exchange(step_replies_, {}); }
  // Whether a request that has found no node since this time should fail.
  bool IsWaitOver(int64_t since_ms) const;
  // Whether a request of this age must not start any more, because its client has left or the node is stopping.
  bool MustStopWaiting(int64_t since_ms) const;
  // The error for a request that has waited in vain. `last` is that of its last attempt, if it had one.
  static std::string FinalError(std::string_view last);

  // ---- Channels
  // Call before the client's user, database or protocol changes. The queue must be empty.
  void ForgetIdentity() { ++identity_; }
  // Whether the channels of the client's WATCH still exist, and have all watched keys.
  bool watch_intact() const;
  // The IDs of the nodes of those channels.
  std::vector<std::string> WatchingNodes() const;
  // `used`: EXEC has been sent, so the owner unwatches the keys itself. Otherwise the queue must be empty.
  void EndWatch(bool used);
  void Unblock(bool with_error);
  // See Loop. If the client has been killed, the owners also drop its commands that have not started.
  void AwaitOwners(Receipts* receipts, const Loop::ReplyHold& hold);
  // Closes the channels that have not been used since the last call.
  void CloseIdleChannels();
  void CloseChannels();
  // Returns the primaries that WAIT must ask. The queue must be empty.
  WrittenShards& TakeStockOfWrites();
  // Takes over the state of the empty queue that the client had on its previous loop.
  void Inherit(const RequestQueue& other);

  // ---- CLIENT TRACKING
  // Null until StartTracking, which requires an empty queue.
  ProxyTracking* tracking() const { return tracking_.get(); }
  void StartTracking();

  // Lets the owners send more replies, unless the client has too many unread replies.
  void Pace();
  // Called by the Agenda when the session is scheduled.
  void Run();
  // Writes the replies that are complete, and resumes the session if it can.
  void Deliver();

 private:
  // The client's channel to one node.
  struct Lane final : ChannelUser {
    explicit Lane(RequestQueue* its_queue) : queue(its_queue) {}
    void OnReplyBytes(std::string_view bytes, bool last) override { queue->OnReplyBytes(*this, bytes, last); }
    void OnTurn() override { queue->Transmit(*this); }
    void OnBacklog() override { queue->OnBacklog(); }
    void OnRestated(std::string_view command) override {
      if (transmitted != 0) queue->texts_.Replace(command, &queue->at(sent.front()));
    }
    void OnEnd(ChannelEnd end) override { queue->OnEnd(*this, end); }

    RequestQueue* const queue;
    ForwardChannel* channel = nullptr;
    Fifo<uint64_t> sent;  // numbers of parts
    // The link has taken the first `transmitted` of these parts, and `offset` bytes of the next one.
    size_t transmitted = 0, offset = 0;
    bool paused = false;  // nothing more is transmitted before the next reply
    Buffer reply;         // an incomplete reply
    size_t passed = 0;    // the bytes of the incomplete reply that were passed on to the client instead of buffered
    uint64_t identity = 0;
    bool used = true, watching = false;
    bool wrote = false;  // a write on this channel is recorded in written_
  };

  RequestPart& at(uint64_t number) { return parts_[number - first_]; }
  uint64_t end() const { return first_ + parts_.size(); }
  RequestPart& NewPart();

  // ---- Sending
  bus::NodeIndex NodeFor(const RequestPart& part) const;
  // Returns null, and stores the reason in the part, if no link is ready.
  OutboundLink* LinkFor(RequestPart& part);
  Lane* FindLane(const OutboundLink* link) const;
  Lane* WatchingLane() const;
  const std::string& NodeIdOf(const Lane& lane) const;
  // Returns false if the part has to keep waiting.
  bool Send(uint64_t number);
  // A write on several nodes begins only when all can be reached.
  bool CanBegin(uint64_t first);
  void CloseLanes(absl::FunctionRef<bool(Lane&)> which);

  // ---- Transferring bytes (request_transfer.cc)
  // Passes the text of the lane's parts to the link until the link accepts no more.
  void Transmit(Lane& lane);
  // Whether the owner gets the part's buffer instead of a copy.
  bool IsLent(const Lane& lane, const RequestPart& part) const;
  // Removes the lane's first part, and returns its number.
  uint64_t TakeAnswered(Lane& lane);
  void OnReplyBytes(Lane& lane, std::string_view bytes, bool last);
  // Whether the lane's incomplete reply goes to the client while it arrives.
  bool MayPassOn(const Lane& lane) const;
  void PassOn(Lane& lane, std::string_view bytes, bool last);
  // The bytes of complete and incomplete replies that have not reached the client's output buffer.
  size_t held_replies() const;

  // ---- Receiving
  // If `storage` is not null, it holds exactly this reply, and may be moved from.
  void OnReply(Lane& lane, std::string_view reply, Buffer* storage);
  void OnBacklog();
  void NoteSuccess(Lane& lane, const RequestPart& part);
  void SetReply(RequestPart& part, std::string_view reply);
  void Finish(uint64_t number, RequestPart::State state);
  void WriteReply();
  void KeepStepReplies();
  void PopRequest();
  // Keeps blocked_clients up to date.
  void CountBlocked();

  // ---- Failures (request_recovery.cc)
  // If the reply is a refusal, handles it and returns true.
  bool TakeRefusal(const Lane& lane, uint64_t number, std::string_view reply);
  void NoteDoubt(const RequestPart& part) {
    if (part.write && part.kind != RequestPart::Kind::kStep) BeginDoubt();
  }
  void OnEnd(Lane& lane, ChannelEnd end);
  // Answers the lost writes with INDOUBT, or sleeps until that is allowed.
  void SettleLostWrites();
  void Postpone(RequestPart& part);
  void Fail(uint64_t number, std::string_view reply);
  // Call after a part has been given an error in place of its owner's reply.
  void CountFailure(const RequestPart& part);
  void FailWaitingSteps();
  void Recover();
  bool HasTimedOut();
  void FailUnrepeatable();
  // Fails the requests that wait for an outage which is already older than proxy-retry-timeout.
  void FailHopeless();
  void Resend();
  void GiveUp();

  const ForwardContext* const context_;
  ClientSession& s_;
  Fifo<RequestPart> parts_;
  uint64_t first_ = 0;      // sequence number of the first part
  uint64_t submitted_ = 0;  // one past the number of the last submitted part
  RequestTexts texts_;
  bool muted_ = false;  // the client wants no replies to the parts
  size_t held_ = 0;     // bytes of the parts' replies
  uint32_t in_flight_ = 0, waiting_ = 0;
  LostWrites lost_;                     // lost writes count as in flight
  uint64_t epoch_ = 0;                  // Peers::epoch() when the parts in flight were routed
  bus::NodeIndex node_ = bus::kNobody;  // of the parts in flight; kNobody if they went to several
  std::vector<StepReply> step_replies_;

  std::vector<std::unique_ptr<Lane>> lanes_;
  uint64_t identity_ = 0;
  uint32_t watching_lanes_ = 0;  // the lanes that have watched keys since the first WATCH, including lost lanes
  WrittenShards written_;
  PublishOrder order_;
  std::unique_ptr<ProxyTracking> tracking_;

  bool coordinated_ = false, alone_ = false, awaits_empty_ = false, starved_ = false, counted_as_blocked_ = false;
  DoubtfulInput doubtful_;
  bool given_up_ = false;
  int64_t waits_since_ms_ = 0;
  std::function<void(std::string_view)> on_reply_;

  // The number of attempts since the last progress, and the times of the first and the last attempt.
  uint32_t rounds_ = 0;
  int64_t stalled_since_ms_ = 0, resent_ms_ = 0;
  bool rested_ = false;  // the session has slept since the last attempt

  // When retrying last timed out, and the errors at that time. For a while, these errors are not retried.
  int64_t gave_up_ms_ = 0;
  std::set<std::string, std::less<>> futile_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_REQUEST_QUEUE_H_
