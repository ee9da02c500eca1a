#include "node/forward/proxy_tracking.h"

#include <algorithm>
#include <span>

#include "node/acl/user.h"
#include "node/forward/peers.h"
#include "node/forward/reply_scanner.h"

namespace skein::node {
namespace {

// While invalidations cannot reach a client, its cache is flushed at this interval.
constexpr int64_t kCacheFlushIntervalMs = 1000;

// A primary without slots takes writes while it imports its first slot key by key.
bool MayChangeKeys(const bus::TopologyNode& node) {
  return node.slot_count != 0 || (node.primary && !node.witness && (node.myself || node.reachable()));
}

}  // namespace

size_t ProxyTracking::memory() const {
  size_t bytes = held_.memory() + frame_.size();
  for (const auto& [link, source] : sources_) bytes += source.push.size();
  return bytes;
}

// ---- Settings

ProxyTracking::Mode ProxyTracking::WantedMode() const {
  const TrackingState& tracking = s_.st.tracking;
  if (!tracking.on()) return Mode::kOff;
  if (tracking.mode == TrackingState::Mode::kBroadcast) return Mode::kBroadcast;
  return tracking.tracks_reads() ? Mode::kReads : Mode::kEarlierReads;
}

bool ProxyTracking::IsOutdated() const {
  return mode_ != WantedMode() || noloop_ != s_.st.tracking.noloop || confirming_ != s_.st.tracking.awaits_primaries ||
         (mode_ == Mode::kBroadcast && user_ != s_.st.account->name());
}

void ProxyTracking::AdoptSettings() {
  if (mode_ == Mode::kOff) epoch_ = context_->peers->epoch();
  mode_ = WantedMode();
  has_gap_ = mode_ == Mode::kBroadcast && incomplete_;
  noloop_ = s_.st.tracking.noloop;
  confirming_ = s_.st.tracking.awaits_primaries;
  incomplete_ = mode_ == Mode::kBroadcast;
  ++version_;
  ChannelTracking settings{mode_, noloop_};
  if (mode_ == Mode::kBroadcast) {
    user_ = s_.st.account->name();
    settings.prefixes = context_->broker->trackers().PrefixesOf(s_.st.id);
    context_->agenda->Schedule(s_);
  }
  frame_ = EncodeChannelTracking(settings);
  // The modes that track reads matter to an owner only when it gets the next command.
  if (mode_ != Mode::kOff) return;
  stalled_since_ms_ = 0;
  for (auto& [link, source] : sources_) Configure(source);
}

bool ProxyTracking::TracksOn(const OutboundLink& link) const {
  const bus::NodeIndex index = link.local() ? bus::NodeIndex{0} : context_->peers->Find(link.node_id());
  if (mode_ == Mode::kOff || index == bus::kNobody) return false;
  const bus::TopologyNode& node = context_->peers->topology().nodes[index];
  // A replica would repeat the broadcasts of its primary.
  return mode_ != Mode::kBroadcast || MayChangeKeys(node);
}

void ProxyTracking::Configure(Source& source) {
  const uint64_t version = TracksOn(*source.channel->link()) ? version_ : 0;
  if (std::exchange(source.version, version) == version) return;
  if (version == 0) {
    if (std::exchange(source.relied_on, false) && mode_ != Mode::kOff) Hold(kInvalidateEverything);
    source.untracked_end = source.sent_end;
    return source.channel->Track(EncodeChannelTracking({}));
  }
  source.channel->Track(frame_);
  if (mode_ == Mode::kBroadcast) ++source.unconfirmed;
}

bool ProxyTracking::Admits(bool idle) {
  if (IsOutdated()) {
    if (!idle) return false;
    AdoptSettings();
  }
  return !confirming_;
}

void ProxyTracking::BeforeConnectionCommand() {
  muted_ = s_.muted();
  context_->agenda->Schedule(s_);
}

// ---- Changes of the cluster

void ProxyTracking::Review() {
  if (!s_.st.tracking.on()) return;
  const Peers& peers = *context_->peers;
  const bool changed = epoch_ != peers.epoch() ||
                       (mode_ == Mode::kBroadcast && epoch_ != 0 && topology_version_ != peers.topology().version);
  if (changed || stalled_since_ms_ != 0 || IsStalled() || IsOutdated()) context_->agenda->Schedule(s_);
}

void ProxyTracking::Run(bool idle) {
  constexpr int64_t kRetryMs = 20;
  if (s_.closing) return;
  if (idle && IsOutdated()) AdoptSettings();
  if (const uint64_t epoch = context_->peers->epoch(); std::exchange(epoch_, epoch) != epoch) {
    has_gap_ |= confirming_;
    // A former owner may not know yet that it has been replaced.
    for (auto& [link, source] : sources_) {
      if (source.relied_on) Hold(kInvalidateEverything);
      source.untracked_end = source.sent_end;
    }
  }
  if (mode_ == Mode::kBroadcast && epoch_ != 0) {
    const bool complete = SubscribeEverywhere();
    if (std::exchange(incomplete_, !complete) && complete) {
      if (std::exchange(has_gap_, false) || !confirming_) Hold(kInvalidateEverything);
      if (confirming_) Confirm();
    }
  }
  const int64_t now = context_->loop->now_mono_ms();
  if (!IsStalled()) {
    stalled_since_ms_ = 0;
  } else if (stalled_since_ms_ == 0) {
    stalled_since_ms_ = now;
  } else if (now - stalled_since_ms_ >= kCacheFlushIntervalMs) {
    stalled_since_ms_ = now;
    confirming_ ? Confirm() : Send(kInvalidateEverything);
  }
  OnDelivered(delivered_);
  // The command is deferred while it looks for the receiver of REDIRECT on the other loops.
  if (confirming_ || (idle && s_.park == Park::kDeferred)) context_->agenda->Sleep(s_, kRetryMs);
}

bool ProxyTracking::SubscribeEverywhere() {
  const bus::Topology& topology = context_->peers->topology();
  if (std::exchange(topology_version_, topology.version) == topology.version && !incomplete_) return true;
  if (incomplete_ && context_->loop->now_mono_ms() < subscribe_at_ms_) return false;
  bool complete = true;
  for (size_t index = 0; index < topology.nodes.size(); ++index) {
    const bus::TopologyNode& node = topology.nodes[index];
    if (!MayChangeKeys(node)) continue;
    OutboundLink* const link = context_->peers->LinkTo(static_cast<bus::NodeIndex>(index));
    if (link == nullptr) {
      complete = false;
      continue;
    }
    Source& source = sources_[link];
    if (source.version != version_) source.channel = channel_on_(link);
  }
  for (auto& [link, source] : sources_) {
    Configure(source);
    complete &= source.version == 0 || source.unconfirmed == 0;
  }
  return complete;
}

void ProxyTracking::Confirm() {
  confirming_ = s_.st.tracking.awaits_primaries = false;
  if (!muted_ && !s_.dropped) s_.Append(&s_.out, "+OK\r\n");
  context_->connections->io().Touch(s_);
}

bool ProxyTracking::IsStalled() const {
  constexpr int64_t kUsualWaitMs = 100;
  if (incomplete_ || held_.waited_ms(context_->loop->now_mono_ms()) > kUsualWaitMs) return true;
  // A channel without credit keeps its invalidations on the owner, behind the replies.
  return std::ranges::any_of(sources_, [](const auto& entry) { return entry.second.channel->needs_credit(); });
}

// ---- Channels

void ProxyTracking::OnSend(ForwardChannel* channel, uint64_t part, bool has_slot) {
  Source& source = sources_[channel->link()];
  source.channel = channel;
  if (mode_ == Mode::kOff) return;
  if (source.version != version_) {
    Configure(source);
    incomplete_ |= mode_ == Mode::kBroadcast && source.version != 0;
  }
  if (has_slot) source.sent_end = std::max(source.sent_end, part + 1);
  if (source.version == 0) source.untracked_end = source.sent_end;
}

bool ProxyTracking::Needs(const ForwardChannel& channel) const {
  const auto found = sources_.find(channel.link());
  return found != sources_.end() && found->second.version != 0 &&
         (found->second.relied_on || mode_ == Mode::kBroadcast);
}

void ProxyTracking::OnEnd(const ForwardChannel& channel) {
  const auto ended = sources_.extract(channel.link());
  if (ended.empty() || ended.mapped().version == 0) return;
  has_gap_ = incomplete_ = mode_ == Mode::kBroadcast;
  if (!ended.mapped().relied_on) {
    constexpr int64_t kRestMs = 100;
    subscribe_at_ms_ = context_->loop->now_mono_ms() + kRestMs;
    return;
  }
  Hold(kInvalidateEverything);
  context_->agenda->Schedule(s_);
}

bool ProxyTracking::TakePush(const ForwardChannel& channel, uint64_t part, std::string_view bytes, bool last) {
  using Reading = Source::Reading;
  const auto found = sources_.find(channel.link());
  if (found == sources_.end()) return false;
  Source& source = found->second;
  if (source.reading == Reading::kNothing) {
    source.reading = bytes.front() == '>'            ? Reading::kPush
                     : bytes.front() == kRefusalMark ? Reading::kRefusal
                                                     : Reading::kReply;
  }
  if (source.reading == Reading::kPush &&
      (source.push.size() + bytes.size() > HeldInvalidations::kMaxBytes || !source.push.TryReserve(bytes.size()))) {
    source.reading = Reading::kOversizedPush;
  }
  const Reading reading = last ? std::exchange(source.reading, Reading::kNothing) : source.reading;
  if (reading == Reading::kPush || reading == Reading::kOversizedPush) {
    if (reading == Reading::kPush) source.push.Append(bytes);
    if (!last) return true;
    const Buffer message = std::exchange(source.push, {});
    OnPush(source, reading == Reading::kPush ? message.view() : kInvalidateEverything);
    return true;
  }
  if (reading == Reading::kRefusal || !last) return false;
  // A blocking command runs alone, so a value that it returns is delivered at once. Any other reply to it, such as a
  // redirection, may be followed by an unlimited wait.
  if (!s_.st.blocked) replied_ = std::max(replied_, part + 1);
  source.relied_on |= source.version != 0 && part < source.sent_end;
  if (part < source.untracked_end) Hold(kInvalidateEverything);
  return false;
}

// ---- Invalidations

void ProxyTracking::OnPush(Source& source, std::string_view message) {
  if (message != kBroadcastConfirmed) {
    if (source.version != 0) Hold(message);
    return OnDelivered(delivered_);
  }
  source.relied_on = source.version != 0;
  if (source.unconfirmed != 0 && --source.unconfirmed == 0) context_->agenda->Schedule(s_);
}

void ProxyTracking::OnDelivered(uint64_t parts) {
  delivered_ = parts;
  held_.Release(parts, [this](std::string_view message) { Send(message); });
}

void ProxyTracking::Send(std::string_view message) {
  if (!s_.st.tracking.on()) return;
  if (s_.st.tracking.redirect != 0) return Redirect(message);
  if (s_.st.resp == 3) context_->connections->Push(s_, message);
}

// The receiver may be on another loop or may have left, so the message takes the path of the node's own invalidations.
void ProxyTracking::Redirect(std::string_view message) {
  Trackers::Recipients recipients;
  context_->broker->trackers().FindReceiver(s_.st.id, &recipients);
  const auto list = std::as_bytes(std::span(recipients.list));
  const auto commit = [&](ListedMessage::Kind kind, std::string_view key) {
    const std::string_view text(reinterpret_cast<const char*>(list.data()), list.size());
    context_->loop->WakeLater(context_->broker->Commit(ListedMessage{kind, key, text, recipients.loops}));
  };
  TakeReplyHeader(&message);
  TakeReply(&message);
  if (TakeReplyHeader(&message) == 0) commit(ListedMessage::Kind::kInvalidateAll, "");
  while (!message.empty()) commit(ListedMessage::Kind::kInvalidateKey, TakeBulkReply(&message));
  context_->loop->FlushWakes();
}

}  // namespace skein::node
