// What the RequestQueue does with parts that were refused, could not be sent, or have lost their link.
#include <algorithm>
#include <bitset>
#include <string>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/forward/peers.h"
#include "node/forward/refusal_code.h"
#include "node/forward/request_queue.h"
#include "node/forward/resend_round.h"
#include "storage/base/backoff.h"

namespace skein::node {
namespace {

using SlotBits = std::bitset<storage::kSlots>;

std::string ErrorReply(std::string_view error) { return std::string("-").append(error).append("\r\n"); }

}  // namespace

std::string RequestQueue::FinalError(std::string_view last) {
  if (last.empty()) return ErrorReply("CLUSTERDOWN The command was not sent, because a shard is unavailable");
  if (IsRedirection(RefusalCodeOf(last.substr(1))))
    return ErrorReply("TRYAGAIN The slot is being moved to another shard");
  return std::string(last);
}

void RequestQueue::Postpone(RequestPart& part) {
  part.state = RequestPart::State::kWaiting;
  if (waiting_++ == 0 || in_flight_ == 0) context_->agenda->Schedule(s_);
}

void RequestQueue::Fail(uint64_t number, std::string_view reply) {
  RequestPart& part = at(number);
  if (part.state == RequestPart::State::kWaiting) --waiting_;
  SetReply(part, part.kind == RequestPart::Kind::kOptional ? "" : reply);
  Finish(number, RequestPart::State::kFailed);
}

void RequestQueue::CountFailure(const RequestPart& part) {
  ++context_->loop->stats().proxy_failures;
  const std::string_view reply = part.reply.view();
  if (reply.starts_with('-')) context_->meter->replies().CountUndelivered(reply.substr(1), 1);
}

bool RequestQueue::TakeRefusal(const Lane& lane, uint64_t number, std::string_view reply) {
  RequestPart& part = at(number);
  std::string_view error = reply.substr(1, reply.size() - std::min<size_t>(reply.size(), 3)), advice = kRetryLater;
  if (error.starts_with(kInDoubt)) NoteDoubt(part);
  if (reply.front() == kRefusalMark) {
    advice = error.substr(0, error.find(' '));
    error.remove_prefix(std::min(advice.size() + 1, error.size()));
  } else if (!lane.channel->unconfirmed() && (part.runs_script || !IsTemporaryAfterStart(RefusalCodeOf(error)))) {
    return false;
  } else if (part.preamble != 0 && part.write) {
    // To its owner, a transaction that reads and publishes is a read. But its messages have been sent.
    SetReply(part, ErrorReply(std::string(kInDoubt) + " the primary of its slot could not confirm the transaction"));
    NoteDoubt(part);
    Finish(number, RequestPart::State::kFinished);
    CountFailure(at(number));
    return true;
  }
  if (advice == kDoNotRetry) {
    const std::string_view prefix = part.preamble != 0 ? "EXECABORT Transaction discarded because of: " : "";
    Fail(number, ErrorReply(std::string(prefix).append(error)));
    return true;
  }
  SetReply(part, ErrorReply(error));
  const RefusalCode code = RefusalCodeOf(error);
  part.met_cluster_down = code == RefusalCode::kClusterDown;
  part.asking = code == RefusalCode::kAsk;
  // A WATCH waits until its slot has moved: the transaction may use keys that are still on the other node.
  part.redirected =
      advice != kRetryLater && (part.kind == RequestPart::Kind::kSlot || part.kind == RequestPart::Kind::kStep ||
                                (part.kind == RequestPart::Kind::kWatch && !part.asking));
  part.asking &= part.redirected;
  if (part.redirected) part.target = advice;
  Postpone(part);
  return true;
}

void RequestQueue::OnEnd(Lane& lane, ChannelEnd end) {
  const OutboundLink& link = *lane.channel->link();
  if (end == ChannelEnd::kLost) written_.OnLost(link.node_id());
  if (end == ChannelEnd::kAborted) s_.Close(/*after_replies=*/false);
  if (lane.passed != 0 && !muted_ && !s_.dropped) {
    LOG(INFO) << "closing client " << s_.st.addr << " of proxy-port: the primary has sent only a part of a large reply";
    s_.Drop();
  }
  for (; !lane.sent.empty(); lane.sent.Pop()) {
    RequestPart& part = at(lane.sent.front());
    if (end != ChannelEnd::kClosed && part.write) {
      lost_.Add(lane.sent.front(), end == ChannelEnd::kLost ? link.lease().expiry() : 0);
      continue;
    }
    --in_flight_;
    if (part.publishes) order_.OnAnswered();
    part.redirected = part.asking = false;
    Postpone(part);
  }
  if (tracking_ != nullptr) tracking_->OnEnd(*lane.channel);
  std::erase_if(lanes_, [&lane](const auto& other) { return other.get() == &lane; });
  context_->agenda->Schedule(s_);
}

void RequestQueue::SettleLostWrites() {
  const int64_t now = context_->loop->now_mono_ms();
  for (const uint64_t number : lost_.TakeSettled(now)) {
    --in_flight_;
    if (at(number).publishes) order_.OnAnswered();
    SetReply(at(number), ErrorReply(std::string(kInDoubt) + " the connection to the primary of its slot was lost"));
    NoteDoubt(at(number));
    Finish(number, RequestPart::State::kFinished);
    if (at(number).kind != RequestPart::Kind::kStep) CountFailure(at(number));
  }
  if (!lost_.empty()) context_->agenda->Sleep(s_, lost_.settled_at() - now);
}

void RequestQueue::FailWaitingSteps() {
  for (uint64_t number = first_; number < end(); ++number) {
    RequestPart& part = at(number);
    if (part.state != RequestPart::State::kWaiting) continue;
    --waiting_;
    part.temporary = true;
    Finish(number, RequestPart::State::kFailed);
  }
}

void RequestQueue::AbandonSteps() {
  CloseLanes([this](Lane& lane) {
    if (lane.sent.empty()) return false;
    for (; !lane.sent.empty(); lane.sent.Pop(), --in_flight_) {
      SetReply(at(lane.sent.front()), ErrorReply("TRYAGAIN A primary has not answered in time"));
      Postpone(at(lane.sent.front()));
    }
    lane.channel->Cancel();
    return true;
  });
  FailWaitingSteps();
  Deliver();
}

void RequestQueue::Run() {
  if (tracking_ != nullptr) tracking_->Run(/*idle=*/empty() && !coordinated_);
  if (!lost_.empty()) SettleLostWrites();
  if (waiting_ != 0 && parts_.front().kind == RequestPart::Kind::kStep) FailWaitingSteps();
  if (waiting_ != 0 && in_flight_ == 0 && !order_.confirming() && !s_.st.close_now) Recover();
  Deliver();
  Pace();
}

void RequestQueue::Recover() {
  constexpr uint32_t kQuickRounds = 3;
  constexpr int64_t kLongestRestMs = 80, kAcceptedMs = 1000;
  const int64_t now = context_->loop->now_mono_ms();
  if (context_->LeftDuringStall(s_)) return s_.Close(/*after_replies=*/false);
  // A blocking command that was not refused soon had been accepted.
  if (s_.st.blocked && !rested_ && now - resent_ms_ > kAcceptedMs) rounds_ = 0;
  if (rounds_ == 0) stalled_since_ms_ = now;
  FailUnrepeatable();
  FailHopeless();
  if (HasTimedOut()) GiveUp();
  if (waiting_ == 0 || (rested_ && context_->agenda->sleeps(s_))) return;
  if (rounds_ < kQuickRounds || rested_) {
    ++rounds_;
    rested_ = false;
    resent_ms_ = now;
    Resend();
    if (in_flight_ != 0 || order_.confirming()) return;
  }
  rested_ = true;
  context_->agenda->Sleep(s_, storage::Backoff<int64_t>{1, kLongestRestMs}.Delay(rounds_));
}

bool RequestQueue::HasTimedOut() {
  constexpr int64_t kRememberedMs = 1000;
  const int64_t now = context_->loop->now_mono_ms();
  // The rest of a long pipeline does not wait again for what its beginning has waited for in vain.
  if (now - gave_up_ms_ > kRememberedMs) futile_.clear();
  for (size_t i = 0; i < parts_.size() && !futile_.empty(); ++i) {
    if (parts_[i].state == RequestPart::State::kWaiting && futile_.contains(parts_[i].reply.view())) return true;
  }
  return IsWaitOver(stalled_since_ms_);
}

bool RequestQueue::IsWaitOver(int64_t since_ms) const {
  return context_->loop->now_mono_ms() - since_ms > ForwardTimeoutMs(context_->loop->config()) ||
         MustStopWaiting(since_ms);
}

bool RequestQueue::MustStopWaiting(int64_t since_ms) const {
  if (context_->loop->now_mono_ms() - since_ms <= kLeastClientPatienceMs) return false;
  // Even a client that has never wanted the reply may write a newer value before an outage ends.
  return context_->loop->draining() || !ConnectionProbe(s_.fd).Connected();
}

std::string RequestQueue::WriteRefusal() const {
  if (doubtful_.active()) return std::string(kPipelineInDoubt) + " an earlier one may have been lost";
  return "TRYAGAIN The write has not run, because the client closed its connection while it was waiting";
}

void RequestQueue::EndWait() {
  const int64_t now = context_->loop->now_mono_ms();
  given_up_ = given_up_ || HasGivenUp(s_.fd, now - std::exchange(waits_since_ms_, now));
}

void RequestQueue::CancelAbandonedWrites() {
  const int64_t waited_ms = context_->loop->now_mono_ms() - waits_since_ms_;
  if (in_flight_ == 0 || s_.st.blocked || waited_ms <= kLeastClientPatienceMs) return;
  bool writes = false;
  for (size_t i = 0; i < parts_.size(); ++i) writes |= parts_[i].write && parts_[i].state == RequestPart::State::kSent;
  if (!writes || !HasGivenUp(s_.fd, waited_ms)) return;
  given_up_ = true;
  s_.Close(/*after_replies=*/false);
}

void RequestQueue::FailUnrepeatable() {
  constexpr int64_t kOptionalPatienceMs = 500;
  const bus::Topology& topology = context_->peers->topology();
  SlotBits overtaken;
  bool later_write = false;
  for (uint64_t number = end(); number-- > first_;) {
    RequestPart& part = at(number);
    if (part.state == RequestPart::State::kFinished && part.slot != storage::kNoSlot) overtaken.set(part.slot);
    later_write |= part.state == RequestPart::State::kFinished && part.write && part.index == 0 && part.count == 1;
    if (part.state != RequestPart::State::kWaiting) continue;
    const bus::NodeIndex node = NodeFor(part);
    if (part.kind == RequestPart::Kind::kWatched) {
      Fail(number, s_.st.resp == 3 ? "_\r\n" : "*-1\r\n");
    } else if (part.kind == RequestPart::Kind::kWait) {
      if (node == bus::kNobody || !IsCurrentPrimary(topology, topology.nodes[node]))
        Fail(number, ErrorReply(kWritesMayBeLost));
    } else if (part.kind == RequestPart::Kind::kOptional) {
      if (context_->loop->now_mono_ms() - stalled_since_ms_ > kOptionalPatienceMs) Fail(number, "");
    } else if (part.slot != storage::kNoSlot && (overtaken[part.slot] || later_write)) {
      Fail(number, ErrorReply(std::string(kPipelineInDoubt) + " the primary of its slot has failed"));
      CountFailure(at(number));
    } else if (refuses_writes() && part.write && part.count == 1 && part.index == 0) {
      Fail(number, ErrorReply(WriteRefusal()));
      CountFailure(at(number));
    } else if (part.own_text != nullptr && part.own_text->empty()) {
      Fail(number, FinalError(part.reply.view()));  // the owner has used up the text that it was lent
      CountFailure(at(number));
    }
  }
}

void RequestQueue::FailHopeless() {
  const Peers& peers = *context_->peers;
  const int64_t long_ago = context_->loop->now_mono_ms() - ForwardTimeoutMs(context_->loop->config());
  for (uint64_t number = first_; number < end(); ++number) {
    const RequestPart& part = at(number);
    if (part.state != RequestPart::State::kWaiting || part.kind == RequestPart::Kind::kOptional || part.redirected)
      continue;
    if (!peers.DownSince(NodeFor(part), long_ago) && !(part.met_cluster_down && peers.ClusterDownSince(long_ago)))
      continue;
    // The other parts fail too, because a split write must not begin without this one.
    const std::string error = FinalError(part.reply.view());
    const uint64_t head = number - part.index;
    for (uint64_t other = head; other < head + at(head).count; ++other) {
      if (at(other).state != RequestPart::State::kWaiting) continue;
      Fail(other, error);
      CountFailure(at(other));
    }
  }
}

void RequestQueue::Resend() {
  epoch_ = context_->peers->epoch();
  ResendRound round;
  bool begins = true;
  for (uint64_t number = first_; number < end(); ++number) {
    RequestPart& part = at(number);
    if (part.index == 0 && part.unfinished != 0) begins = CanBegin(number);
    if (part.state != RequestPart::State::kWaiting) continue;
    const auto attempt = [&] {
      if (begins && Send(number)) return true;
      // The named node may have failed.
      if (in_flight_ == 0 && rounds_ > 2 && !order_.confirming()) part.redirected = part.asking = false;
      return false;
    };
    if (!round.Offer(number - part.index, NodeFor(part), part.publishes, attempt)) continue;
    --waiting_;
    ++context_->loop->stats().proxy_retries;
  }
}

void RequestQueue::GiveUp() {
  constexpr size_t kMostRemembered = 64;
  for (uint64_t number = first_; number < end(); ++number) {
    if (at(number).state != RequestPart::State::kWaiting) continue;
    const std::string_view last = at(number).reply.view();
    if (!last.empty() && futile_.size() < kMostRemembered) futile_.emplace(last);
    Fail(number, FinalError(last));
    CountFailure(at(number));
  }
  gave_up_ms_ = context_->loop->now_mono_ms();
}

}  // namespace skein::node
