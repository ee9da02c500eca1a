#include "bus/pubsub/inbound_stream.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "proto/bus.pb.h"
#include "storage/base/address_space.h"

namespace skein::bus {
namespace {

// Leaves out the messages that are older than the subscriptions to their channels.
Batch SubscribedBefore(const Batch& batch, int64_t published_ms, OwnInterest* interest) {
  BatchBuilder kept;
  batch.ForEach([&](const PublishedMessage& message) {
    if (interest->IncludedAt(message.channel, published_ms)) kept.Add(message);
  });
  return kept.Finish();
}

}  // namespace

void Assembly::Begin(uint64_t missing) {
  Take();
  missing_ = missing;
  const size_t room = parts_->options.partial_limit - parts_->partial_bytes;
  if (missing > room || !storage::CanAllocate(missing)) return;
  reserved_ = missing;
  parts_->partial_bytes += reserved_;
  bytes_.clear();
  bytes_.reserve(reserved_);  // growing would copy a long message on the bus thread
}

bool Assembly::Add(std::string_view part) {
  if (part.size() > missing_) return false;
  missing_ -= part.size();
  if (reserved_ != 0) bytes_.append(part);
  return true;
}

std::optional<std::string> Assembly::Take() {
  missing_ = 0;
  parts_->partial_bytes -= reserved_;
  if (std::exchange(reserved_, 0) == 0) return std::nullopt;
  return std::move(bytes_);
}

void InboundStream::SetLink(LinkId link) {
  link_ = link;
  open_ = owes_acknowledgement_ = false;
  sent_version_ = 0;
  OnLinkDown();
}

void InboundStream::OnLinkDown() {
  watches_ = false;
  assembly_.Take();
}

bool InboundStream::OnFrame(const MessagePtr& frame, int64_t now_ms) {
  if (frame->has_publishrequest()) return OnRequest(frame->publishrequest(), now_ms);
  return frame->has_publishbatch() && OnBatch(frame, now_ms);
}

// ---- Messages

bool InboundStream::OnBatch(const MessagePtr& frame, int64_t now_ms) {
  const proto::PublishBatch& part = frame->publishbatch();
  if (!open_ || (part.size() != 0 && assembly_.active())) return false;
  if (part.size() != 0) assembly_.Begin(part.size());
  Parcel parcel{.at_ms = now_ms};
  if (assembly_.active()) {
    if (!assembly_.Add(part.messages())) return false;
    if (assembly_.active()) return true;
    if (!DeliverAssembled(now_ms)) return false;
  } else {
    if (part.has_loss()) {
      parcel.kind = part.loss().all()              ? Parcel::Kind::kLostAll
                    : part.loss().shard_channels() ? Parcel::Kind::kLostShardChannels
                    : part.loss().slots()          ? Parcel::Kind::kGainedSlots
                                                   : Parcel::Kind::kLostChannels;
      parcel.at_ms -= static_cast<int64_t>(std::min<uint64_t>(part.loss().age_ms(), INT64_MAX));
    } else if (part.age_ms() != 0) {
      // Rounding, the rates of the clocks and the time in transit must only make the messages seem newer.
      const auto age_ms = static_cast<int64_t>(std::min<uint64_t>(part.age_ms(), INT32_MAX));
      parcel.at_ms -= (age_ms - 1) * 9 / 10;
      parcel.deferred = true;
    }
    if (!Deliver(std::move(parcel), Batch::FromFrame(frame))) return false;
  }
  ++received_;
  return true;
}

bool InboundStream::DeliverAssembled(int64_t now_ms) {
  std::optional<std::string> bytes = assembly_.Take();
  if (bytes.has_value()) return Deliver({.at_ms = now_ms}, Batch::FromBytes(*std::move(bytes)));
  ++parts_->counters.refused;
  return Deliver({.kind = Parcel::Kind::kLostAll, .at_ms = now_ms}, Batch());
}

bool InboundStream::Deliver(Parcel parcel, std::optional<Batch> batch) {
  if (!batch.has_value()) return false;
  if (parcel.kind == Parcel::Kind::kMessages) {
    parts_->counters.received[0] += batch->count() - batch->sharded_count();
    parts_->counters.received[1] += batch->sharded_count();
  }
  if (parcel.kind == Parcel::Kind::kGainedSlots) {
    batch = EncodeSlotRanges(parts_->gains.OnReported(DecodeSlotRanges(*batch), DecodeGainEpoch(*batch)));
  }
  if (parcel.deferred) batch = SubscribedBefore(*batch, parcel.at_ms, &parts_->exchange->interest());
  parcel.batch = *std::move(batch);
  parts_->exchange->Deliver(std::move(parcel));
  return true;
}

// ---- Acknowledgements and leases

bool InboundStream::OnRequest(const proto::PublishRequest& request, int64_t now_ms) {
  if (open_ == (request.stream() != 0) || request.interest_version() > sent_version_) return false;
  if (!open_) {
    if (std::exchange(stream_, request.stream()) != request.stream()) received_ = parts_->ended.ReceivedOf(stream_);
    acknowledged_ = received_ = std::max(received_, request.first_batch());
    open_ = true;
  }
  confirmed_version_ = std::max(confirmed_version_, request.interest_version());
  if (!request.poll()) return true;
  owes_acknowledgement_ = true;
  if (request.lease()) watches_ = request.watch();
  if (watches_) parts_->exchange->interest().SetWatched(true);
  Reply(!request.lease() ? Grant::kNothing : request.past_only() ? Grant::kPast : Grant::kLease, now_ms);
  return true;
}

void InboundStream::Reply(Grant grant, int64_t now_ms) {
  const bool first = sent_version_ == 0, grants_lease = grant == Grant::kLease;
  const int64_t until_ms = grants_lease ? now_ms + kInterestLeaseMs : 0;
  const InterestUpdate update = parts_->exchange->interest().Since(sent_version_, until_ms);
  std::erase_if(leases_, [now_ms](const Lease& lease) { return lease.until_ms <= now_ms; });
  if (owes_acknowledgement_ && !parts_->exchange->receivers_behind()) acknowledged_ = received_;
  owes_acknowledgement_ &= acknowledged_ != received_;

  auto frame = std::make_shared<proto::BusMessage>();
  proto::PublishReply* const reply = frame->mutable_publishreply();
  reply->set_received(acknowledged_);
  reply->set_lease(grant != Grant::kNothing);
  reply->set_watch(reply->lease() && watches_);
  if (first) reply->set_uptime_ms(static_cast<uint64_t>(now_ms - parts_->exchange->created_ms() + 1));
  reply->set_interest_version(update.version);
  if (std::exchange(sent_version_, update.version) != update.version) {
    reply->set_replaces(update.replaces);
    reply->mutable_hashes()->Add(update.hashes.begin(), update.hashes.end());
    reply->set_prefix_lengths(update.prefix_lengths);
    reply->set_wants_confirmation(!leases_.empty());
  }
  if (grants_lease) {
    constexpr size_t kMaxLeases = 8;  // an extended lease keeps its older version, which is safe
    if (leases_.size() < kMaxLeases) leases_.push_back({update.version, until_ms});
    leases_.back().until_ms = until_ms;
  }
  parts_->links->Send(link_, frame);
}

void InboundStream::Update(int64_t now_ms) {
  if (!open_) return;
  const bool filters = watches_ || (!leases_.empty() && leases_.back().until_ms > now_ms);
  if ((filters && sent_version_ != parts_->exchange->interest().version()) ||
      (owes_acknowledgement_ && !parts_->exchange->receivers_behind())) {
    Reply(Grant::kNothing, now_ms);
  }
}

uint64_t InboundStream::obeyed_version(int64_t now_ms) const {
  const auto oldest = std::ranges::find_if(leases_, [now_ms](const Lease& lease) { return lease.until_ms > now_ms; });
  return oldest == leases_.end() ? UINT64_MAX : std::max(oldest->version, confirmed_version_);
}

}  // namespace skein::bus
