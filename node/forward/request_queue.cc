#include "node/forward/request_queue.h"

#include <algorithm>
#include <utility>

#include "node/acl/access_control.h"
#include "node/acl/user.h"
#include "node/catalog/entries.h"
#include "node/forward/peers.h"
#include "node/net/reply_mode.h"

namespace skein::node {
namespace {

using PartKind = RequestPart::Kind;
using PartState = RequestPart::State;

// No further request is accepted beyond these.
constexpr size_t kMostParts = 1024, kMostText = size_t{1} << 20;
// Beyond this much of replies that wait for an earlier one, only that one's channel gets credit.
constexpr size_t kMostHeld = size_t{1} << 20;

}  // namespace

ChannelIdentity IdentityOf(const ForwardContext& context, const ClientState& client) {
  const UserRules& rules = client.account->rules();
  const std::optional<QuorumReads> reads = client.quorum_reads;
  const int flags = (rules.nopass ? ChannelIdentity::kNoPassword : 0) |
                    (client.no_touch ? ChannelIdentity::kNoTouch : 0) |
                    (client.no_evict ? ChannelIdentity::kNoEvict : 0) |
                    (reads && reads != QuorumReads::kLinearizable ? ChannelIdentity::kLocalReads : 0) |
                    (reads && reads != QuorumReads::kLocal ? ChannelIdentity::kLinearizableReads : 0);
  ChannelIdentity identity{client.account->name(),     client.addr, client.name, client.db, client.resp,
                           static_cast<uint8_t>(flags)};
  if (client.login.kind != Login::Kind::kPassword || rules.nopass) return identity;
  // A login outlasts the removal of its password, as in Redis. The owner must notice only a removal that this node has
  // missed.
  UserPtr user = client.account;
  context.loop->loops().acl().Refresh(&user);
  if (user->Accepts(client.login) && !IsLocalEntry(context.loop->config(), kUserPrefix, identity.user)) {
    identity.password_tag = PasswordTag(client.login);
  }
  return identity;
}

bool RequestQueue::accepts() const {
  if (empty()) return true;
  return !alone_ && waiting_ == 0 && lost_.empty() && epoch_ == context_->peers->epoch() &&
         parts_.size() < kMostParts && texts_.SizeFrom(parts_.front()) < kMostText && muted_ == s_.muted();
}

bool RequestQueue::MayPublishOn(bus::NodeIndex node) {
  if (node == bus::kNobody) return true;  // Send asks again
  return order_.MoveTo(node == 0 ? std::string_view() : context_->peers->topology().nodes[node].id());
}

void RequestQueue::Await(bool until_empty) {
  awaits_empty_ = until_empty;
  context_->connections->Park(s_, Park::kForward);
}

size_t RequestQueue::memory() const { return texts_.size() + held_replies() + parts_.size() * sizeof(RequestPart); }

// ---- Adding

RequestPart& RequestQueue::NewPart() {
  const auto index = static_cast<uint32_t>(end() - submitted_);
  RequestPart& part = parts_.Push();
  part.index = index;
  return part;
}

RequestPart& RequestQueue::AddPart(std::string_view text) {
  texts_.Copy(text, &NewPart());
  return parts_.back();
}

RequestPart& RequestQueue::AddPart(Buffer text) {
  texts_.Adopt(std::move(text), &NewPart());
  return parts_.back();
}

RequestPart& RequestQueue::AddPart(Args words) {
  texts_.Encode(words, &NewPart());
  return parts_.back();
}

void RequestQueue::Answer(std::string_view reply, CommandInfo* refused) {
  const bool muted = s_.muted();
  ApplyReplyMode(s_, s_.st.reply_mode, s_.out.size());
  if (reply.starts_with('-')) context_->meter->CountError(reply, refused, /*executed=*/false, &s_.st);
  if (muted) return;
  if (empty()) return static_cast<void>(s_.Append(&s_.out, reply));
  SetReply(AddPart(std::string_view()), reply);
  Finish(submitted_++, PartState::kFinished);
}

void RequestQueue::RunAlone(std::function<void(std::string_view)> on_reply) {
  alone_ = true;
  on_reply_ = std::move(on_reply);
}

void RequestQueue::Submit(std::unique_ptr<ReplyPlan> plan) {
  if (s_.dropped) [[unlikely]] {
    for (; end() != submitted_; parts_.PopBack()) texts_.Release(&parts_.back());
    return;
  }
  const uint64_t first = std::exchange(submitted_, end());
  RequestPart& head = at(first);
  head.count = head.unfinished = static_cast<uint32_t>(end() - first);
  head.plan = std::move(plan);
  if (std::exchange(muted_, s_.muted()) != s_.muted()) ForgetIdentity();
  ApplyReplyMode(s_, s_.st.reply_mode, s_.out.size());
  ++context_->loop->stats().proxy_commands;
  ++s_.st.total_commands;
  epoch_ = context_->peers->epoch();
  const bool begins = CanBegin(first);
  bool holds_messages = false;
  for (uint64_t number = first; number < end(); ++number) {
    RequestPart& part = at(number);
    if (begins && !(part.publishes && holds_messages) && Send(number)) continue;
    holds_messages |= part.publishes;
    Postpone(part);
  }
  CountBlocked();
}

void RequestQueue::SubmitSteps() {
  if (s_.dropped) [[unlikely]]
    return Submit();
  const uint64_t first = std::exchange(submitted_, end());
  RequestPart& head = at(first);
  head.count = head.unfinished = static_cast<uint32_t>(end() - first);
  head.plan = std::make_unique<ReplyPlan>();
  if (std::exchange(muted_, false)) ForgetIdentity();
  for (uint64_t number = first; number < end(); ++number) {
    if (!Send(number)) Postpone(at(number));
  }
}

// ---- Sending

bus::NodeIndex RequestQueue::NodeFor(const RequestPart& part) const {
  const Peers& peers = *context_->peers;
  if (part.kind == PartKind::kShard) return peers.PrimaryOf(part.target);
  if (part.kind == PartKind::kOptional || part.kind == PartKind::kWait || part.kind == PartKind::kStep ||
      part.redirected)
    return peers.Find(part.target);
  return peers.topology().owner[part.slot];
}

OutboundLink* RequestQueue::LinkFor(RequestPart& part) {
  const bus::NodeIndex node = NodeFor(part);
  OutboundLink* const link = node != bus::kNobody ? context_->peers->LinkTo(node) : nullptr;
  if (link == nullptr) SetReply(part, "-" + context_->peers->Unreachable(node) + "\r\n");
  return link;
}

RequestQueue::Lane* RequestQueue::FindLane(const OutboundLink* link) const {
  for (const auto& lane : lanes_) {
    if (lane->channel->link() == link) return lane.get();
  }
  return nullptr;
}

RequestQueue::Lane* RequestQueue::WatchingLane() const {
  const auto found = std::ranges::find(lanes_, true, &Lane::watching);
  return found != lanes_.end() ? found->get() : nullptr;
}

const std::string& RequestQueue::NodeIdOf(const Lane& lane) const {
  const OutboundLink& link = *lane.channel->link();
  return link.local() ? context_->peers->topology().me().id() : link.node_id();
}

bool RequestQueue::CanBegin(uint64_t first) {
  const RequestPart& head = at(first);
  if (head.plan == nullptr || !head.plan->write || head.unfinished != head.count) return true;
  bool all = true;
  for (uint64_t number = first; number < first + head.count; ++number)
    all &= at(number).kind == PartKind::kOptional || LinkFor(at(number)) != nullptr;
  return all;
}

bool RequestQueue::Send(uint64_t number) {
  RequestPart& part = at(number);
  Lane* lane = part.kind == PartKind::kWatched ? WatchingLane() : nullptr;
  OutboundLink* const link = lane != nullptr ? lane->channel->link() : LinkFor(part);
  if (link == nullptr || (part.publishes && !order_.MoveTo(link->node_id()))) return false;
  if (lane == nullptr) lane = FindLane(link);
  const uint8_t flags = part.asking                    ? ChannelIdentity::kAsking
                        : part.kind == PartKind::kWait ? ChannelIdentity::kWaits
                                                       : 0;
  if (lane == nullptr || lane->identity != identity_ || flags != 0) [[unlikely]] {
    if (lane != nullptr && !lane->sent.empty()) return false;
    ChannelIdentity identity = IdentityOf(*context_, s_.st);
    identity.flags |= flags;
    identity.muted = muted_;
    if (lane == nullptr) {
      lane = lanes_.emplace_back(std::make_unique<Lane>(this)).get();
      lane->channel = link->Open(identity, lane);
    } else {
      lane->channel->SetIdentity(identity);
    }
    lane->identity = identity_;
  }
  for (const std::shared_ptr<Script>& script : part.scripts) link->Supply(script);
  if (part.publishes && context_->peers->all_run_parts()) lane->channel->AnnouncePublishing();
  if (tracking_ != nullptr) [[unlikely]]
    tracking_->OnSend(lane->channel, number, part.slot != storage::kNoSlot || part.kind == PartKind::kStep);
  lane->sent.Push(number);
  Transmit(*lane);
  lane->used = true;
  part.state = PartState::kSent;
  part.skipped = 0;
  const bus::NodeIndex node = NodeFor(part);
  node_ = in_flight_++ == 0 || node == node_ ? node : bus::kNobody;
  if (part.publishes) order_.OnSent();
  return true;
}

// ---- Channels

void RequestQueue::CloseLanes(absl::FunctionRef<bool(Lane&)> which) {
  std::erase_if(lanes_, [&](const std::unique_ptr<Lane>& lane) {
    if (!which(*lane)) return false;
    if (tracking_ != nullptr) tracking_->OnEnd(*lane->channel);
    lane->channel->Close();
    return true;
  });
}

void RequestQueue::StartTracking() {
  if (tracking_ != nullptr) return;
  tracking_ = std::make_unique<ProxyTracking>(context_, &s_, [this](OutboundLink* link) {
    Lane* lane = FindLane(link);
    if (lane != nullptr && !lane->sent.empty()) return lane->channel;
    if (lane == nullptr) {
      lane = lanes_.emplace_back(std::make_unique<Lane>(this)).get();
      lane->channel = link->Open(IdentityOf(*context_, s_.st), lane);
    } else {
      lane->channel->SetIdentity(IdentityOf(*context_, s_.st));
    }
    lane->identity = UINT64_MAX;  // Send completes the identity for its command
    return lane->channel;
  });
}

bool RequestQueue::watch_intact() const {
  return watching_lanes_ != 0 && std::cmp_equal(watching_lanes_, std::ranges::count(lanes_, true, &Lane::watching));
}

std::vector<std::string> RequestQueue::WatchingNodes() const {
  std::vector<std::string> ids;
  for (const auto& lane : lanes_) {
    if (lane->watching) ids.push_back(NodeIdOf(*lane));
  }
  return ids;
}

void RequestQueue::EndWatch(bool used) {
  watching_lanes_ = 0;
  CloseLanes([used](Lane& lane) { return std::exchange(lane.watching, false) && !used; });
}

void RequestQueue::Unblock(bool with_error) {
  for (const auto& lane : lanes_) {
    if (!lane->sent.empty()) lane->channel->Unblock(with_error);
  }
}

void RequestQueue::AwaitOwners(Receipts* receipts, const Loop::ReplyHold& hold) {
  for (const auto& lane : lanes_) {
    if (lane->sent.empty()) continue;
    if (s_.st.close_now) lane->channel->Cancel();
    if (hold != nullptr) receipts->Await(lane->channel->link(), hold);
  }
  if (hold != nullptr && !lost_.empty()) receipts->AwaitExpiry(lost_.settled_at(), hold);
}

void RequestQueue::CloseIdleChannels() {
  for (const auto& lane : lanes_) lane->used |= tracking_ != nullptr && tracking_->Needs(*lane->channel);
  CloseLanes([](Lane& lane) { return !std::exchange(lane.used, false) && lane.sent.empty() && !lane.watching; });
  parts_.Release();
  if (lanes_.empty() && empty()) texts_.ReleaseSpare();
}

void RequestQueue::CloseChannels() {
  CloseLanes([this](Lane& lane) {
    // A part that is still waiting for its locks must not take them any more.
    if (!lane.sent.empty() && (given_up_ || (coordinated_ && !at(lane.sent.front()).write))) lane.channel->Cancel();
    return true;
  });
  order_.Close();
  s_.st.blocked = false;
  CountBlocked();
}

void RequestQueue::Inherit(const RequestQueue& other) {
  written_ = other.written_;
  order_.Inherit(other.order_);
}

WrittenShards& RequestQueue::TakeStockOfWrites() {
  for (const auto& lane : lanes_) lane->wrote = false;
  return written_;
}

// ---- Receiving

void RequestQueue::OnReply(Lane& lane, std::string_view reply, Buffer* storage) {
  if (lane.sent.empty()) return;  // the owner refuses a channel whose commands have all been answered
  const uint64_t number = lane.sent.front();
  RequestPart& part = at(number);
  if (part.skipped < part.preamble && reply.front() != kRefusalMark) {
    ++part.skipped;
    return;
  }
  TakeAnswered(lane);
  if ((reply.front() == '-' || reply.front() == kRefusalMark) && TakeRefusal(lane, number, reply)) [[unlikely]]
    return Deliver();
  NoteSuccess(lane, part);
  if (number == first_ && part.plan == nullptr && storage == nullptr && on_reply_ == nullptr) [[likely]] {
    if (!muted_) s_.Append(&s_.out, reply);
    PopRequest();
  } else {
    SetReply(part, storage != nullptr || part.kind == PartKind::kOptional ? "" : reply);
    if (storage != nullptr && part.kind != PartKind::kOptional) {
      part.reply = std::move(*storage);
      held_ += part.reply.size();
    }
    Finish(number, PartState::kFinished);
  }
  Deliver();
}

void RequestQueue::NoteSuccess(Lane& lane, const RequestPart& part) {
  rounds_ = 0;
  if (part.kind == PartKind::kWatch) {
    watching_lanes_ += std::exchange(lane.watching, true) ? 0 : 1;
    return;
  }
  if (!part.write || lane.wrote) return;
  written_.Add(NodeIdOf(lane));
  lane.wrote = true;
}

void RequestQueue::SetReply(RequestPart& part, std::string_view reply) {
  held_ -= part.reply.size();
  part.reply.Clear();
  if (s_.Append(&part.reply, reply)) held_ += reply.size();
}

void RequestQueue::Finish(uint64_t number, PartState state) {
  RequestPart& part = at(number);
  part.state = state;
  texts_.Release(&part);
  --at(number - part.index).unfinished;
}

void RequestQueue::WriteReply() {
  RequestPart& head = parts_.front();
  if (s_.dropped || (muted_ && on_reply_ == nullptr)) return;
  // The workers of job queues reconnect after a server's crash, but exit on an error that they do not know.
  if (s_.st.blocked && storage::IsWhole(s_.st.db) && head.reply.view().starts_with("-INDOUBT ")) [[unlikely]]
    return s_.Close(/*after_replies=*/true);
  if (head.plan == nullptr && on_reply_ == nullptr && s_.out.empty() && head.reply.size() > kMaxLinkData) {
    held_ -= head.reply.size();
    s_.out = std::move(head.reply);
    return head.reply.Release();
  }
  const size_t start = s_.out.size();
  if (head.plan == nullptr) {
    s_.Append(&s_.out, head.reply.view());
  } else {
    absl::InlinedVector<std::string_view, 32> replies;
    for (uint32_t i = 0; i < head.count; ++i) replies.push_back(parts_[i].reply.view());
    s_.Write(&s_.out, [&](ReplyWriter& writer) {
      MergeReplies(*head.plan, {replies.data(), replies.size()}, &writer);
    });
  }
  if (on_reply_ != nullptr) std::exchange(on_reply_, nullptr)(s_.out.view().substr(start));
  if (muted_) s_.out.Truncate(start);
}

void RequestQueue::KeepStepReplies() {
  for (uint32_t i = 0; i < parts_.front().count; ++i) {
    RequestPart& part = parts_[i];
    held_ -= part.reply.size();
    step_replies_.push_back({std::exchange(part.reply, {}), part.redirected ? "" : part.target, part.temporary,
                             part.redirected ? part.target : ""});
  }
}

void RequestQueue::PopRequest() {
  if (parts_.front().kind != PartKind::kStep) EndWait();
  for (uint32_t left = parts_.front().count; left > 0; --left, ++first_) {
    RequestPart& part = parts_.front();
    held_ -= part.reply.size();
    part.reply.Release();
    part.plan.reset();
    texts_.Release(&part);
    parts_.Pop();
  }
  texts_.ReleaseBefore(empty() ? nullptr : &parts_.front());
  if (coordinated_ && empty()) context_->agenda->Schedule(s_);
}

void RequestQueue::CountBlocked() {
  // A command that waits on this node is counted by its channel's session.
  const auto waits_here = [](const auto& lane) { return !lane->sent.empty() && lane->channel->link()->local(); };
  const bool counts = s_.st.blocked && std::ranges::none_of(lanes_, waits_here);
  if (std::exchange(counted_as_blocked_, counts) == counts) return;
  counts ? ++context_->loop->stats().blocked : --context_->loop->stats().blocked;
}

void RequestQueue::Deliver() {
  while (!empty() && parts_.front().unfinished == 0) {
    parts_.front().kind == PartKind::kStep ? KeepStepReplies() : WriteReply();
    PopRequest();
  }
  if (tracking_ != nullptr && !coordinated_) [[unlikely]]
    tracking_->OnDelivered(first_);
  if (empty()) {
    alone_ = s_.st.blocked = false;
    rounds_ = 0;
    rested_ = false;
  }
  CountBlocked();
  if (held_ + s_.unsent_bytes() > ReplyLimit::kStep) context_->connections->limits().Check(s_);
  context_->connections->io().Touch(s_);
  if (s_.park != Park::kForward || coordinated_) return;
  if (empty() || (!awaits_empty_ && parts_.size() <= kMostParts / 2 && accepts()))
    context_->connections->Park(s_, Park::kTurn);
}

void RequestQueue::OnBacklog() {
  starved_ = true;
  if (context_->connections->limits().Check(s_)) Pace();
}

void RequestQueue::Pace() {
  if (!starved_) return;
  if (context_->connections->limits().Postpones(s_, s_.query_buffer_used())) {
    // Its input must be read meanwhile, because it may not read before it has written its whole pipeline.
    if (s_.park != Park::kForward) return;
    s_.park = Park::kOutput;
    s_.stop_reading = context_->loop->draining();
    return context_->connections->io().Touch(s_);
  }
  starved_ = false;
  const size_t held = held_replies();
  for (const auto& lane : lanes_) {
    if (!lane->channel->needs_credit()) continue;
    // Parts are sent again only when all others have been answered.
    const bool needed = lane->sent.empty() || waiting_ != 0 || lane->sent.front() < first_ + parts_.front().count;
    if (needed || held < kMostHeld) {
      lane->channel->GiveCredit();
    } else {
      starved_ = true;
    }
  }
}

}  // namespace skein::node
