#include "bus/pubsub/relay.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

constexpr int64_t kWorkBudget = 1 << 20, kParcelCost = 64;

}  // namespace

// ---- Members

void Relay::SetTopology(TopologyPtr topology, int64_t now_ms) {
  if (topology_ != nullptr && topology_->me().shard_id() != topology->me().shard_id()) shard_published_ms_ = 0;
  const TopologyPtr before = std::exchange(topology_, std::move(topology));
  stale_ = true;
  if (before != nullptr) ReportGainedSlots(*before, now_ms);
  if (in_use()) parts_.exchange->WakeBus();
}

// A replica that was cut off while slots left the shard and returned sees no change, and has kept their subscribers.
void Relay::ReportGainedSlots(const Topology& before, int64_t now_ms) {
  const std::vector<SlotRange> gained = GainedSlots(before, *topology_);
  if (gained.empty()) return;
  const uint64_t epoch = EpochOfGain(before, *topology_, gained);
  if (topology_->me().slots.empty()) return parts_.gains.OnSeen(gained, epoch);
  const auto in_shard = [this](const TopologyNode& node) { return node.shard_id() == topology_->me().shard_id(); };
  if (std::ranges::count_if(topology_->nodes, in_shard) < 2) return;
  FollowTopology(now_ms);
  const Parcel parcel{Parcel::Kind::kGainedSlots, EncodeSlotRanges(gained, epoch), now_ms};
  int64_t budget = 0;
  for (const auto& [id, peer] : peers_) {
    if (!peer->out.same_shard()) continue;
    peer->out.Offer(parcel, now_ms, &budget);
    MakeReady(peer.get());
  }
}

void Relay::FollowTopology(int64_t now_ms) {
  if (!std::exchange(stale_, false)) return;
  audience_until_ms_ = 0;
  std::map<std::string, std::unique_ptr<Peer>> former = std::exchange(peers_, {});
  for (const TopologyNode& node : topology_->nodes) {
    if (&node == &topology_->me() || node.handshake) continue;
    if (auto known = former.extract(node.id())) peers_.insert(std::move(known));
    FollowNode(node, now_ms);
  }
  for (const auto& [id, peer] : former) {
    for (const LinkId link : {peer->out.link(), peer->in.link()}) Close(link, "publish-not-a-member", now_ms);
    peer->in.OnForgotten();
    std::erase(ready_, peer.get());
    std::erase(ticking_, peer.get());
  }
}

void Relay::FollowNode(const TopologyNode& node, int64_t now_ms) {
  std::unique_ptr<Peer>& peer = peers_[node.id()];
  const bool is_new = peer == nullptr, same_shard = node.shard_id() == topology_->me().shard_id();
  if (is_new) peer = std::make_unique<Peer>(&parts_, node.id(), random_() | 1);
  const bool joins_shard = same_shard && !peer->out.same_shard();
  if (!peer->out.SetNode(node, same_shard)) Close(peer->out.link(), "publish-node-changed", now_ms);
  // It may have accepted subscriptions before this node heard that it has joined.
  int64_t budget = 0;
  if (is_new && published_ms_ != 0) peer->out.Offer({Parcel::Kind::kLostAll, {}, published_ms_}, now_ms, &budget);
  if (joins_shard && shard_published_ms_ != 0) {
    peer->out.Offer({Parcel::Kind::kLostShardChannels, {}, shard_published_ms_}, now_ms, &budget);
  }
  if (peer->out.waiting() || peer->out.wants_link(now_ms)) MakeReady(peer.get());
  if (peer->out.needs_ticks()) ScheduleTick(peer.get());
}

// ---- Sending

const std::vector<Relay::Peer*>& Relay::AudienceOf(const Parcel& parcel, int64_t now_ms) {
  const bool messages = parcel.kind == Parcel::Kind::kMessages;
  const int64_t at_ms = std::max(now_ms, parcel.at_ms);
  if (messages && at_ms < audience_until_ms_) return audience_;
  audience_.clear();
  audience_until_ms_ = messages ? at_ms + kInterestLeaseMs : 0;
  for (const auto& [id, peer] : peers_) {
    const int64_t until_ms = peer->out.uninterested_until_ms();
    if (messages && at_ms < until_ms) {
      audience_until_ms_ = std::min(audience_until_ms_, until_ms);
    } else {
      audience_.push_back(peer.get());
    }
  }
  return audience_;
}

void Relay::ScheduleTick(Peer* peer) {
  if (!std::exchange(peer->ticking, true)) ticking_.push_back(peer);
}

void Relay::MakeReady(Peer* peer) {
  if (!std::exchange(peer->ready, true)) ready_.push_back(peer);
}

void Relay::MakeReadyAndWake(Peer* peer) {
  MakeReady(peer);
  parts_.exchange->WakeBus();
}

void Relay::PumpReady(int64_t now_ms, int64_t* budget) {
  while (*budget > 0 && !ready_.empty()) {
    Peer* const peer = ready_.front();
    ready_.pop_front();
    peer->ready = false;
    if (peer->out.wants_link(now_ms) && connecting_ < parts_.options.max_connecting) {
      const LinkId link = std::exchange(next_link_, next_link_ + 2);
      by_link_[link] = peer;
      ++connecting_;
      peer->out.Dial(link);
    }
    if (!parts_.exchange->withheld().Contains(peer->id) && peer->out.Pump(now_ms, budget)) MakeReady(peer);
    if (peer->out.needs_ticks()) ScheduleTick(peer);
  }
}

void Relay::Work(int64_t now_ms) {
  Exchange& exchange = *parts_.exchange;
  if (in_use()) FollowTopology(now_ms);
  if (withholds_ || announced_version_ != exchange.interest().version()) UpdateSenders(now_ms);
  if (recount_) ConfirmInterest(now_ms);
  // Half for each step, so that neither starves the other.
  int64_t budget = kWorkBudget / 2;
  while (budget > 0) {
    const std::optional<Parcel> parcel = exchange.TakeDeparture();
    if (!parcel.has_value()) break;
    taken_ = parcel->number;
    if (parcel->batch.sharded_count() != 0) shard_published_ms_ = parcel->at_ms;
    if (parcel->batch.sharded_count() != parcel->batch.count()) published_ms_ = parcel->at_ms;
    budget -= kParcelCost;
    for (Peer* const peer : AudienceOf(*parcel, now_ms)) {
      peer->out.Offer(*parcel, now_ms, &budget);
      if (!peer->out.waiting()) continue;
      MakeReady(peer);
      full_ |= peer->out.holds_publishers();
    }
  }
  budget = kWorkBudget / 2;
  PumpReady(now_ms, &budget);
  full_ = full_ && std::ranges::any_of(peers_, [](const auto& one) { return one.second->out.holds_publishers(); });
  exchange.SetPeerFull(full_);
  if (marker_waits()) ConfirmDelivery(now_ms);
  if (!ready_.empty() || exchange.has_departures()) exchange.WakeBus();
}

void Relay::ConfirmDelivery(int64_t now_ms) {
  const uint64_t marked = parts_.exchange->marked();
  uint64_t delivered = taken_;
  for (const auto& [id, peer] : peers_) {
    delivered = std::min(delivered, peer->out.AwaitDelivery(marked, now_ms));
    if (peer->out.needs_ticks()) ScheduleTick(peer.get());
  }
  parts_.exchange->ConfirmDelivery(delivered);
}

void Relay::Tick(int64_t now_ms) {
  if (peers_.empty()) return;
  if (now_ms >= sweep_ms_) {
    sweep_ms_ = now_ms + parts_.options.idle_ms / 4;
    for (const auto& [id, peer] : peers_) ScheduleTick(peer.get());
  }
  for (Peer* const peer : std::exchange(ticking_, {})) {
    peer->ticking = false;
    peer->out.Tick(now_ms);
    if (peer->out.idle(now_ms)) Close(peer->out.link(), "publish-idle", now_ms);
    if (peer->out.waiting() || peer->out.wants_link(now_ms)) MakeReady(peer);
    if (peer->out.needs_ticks()) ScheduleTick(peer);
  }
  recount_ |= unconfirmed_;
  Work(now_ms);
}

bool Relay::Flush(int64_t now_ms) {
  Work(now_ms);
  for (const auto& [id, peer] : peers_) peer->out.Settle(now_ms);
  return !parts_.exchange->has_departures() &&
         std::ranges::all_of(peers_, [](const auto& one) { return one.second->out.settled(); });
}

size_t Relay::memory() const {
  size_t bytes = parts_.partial_bytes;
  for (const auto& [id, peer] : peers_) bytes += peer->out.memory();
  return bytes;
}

// ---- Interest

void Relay::UpdateSenders(int64_t now_ms) {
  announced_version_ = parts_.exchange->interest().version();
  withholds_ = false;
  bool watched = false;
  for (const auto& [id, peer] : peers_) {
    peer->in.Update(now_ms);
    withholds_ |= peer->in.withholds();
    watched |= peer->in.watches();
  }
  parts_.exchange->interest().SetWatched(watched);
  ConfirmInterest(now_ms);
}

void Relay::ConfirmInterest(int64_t now_ms) {
  const uint64_t newest = parts_.exchange->interest().version();
  uint64_t version = newest;
  for (const auto& [id, peer] : peers_) version = std::min(version, peer->in.obeyed_version(now_ms));
  unconfirmed_ = version != newest;
  recount_ = false;
  parts_.exchange->ConfirmInterest(version);
}

// ---- Links

void Relay::Close(LinkId link, const char* reason, int64_t now_ms) {
  if (link == 0) return;
  links_.Close(link, reason);
  OnLinkDown(link, now_ms);
}

void Relay::OnLinkUp(LinkId link, int64_t now_ms) {
  const auto found = by_link_.find(link);
  if (found == by_link_.end()) return;
  Peer* const peer = found->second;
  if (links_.PeerOf(link) != peer->id) return Close(link, "publish-another-node", now_ms);
  peer->out.OnLinkUp(now_ms);
  MakeReadyAndWake(peer);
  if (connecting_-- < parts_.options.max_connecting) return;
  for (const auto& [id, other] : peers_) {
    if (other->out.wants_link(now_ms)) MakeReady(other.get());
  }
}

void Relay::OnLinkDown(LinkId link, int64_t now_ms) {
  const auto found = by_link_.find(link);
  if (found == by_link_.end()) return;
  Peer* const peer = found->second;
  by_link_.erase(found);
  if (link != peer->out.link()) return peer->in.OnLinkDown();
  connecting_ -= peer->out.connecting() ? 1 : 0;
  peer->out.OnLinkDown(now_ms);
  ScheduleTick(peer);
  audience_until_ms_ = 0;
  if (peer->out.wants_link(now_ms)) MakeReadyAndWake(peer);
}

void Relay::OnWritten(LinkId link) {
  const auto found = by_link_.find(link);
  if (found != by_link_.end() && link == found->second->out.link() && found->second->out.waiting()) {
    MakeReadyAndWake(found->second);
  }
}

Relay::Peer* Relay::AdoptInbound(LinkId link, int64_t now_ms) {
  FollowTopology(now_ms);
  const auto found = peers_.find(links_.PeerOf(link));
  if (found == peers_.end()) {
    ++parts_.counters.refused;
    Close(link, "publish-by-stranger", now_ms);
    return nullptr;
  }
  // A node dials again only after it has given up its last link, and inbound links are numbered in order.
  Peer* const peer = found->second.get();
  Close(std::min(link, peer->in.link()), "publish-replaced", now_ms);
  if (link < peer->in.link()) return nullptr;
  peer->in.SetLink(link);
  return by_link_[link] = peer;
}

void Relay::OnFrame(LinkId link, const MessagePtr& frame, int64_t now_ms) {
  const auto found = by_link_.find(link);
  Peer* const peer = found != by_link_.end() ? found->second : AdoptInbound(link, now_ms);
  if (peer == nullptr) return;
  const bool reply = frame->has_publishreply();
  if (reply) audience_until_ms_ = 0;
  if (!(reply ? peer->out.OnReply(frame->publishreply(), now_ms) : peer->in.OnFrame(frame, now_ms))) {
    ++parts_.counters.refused;
    return Close(link, "publish-malformed", now_ms);
  }
  if (reply && (peer->out.waiting() || marker_waits())) MakeReadyAndWake(peer);
  withholds_ |= peer->in.withholds();
  // One pass over the peers serves all the confirmations of a turn.
  if (frame->publishrequest().interest_version() != 0 && !std::exchange(recount_, true)) parts_.exchange->WakeBus();
}

}  // namespace skein::bus
