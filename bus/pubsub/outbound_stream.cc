#include "bus/pubsub/outbound_stream.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "proto/bus.pb.h"
#include "storage/base/backoff.h"

namespace skein::bus {
namespace {

// Allows for clocks that run at different rates.
constexpr int64_t kUsableLeaseMs = kInterestLeaseMs * 9 / 10;
constexpr storage::Backoff<int64_t> kStreamBackoffMs{50, 2000};
constexpr int64_t kPollAfterMs = 2000;
constexpr size_t kPollAfterParcels = 64;
// Beyond this size, asking whether a node needs a batch is cheaper than sending it.
constexpr size_t kMaxUnwantedBytes = kBatchBytes / 4;
constexpr size_t kLinkQueueBytes = 4 * kBatchBytes;
// What a frame, and a message that is filtered, cost the bus thread, in bytes that it could copy instead.
constexpr int64_t kFrameCost = 2048, kFilterCost = 64;

}  // namespace

bool OutboundStream::SetNode(const TopologyNode& node, bool same_shard) {
  const std::string ip = node.no_address ? "" : node.ip();
  const bool unchanged = ip == ip_ && node.bus_port == port_;
  if (!unchanged || (node.link_up && !reachable_)) retry_ms_ = retry_delay_ms_ = 0;
  // The node may have lost the link, and the watch with it. Only a write would show that.
  if (watching() && (node.link_up != reachable_ || node.fail != failed_)) watch_ = Watch::kInDoubt;
  ip_ = ip;
  port_ = node.bus_port;
  same_shard_ = same_shard;
  failed_ = node.fail;
  reachable_ = node.link_up;
  return unchanged;
}

// ---- Messages

size_t OutboundStream::window() const { return parts_->options.peer_limit / 4 + 1; }

Batch OutboundStream::Filter(const Batch& batch, bool same_shard, bool by_interest, int64_t* budget) const {
  if (by_interest && interest_.empty()) return {};
  if (!by_interest && (same_shard || batch.sharded_count() == 0)) return batch;
  *budget -= kFilterCost * static_cast<int64_t>(batch.count());
  std::string_view rest = batch.bytes();
  std::optional<std::string> kept;  // from the first message that is left out
  std::optional<std::string_view> channel;
  bool included = true;
  while (!rest.empty()) {
    const std::string_view from = rest;
    const PublishedMessage message = TakeMessage(&rest).value_or(PublishedMessage());
    if (by_interest && std::exchange(channel, message.channel) != message.channel) {
      included = interest_.Includes(message.channel);
    }
    if (included && (same_shard || !message.sharded)) {
      if (kept.has_value()) kept->append(from.substr(0, from.size() - rest.size()));
    } else if (!kept.has_value()) {
      kept.emplace(batch.bytes().substr(0, batch.bytes().size() - from.size()));
    }
  }
  if (!kept.has_value()) return batch;
  return kept->empty() ? Batch() : Batch::FromBytes(*std::move(kept)).value_or(Batch());
}

int64_t OutboundStream::uninterested_until_ms() const {
  if (!interest_.empty()) return 0;
  // Offer renews the lease when half of it is left.
  return lease_until_ms_ - (asked_ms_ == 0 ? kUsableLeaseMs / 2 : 0);
}

void OutboundStream::Offer(const Parcel& parcel, int64_t now_ms, int64_t* budget) {
  *budget -= kFilterCost;
  const bool messages = parcel.kind == Parcel::Kind::kMessages;
  // The Relay skips this stream while uninterested_until_ms allows it.
  const uint64_t skipped = offered_ != 0 && parcel.number > offered_ ? parcel.number - offered_ - 1 : 0;
  offered_ = std::max(offered_, parcel.number);
  if (messages && !same_shard_ && parcel.batch.sharded_count() == parcel.batch.count()) return;
  used_ms_ = now_ms;
  if (messages) savings_.OnOffered(skipped + parcel.batch.count(), parcel.batch.bytes().size(), now_ms);
  if (messages && parcel.at_ms < lease_until_ms_) {
    Batch wanted = Filter(parcel.batch, same_shard_, /*by_interest=*/true, budget);
    const size_t count = wanted.count();
    if (count != 0)
      backlog_.PushBack(
          {{parcel.kind, std::move(wanted), parcel.at_ms, parcel.number}, /*filtered=*/true, same_shard_});
    // A lease is only worth renewing while it saves something.
    if (count != parcel.batch.count() && lease_until_ms_ - now_ms < kUsableLeaseMs / 2 && wants_lease(now_ms)) {
      RequestToFilter(now_ms);
    }
    if (count == 0) return;
  } else {
    backlog_.PushBack({parcel, /*filtered=*/!messages, same_shard_});
  }
  if (backlog_.bytes() <= parts_->options.peer_limit) return;
  if (!keeps_up()) *budget -= kFilterCost * static_cast<int64_t>(parcel.batch.count());
  Trim(now_ms);
}

void OutboundStream::Trim(int64_t now_ms) {
  const RelayOptions& options = parts_->options;
  const size_t dropped = keeps_up() ? backlog_.Trim(Exchange::kMaxQueuedBytes, 0)
                                    : backlog_.Trim(options.peer_limit, now_ms - options.max_age_ms);
  if (!failed_) parts_->counters.dropped += dropped;
}

bool OutboundStream::Pump(int64_t now_ms, int64_t* budget) {
  if (state_ == State::kUp) Request(wants_lease(now_ms) ? Ask::kLease : Ask::kCheck, now_ms);
  while (state_ == State::kOpen && waiting()) {
    if (*budget <= 0) return true;
    if (framer_.done()) {
      if (!TakeNext(now_ms, budget)) break;
      continue;
    }
    if (parts_->links->Unsent(link_) >= std::min(kLinkQueueBytes, window())) break;
    const Framer::Frame frame = framer_.Next(now_ms);
    *budget -= kFrameCost + static_cast<int64_t>(frame.bytes);
    rate_.OnDrained(frame.bytes);
    used_ms_ = now_ms;
    parts_->links->Send(link_, frame.message);
    if (framer_.done() && unpolled_bytes_ > window() / 8) Poll(now_ms);
  }
  return false;
}

bool OutboundStream::TakeNext(int64_t now_ms, int64_t* budget) {
  if (sent_bytes_ >= window()) return false;
  if (backlog_.has_loss()) {
    BeginSending(backlog_.TakeLoss(), now_ms);
    return true;
  }
  const Backlog::Entry& next = backlog_.front();
  Parcel parcel = next.parcel;
  bool unwanted = false;
  if (!next.filtered) {
    const bool leased = parcel.at_ms < lease_until_ms_ || parcel.number <= granted_number_;
    if (!leased && asked_ms_ != 0) return false;
    parcel.batch = Filter(next.parcel.batch, next.same_shard, /*by_interest=*/true, budget);
    const size_t eligible = next.parcel.batch.count() - (next.same_shard ? 0 : next.parcel.batch.sharded_count());
    unwanted = !leased && parcel.batch.count() != eligible;
  }
  *budget -= kFilterCost;
  // Without a lease nothing may be discarded, because the node may have new subscribers.
  if (unwanted) {
    switch (StepWithoutLease(next.parcel, parcel.batch.count() != 0, now_ms)) {
      case Step::kAsk:
        RequestToFilter(now_ms);
        return false;
      case Step::kDefer:
        deferred_.Add(backlog_.PopFront());
        return true;
      case Step::kSend:
        parcel.batch = Filter(next.parcel.batch, next.same_shard, /*by_interest=*/false, budget);
    }
  }
  // Nothing may overtake the deferred parcels.
  if (!deferred_.empty()) {
    deferred_.ReturnTo(&backlog_);
    return true;
  }
  if (unwanted) savings_.OnUnwantedSent();
  rate_.OnDrained(backlog_.PopFront().parcel.memory() - parcel.batch.bytes().size());
  if (parcel.kind != Parcel::Kind::kMessages || parcel.batch.count() != 0) {
    BeginSending(std::move(parcel), now_ms);
  } else if (sent_.empty()) {
    awaited_ticks_ = 0;
  }
  return true;
}

OutboundStream::Step OutboundStream::StepWithoutLease(const Parcel& parcel, bool partly_wanted, int64_t now_ms) const {
  if (wants_lease(now_ms)) return Step::kAsk;
  // A wanted message is waiting in or behind these parcels, and one write is faster and cheaper than a round trip.
  const bool urgent = partly_wanted || parcel.deferred;
  if (!urgent && watching()) return deferred_.Fits(parcel) ? Step::kDefer : Step::kAsk;
  if (!urgent && savings_.positive()) return Step::kAsk;
  return parcel.batch.bytes().size() <= kMaxUnwantedBytes ? Step::kSend : Step::kAsk;
}

void OutboundStream::BeginSending(Parcel parcel, int64_t now_ms) {
  framer_ = Framer(parcel);
  if (parcel.kind == Parcel::Kind::kMessages) {
    savings_.OnFrames(1);
    parts_->counters.sent[0] += parcel.batch.count() - parcel.batch.sharded_count();
    parts_->counters.sent[1] += parcel.batch.sharded_count();
  }
  if (unpolled_bytes_ == 0) unpolled_since_ms_ = now_ms;
  unpolled_bytes_ += parcel.memory();
  sent_bytes_ += parcel.memory();
  sent_.push_back(std::move(parcel));
}

void OutboundStream::RequestToFilter(int64_t now_ms) {
  if (asked_ms_ != 0) return;
  Request(wants_lease(now_ms) ? Ask::kLease : Ask::kCheck, now_ms);
  savings_.OnFrames(2);
}

void OutboundStream::Request(Ask ask, int64_t now_ms) {
  const bool lease = ask != Ask::kAcknowledgement;
  if (lease && asked_ms_ != 0) return;
  auto frame = std::make_shared<proto::BusMessage>();
  proto::PublishRequest* const request = frame->mutable_publishrequest();
  if (state_ == State::kUp) {
    state_ = State::kOpening;
    request->set_stream(id_);
    request->set_first_batch(first_sent_);
  }
  request->set_poll(true);
  request->set_lease(lease);
  if (lease) {
    request->set_watch(savings_.positive());
    request->set_past_only(ask == Ask::kCheck);
    asked_ = ask;
    asked_ms_ = now_ms;
    asked_number_ = offered_;
  }
  if (framer_.done()) unpolled_bytes_ = 0;
  parts_->links->Send(link_, frame);
}

void OutboundStream::Poll(int64_t now_ms) {
  if (state_ == State::kOpen && unpolled_bytes_ != 0 && framer_.done()) Request(Ask::kAcknowledgement, now_ms);
}

// An acknowledgement only frees memory, so a few short messages can do without one.
bool OutboundStream::worth_a_poll() const {
  return unpolled_bytes_ != 0 && (sent_.size() >= kPollAfterParcels || sent_bytes_ >= kBatchBytes);
}

void OutboundStream::Settle(int64_t now_ms) {
  if (state_ == State::kOpen && !deferred_.empty()) Request(Ask::kCheck, now_ms);
  Poll(now_ms);
}

uint64_t OutboundStream::AwaitDelivery(uint64_t number, int64_t now_ms) {
  if (sent_.empty() && deferred_.empty() && backlog_.empty()) return UINT64_MAX;
  if (failed_ || !keeps_up() || awaited_ticks_ > DrainRate::kTicks) return UINT64_MAX;
  const uint64_t oldest = !sent_.empty()        ? sent_.front().number
                          : backlog_.has_loss() ? 0
                          : !deferred_.empty()  ? deferred_.oldest_number()
                                                : backlog_.front().parcel.number;
  if (oldest <= number) {
    awaited_ticks_ = std::max(awaited_ticks_, 1);
    // A lease also serves the markers that follow.
    if (state_ == State::kOpen && !deferred_.empty()) Request(Ask::kLease, now_ms);
    Poll(now_ms);
  }
  return oldest == 0 ? 0 : oldest - 1;
}

bool OutboundStream::needs_ticks() const {
  return waiting() || worth_a_poll() || (state_ != State::kOpen && has_parcels()) ||
         (!watching() && !deferred_.empty()) || (awaited_ticks_ != 0 && awaited_ticks_ <= DrainRate::kTicks);
}

void OutboundStream::Tick(int64_t now_ms) {
  if (awaited_ticks_ != 0 && awaited_ticks_ <= DrainRate::kTicks) ++awaited_ticks_;
  rate_.OnTick(waiting());
  if (now_ms - used_ms_ > parts_->options.idle_ms || (!watching() && !deferred_.empty())) Settle(now_ms);
  if (worth_a_poll() && now_ms - unpolled_since_ms_ >= kPollAfterMs) Poll(now_ms);
  // A long message is not kept for a node that cannot be reached. Whether it has arrived is unknown.
  if (state_ == State::kDown && !keeps_up() && sent_bytes_ > parts_->options.peer_limit) {
    first_sent_ += sent_.size();
    const size_t kept = backlog_.bytes();
    RequeueSent();
    const size_t dropped = backlog_.Trim(kept, 0);
    if (!failed_) parts_->counters.dropped += dropped;
  }
  Trim(now_ms);
}

void OutboundStream::RequeueSent() {
  for (; !sent_.empty(); sent_.pop_back()) {
    backlog_.PushFront({std::move(sent_.back()), /*filtered=*/true, /*same_shard=*/true});
  }
  sent_bytes_ = unpolled_bytes_ = 0;
}

bool OutboundStream::settled() const {
  return !keeps_up() || ip_.empty() || (!has_parcels() && parts_->links->Unsent(link_) == 0);
}

bool OutboundStream::idle(int64_t now_ms) const {
  return link_ != 0 && !connecting() && now_ms - used_ms_ > parts_->options.idle_ms && !has_parcels() &&
         parts_->links->Unsent(link_) == 0;
}

// ---- The link

bool OutboundStream::wants_link(int64_t now_ms) const {
  return link_ == 0 && has_parcels() && !ip_.empty() && now_ms >= retry_ms_;
}

void OutboundStream::Dial(LinkId link) {
  link_ = link;
  state_ = State::kConnecting;
  parts_->links->Dial(link, ip_, port_);
}

void OutboundStream::OnLinkUp(int64_t now_ms) {
  state_ = State::kUp;
  used_ms_ = now_ms;
  retry_ms_ = now_ms + kStreamBackoffMs.first;  // in case it breaks at once
}

void OutboundStream::OnLinkDown(int64_t now_ms) {
  if (state_ != State::kOpen) retry_delay_ms_ = kStreamBackoffMs.Next(retry_delay_ms_);
  retry_ms_ = std::max(now_ms + retry_delay_ms_, retry_ms_);
  if (state_ == State::kOpen && !sent_.empty()) rate_.OnLinkLost(sent_bytes_ - framer_.bytes_left());
  state_ = State::kDown;
  link_ = 0;
  framer_ = {};
  interest_ = {};
  interest_version_ = 0;
  lease_until_ms_ = asked_ms_ = 0;
  watch_ = Watch::kNone;
}

void OutboundStream::OnGrant(bool watch) {
  if (asked_ == Ask::kLease) lease_until_ms_ = asked_ms_ + kUsableLeaseMs;
  asked_ms_ = 0;
  granted_number_ = asked_number_;
  watch_ = watch ? Watch::kActive : Watch::kNone;
  // They are older than the request, because nothing is deferred while one is open.
  deferred_.Clear();
}

bool OutboundStream::OnReply(const proto::PublishReply& reply, int64_t now_ms) {
  if (state_ != State::kOpening && state_ != State::kOpen) return false;
  if (reply.received() < first_sent_ || reply.received() - first_sent_ > sent_.size()) return false;
  if (reply.received() != first_sent_ || sent_.empty() || state_ == State::kOpening) awaited_ticks_ = 0;
  for (; first_sent_ < reply.received(); ++first_sent_, sent_.pop_front()) sent_bytes_ -= sent_.front().memory();
  const bool changed = std::exchange(interest_version_, reply.interest_version()) != reply.interest_version();
  if (changed && !interest_.Apply({reply.interest_version(),
                                   reply.replaces(),
                                   {reply.hashes().begin(), reply.hashes().end()},
                                   reply.prefix_lengths()})) {
    return false;
  }
  if (changed && deferred_.AnyIn(interest_)) deferred_.ReturnTo(&backlog_);
  if (state_ == State::kOpening) {
    state_ = State::kOpen;
    retry_delay_ms_ = 0;
    RequeueSent();
    // No client of the node was subscribed before its process started.
    backlog_.ForgetBefore(asked_ms_ - static_cast<int64_t>(std::min<uint64_t>(reply.uptime_ms(), INT64_MAX)));
  }
  if (reply.lease() && asked_ms_ != 0) {
    OnGrant(reply.watch());
  } else if (changed && watch_ != Watch::kNone) {
    savings_.OnFrames(reply.wants_confirmation() ? 2 : 1);
    if (!savings_.positive()) RequestToFilter(now_ms);  // this ends the watch
  }
  if (!reply.wants_confirmation()) return true;
  auto frame = std::make_shared<proto::BusMessage>();
  frame->mutable_publishrequest()->set_interest_version(interest_version_);
  parts_->links->Send(link_, frame);
  return true;
}

}  // namespace skein::bus
