#include "node/forward/remote_subscribers.h"

#include <algorithm>

#include "glog/logging.h"
#include "node/config/keyspace_events.h"
#include "node/forward/peers.h"
#include "node/forward/refusal_code.h"
#include "node/forward/reply_plan.h"
#include "node/forward/request_queue.h"
#include "node/shards/routing.h"

namespace skein::node {
namespace {

size_t MemoryOfName(const std::string& name) { return name.size() + 96; }

}  // namespace

bool RemoteSubscribers::AreNeeded(SubscriptionKind kind, std::string_view name, const Config& config) {
  if (kind != SubscriptionKind::kPattern) return kind == SubscriptionKind::kShardChannel || IsKeyspaceChannel(name);
  const std::string_view prefix = name.substr(0, name.find_first_of("*?[\\"));
  // A pattern such as *:news does not ask for notifications, but would match some.
  if (!prefix.starts_with("__key") && (config.notify_keyspace_events & (kByKey | kByEvent)) == 0) return false;
  return IsKeyspaceChannel(prefix) || std::string_view("__keyspace@").starts_with(prefix) ||
         std::string_view("__keyevent@").starts_with(prefix);
}

std::vector<bus::NodeIndex> RemoteSubscribers::SourcesOf(const Name& name) const {
  const bus::Topology& topology = context_->peers->topology();
  if (name.first == SubscriptionKind::kShardChannel) {
    const bus::NodeIndex owner = topology.owner[storage::KeySlot(name.second)];
    const bool ours = owner != bus::kNobody && !topology.me().primary && topology.me().primary_index == owner;
    return {ours ? bus::NodeIndex{0} : owner};
  }
  std::vector<bus::NodeIndex> sources;
  for (size_t node = 0; node < topology.nodes.size(); ++node) {
    if (topology.nodes[node].slot_count != 0) sources.push_back(static_cast<bus::NodeIndex>(node));
  }
  return sources;
}

bool RemoteSubscribers::IsHeld(const Name& name) const {
  return s_.subscriber != nullptr &&
         context_->broker->registry(context_->loop->index()).Holds(*s_.subscriber, name.first, name.second);
}

// ---- Subscribing

bool RemoteSubscribers::Subscribe(SubscriptionKind kind, Args names, std::string* error) {
  constexpr int64_t kRetryMs = 20;
  const int64_t now = context_->loop->now_mono_ms();
  if (!subscribing()) {
    deadline_ms_ = now + ForwardTimeoutMs(context_->loop->config());
    last_error_ = "-CLUSTERDOWN A primary has not confirmed the subscription\r\n";
    refused_ = false;
  }
  bool ready = true;
  for (const std::string_view text : names) {
    const Name name(kind, text);
    if (refused_ || !AreNeeded(kind, text, context_->loop->config()) || IsHeld(name)) continue;
    const std::vector<bus::NodeIndex> sources = SourcesOf(name);
    if (wanted_.insert_or_assign(name, std::ranges::count(sources, 0) != 0).second)
      memory_ += MemoryOfName(name.second);
    // The sources may have changed since the last call, and two nodes of one shard would both send each message.
    for (auto& [id, remote] : remotes_) {
      if (!std::ranges::binary_search(sources, context_->peers->Find(id)) && remote.names.erase(name) != 0)
        Request(remote, name, /*subscribes=*/false);
    }
    for (const bus::NodeIndex node : sources) ready &= node == 0 || SubscribeOn(node, name);
  }
  if (refused_ || (!ready && now > deadline_ms_)) {
    *error = last_error_;
    deadline_ms_ = 0;
    Prune();
    return true;
  }
  if (!ready) context_->agenda->Sleep(s_, kRetryMs);
  return ready;
}

bool RemoteSubscribers::SubscribeOn(bus::NodeIndex node, const Name& name) {
  OutboundLink* const link = node != bus::kNobody ? context_->peers->LinkTo(node) : nullptr;
  if (link == nullptr) {
    last_error_ = "-" + context_->peers->Unreachable(node) + "\r\n";
    return false;
  }
  RemoteSubscriber& remote = remotes_.try_emplace(link->node_id(), this, link->node_id()).first->second;
  if (remote.channel == nullptr) {
    ChannelIdentity identity = IdentityOf(*context_, s_.st);
    identity.resp = 3;
    remote.channel = link->Open(identity, &remote);
  }
  const auto [entry, added] = remote.names.emplace(name, false);
  if (added) Request(remote, name, /*subscribes=*/true);
  // While requests are open, the confirmation may be that of an earlier subscription to the same name.
  return entry->second && remote.requests.empty();
}

void RemoteSubscribers::Request(RemoteSubscriber& remote, const Name& name, bool subscribes) {
  constexpr std::string_view kCommands[][2] = {
      {"UNSUBSCRIBE", "SUBSCRIBE"}, {"PUNSUBSCRIBE", "PSUBSCRIBE"}, {"SUNSUBSCRIBE", "SSUBSCRIBE"}};
  const std::string_view words[] = {kCommands[static_cast<size_t>(name.first)][subscribes ? 1 : 0], name.second};
  Buffer text;
  if (!s_.Reserve(&text, RoomForCommand(words))) return;
  AppendCommand(words, &text);
  remote.channel->SendAll(text.view());
  remote.requests.Push(RemoteSubscriber::Request{name, subscribes});
}

void RemoteSubscribers::Prune() {
  if (subscribing()) return;
  std::erase_if(wanted_, [this](const auto& entry) {
    if (IsHeld(entry.first)) return false;
    for (auto& [id, remote] : remotes_) {
      if (remote.names.erase(entry.first) != 0) Request(remote, entry.first, /*subscribes=*/false);
    }
    memory_ -= MemoryOfName(entry.first.second);
    return true;
  });
  std::erase_if(remotes_, [](const auto& entry) {
    if (entry.second.names.empty()) entry.second.channel->Close();
    return entry.second.names.empty();
  });
}

void RemoteSubscribers::Close() {
  for (const auto& [id, remote] : remotes_) remote.channel->Close();
  remotes_.clear();
}

size_t RemoteSubscribers::memory() const {
  size_t bytes = memory_;
  for (const auto& [id, remote] : remotes_) bytes += remote.reply.size();
  return bytes;
}

// ---- Messages

void RemoteSubscribers::OnReplyBytes(RemoteSubscriber& remote, std::string_view bytes, bool last) {
  if (s_.dropped) return;
  if (last && remote.reply.empty()) return OnReply(remote, bytes);
  if (!s_.Append(&remote.reply, bytes)) return;
  if (last) return OnReply(remote, std::exchange(remote.reply, {}).view());
  context_->connections->limits().CheckMemory(s_);
}

void RemoteSubscribers::OnReply(RemoteSubscriber& remote, std::string_view reply) {
  std::string_view rest = reply;
  TakeReplyHeader(&rest);
  const std::string_view type = reply.front() == '>' ? TakeBulkReply(&rest) : "";
  if (!type.ends_with("message")) return OnAnswer(remote, reply);
  const SubscriptionKind kind = type == "message"    ? SubscriptionKind::kChannel
                                : type == "pmessage" ? SubscriptionKind::kPattern
                                                     : SubscriptionKind::kShardChannel;
  const Name name(kind, TakeBulkReply(&rest));
  if (!IsHeld(name) || !remote.names.contains(name)) return;
  if (s_.st.resp == 3) return context_->connections->Push(s_, reply);
  context_->connections->Push(s_, "*");
  context_->connections->Push(s_, reply.substr(1));
}

void RemoteSubscribers::OnAnswer(RemoteSubscriber& remote, std::string_view reply) {
  const bool failed = reply.front() != '>';
  std::string_view rest = reply;
  TakeReplyHeader(&rest);
  const bool subscribed = !failed && !TakeBulkReply(&rest).ends_with("unsubscribe");
  // An owner unsubscribes by itself from the channels of a slot that it has lost.
  if (remote.requests.empty() || (!failed && (remote.requests.front().subscribes != subscribed ||
                                              remote.requests.front().name.second != TakeBulkReply(&rest)))) {
    return Disconnect();
  }
  const RemoteSubscriber::Request request = std::move(remote.requests.front());
  remote.requests.Pop();
  const auto entry = remote.names.find(request.name);
  if (!request.subscribes || entry == remote.names.end()) return;
  if (!failed) {
    entry->second = true;
    if (remote.requests.empty()) context_->agenda->Schedule(s_);
    return;
  }
  remote.names.erase(entry);
  const bool marked = reply.front() == kRefusalMark;
  const std::string_view error = reply.substr(marked ? reply.find(' ') + 1 : 1);
  const RefusalCode code = RefusalCodeOf(error);
  if (code == RefusalCode::kMoved) return;
  last_error_ = std::string("-").append(error);
  refused_ = marked ? reply.substr(1).starts_with(kDoNotRetry) : code != RefusalCode::kClusterDown;
}

// ---- Gaps

void RemoteSubscribers::OnEnd(RemoteSubscriber& remote) {
  if (std::ranges::any_of(remote.names, [this](const auto& entry) { return entry.second && IsHeld(entry.first); }))
    Disconnect();
  remotes_.erase(remotes_.find(remote.node_id));
}

void RemoteSubscribers::Review() {
  const Peers& peers = *context_->peers;
  for (const auto& [name, native] : wanted_) {
    if (!IsHeld(name)) continue;
    for (const bus::NodeIndex node : SourcesOf(name)) {
      if (node == bus::kNobody) return Disconnect();
      const auto remote = remotes_.find(peers.topology().nodes[node].id());
      if (node == 0 ? !native : remote == remotes_.end() || !remote->second.names.contains(name)) return Disconnect();
    }
  }
}

void RemoteSubscribers::ReviewPatterns() {
  constexpr auto kKind = SubscriptionKind::kPattern;
  for (const std::string& pattern : s_.subscriber->names(kKind)) {
    if (AreNeeded(kKind, pattern, context_->loop->config()) && !wanted_.contains({kKind, pattern}))
      return Disconnect("its pattern matches the keyspace notifications that have been turned on");
  }
}

void RemoteSubscribers::Disconnect(std::string_view why) {
  if (s_.st.close_after_reply || s_.st.close_now) return;
  LOG(INFO) << "closing subscriber " << s_.st.addr << " of proxy-port: it may have missed a message, because " << why;
  s_.Close(/*after_replies=*/true);
}

}  // namespace skein::node
