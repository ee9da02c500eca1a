#include "node/pubsub/broker.h"

#include <algorithm>
#include <string>
#include <utility>

namespace skein::node {

using storage::MutexLock;

Broker::Broker(uint32_t loops) : sizes_(loops), audiences_(loops) {}

Broker::Receivers Broker::Find(bool sharded, std::string_view channel) const {
  if (!has_subscriptions()) return {};
  const MutexLock lock(&mutex_);
  return FindLocked(sharded, channel);
}

Broker::Receivers Broker::FindLocked(bool sharded, std::string_view channel) const {
  Receivers receivers;
  for (uint32_t loop = 0; loop < audiences_.size(); ++loop) {
    const size_t count = audiences_[loop].registry.CountReceivers(sharded, channel);
    receivers.count += count;
    if (count != 0) receivers.loops |= LoopBit(loop);
  }
  return receivers;
}

void Broker::ForEachRegistry(absl::FunctionRef<void(const Registry&)> fn) const {
  const MutexLock lock(&mutex_);
  for (const Audience& audience : audiences_) fn(audience.registry);
}

void Broker::Change(uint32_t loop, absl::FunctionRef<void(Registry&)> change) {
  const MutexLock lock(&mutex_);
  change(audiences_[loop].registry);
  const auto subscribed = [](const Audience& audience) { return !audience.registry.empty(); };
  subscribed_.store(std::any_of(audiences_.begin(), audiences_.end(), subscribed), std::memory_order_relaxed);
}

void Broker::SetMonitored(uint32_t loop, bool monitored) {
  const MutexLock lock(&mutex_);
  audiences_[loop].monitored = monitored;
  LoopSet loops = 0;
  for (uint32_t i = 0; i < audiences_.size(); ++i) loops |= audiences_[i].monitored ? LoopBit(i) : 0;
  monitors_.store(loops, std::memory_order_relaxed);
}

LoopSet Broker::Enqueue(const ListedMessage& message) {
  LoopSet wake = 0;
  for (uint32_t loop = 0; loop < audiences_.size(); ++loop) {
    if ((message.loops & LoopBit(loop)) == 0) continue;
    Audience& audience = audiences_[loop];
    const size_t before = audience.inbox.messages.bytes();
    if ((message.for_subscribers() ? audience.subscriber_bytes : before) > kMaxInboxBytes) {
      if (message.kind == ListedMessage::Kind::kMonitorLine) {
        audience.inbox.lost_monitor_lines = true;
      } else if (message.invalidates()) {
        audience.inbox.lost_invalidations = true;
      } else {
        ++audience.dropped;
        const auto note = [&audience](Subscriber& subscriber, const Channel*) {
          audience.inbox.overrun.insert(&subscriber);
        };
        audience.registry.ForEachReceiver(message.sharded(), message.channel, note);
      }
      continue;
    }
    audience.inbox.messages.Add(message);
    const size_t after = audience.inbox.messages.bytes();
    if (message.for_subscribers()) audience.subscriber_bytes += after - before;
    sizes_[loop].bytes.store(after, std::memory_order_release);
    if (before == 0) wake |= LoopBit(loop);
    if (before <= kCongestedBytes && after > kCongestedBytes) ++congested_;
  }
  return wake;
}

LoopSet Broker::Commit(const MessageList& messages, uint32_t loop, Inbox* earlier) {
  LoopSet wake = 0;
  const MutexLock lock(&mutex_);
  if (earlier != nullptr) TakeLocked(loop, earlier);
  messages.ForEach([&](const ListedMessage& message) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    wake |= Enqueue(message);
    if (!message.for_peers) return;
    for_peers_.push_back({message.sharded(), std::string(message.channel), std::string(message.text)});
    peer_bytes_.store(bytes_for_peers() + sizeof(bus::PublishedMessage) + for_peers_.back().bytes(),
                      std::memory_order_relaxed);
  });
  return wake;
}

LoopSet Broker::Receive(const std::vector<bus::PublishedMessage>& messages) {
  if (!has_subscriptions()) return 0;
  LoopSet wake = 0;
  const MutexLock lock(&mutex_);
  for (const bus::PublishedMessage& m : messages) {
    const auto kind = m.sharded ? ListedMessage::Kind::kShardChannel : ListedMessage::Kind::kChannel;
    wake |= Enqueue({kind, m.channel, m.message, FindLocked(m.sharded, m.channel).loops});
  }
  return wake;
}

void Broker::Take(uint32_t loop, Inbox* empty) {
  const MutexLock lock(&mutex_);
  TakeLocked(loop, empty);
}

void Broker::TakeLocked(uint32_t loop, Inbox* empty) {
  std::swap(audiences_[loop].inbox, *empty);
  audiences_[loop].subscriber_bytes = 0;
  sizes_[loop].bytes.store(0, std::memory_order_relaxed);
  if (empty->messages.bytes() > kCongestedBytes) --congested_;
}

uint64_t Broker::dropped(uint32_t loop) const {
  const MutexLock lock(&mutex_);
  return audiences_[loop].dropped;
}

void Broker::SendToPeers(absl::FunctionRef<void(std::vector<bus::PublishedMessage>)> send) {
  const MutexLock in_order(&sending_);
  std::vector<bus::PublishedMessage> messages;
  {
    const MutexLock lock(&mutex_);
    messages.swap(for_peers_);
    peer_bytes_.store(0, std::memory_order_relaxed);
  }
  if (!messages.empty()) send(std::move(messages));
}

}  // namespace skein::node
