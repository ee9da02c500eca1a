#include "node/replies/publisher.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"
#include "node/config/keyspace_events.h"
#include "node/scripting/script_run.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

// What a loop's clients publish is handed to the bus at the end of a batch of commands, or when it is so much.
constexpr size_t kHandOverMessages = 512, kHandOverBytes = 256u << 10;
// Bytes from other nodes that wait for one loop.
constexpr size_t kMaxBacklog = 64u << 20;

constexpr std::string_view kSubscribed[] = {"subscribe", "psubscribe", "ssubscribe"};
constexpr std::string_view kUnsubscribed[] = {"unsubscribe", "punsubscribe", "sunsubscribe"};

}  // namespace

// ---- What a client is told -----------------------------------------------------------------------------------------

void Publisher::Confirm(ClientSession& s, std::string_view what, SubscriptionKind kind, const std::string_view* name) {
  ClientState& st = s.st;
  st.channels = static_cast<uint32_t>(s.subscriber->count(SubscriptionKind::kChannel));
  st.patterns = static_cast<uint32_t>(s.subscriber->count(SubscriptionKind::kPattern));
  st.shard_channels = static_cast<uint32_t>(s.subscriber->count(SubscriptionKind::kShardChannel));
  if (what.empty()) return;
  Buffer text;
  ReplyWriter reply(&text, st.resp);
  reply.Push(3);
  reply.Bulk(what);
  if (name != nullptr) {
    reply.Bulk(*name);
  } else {
    reply.Null();
  }
  reply.Integer(kind == SubscriptionKind::kShardChannel ? st.shard_channels : st.channels + st.patterns);
  loop_->PushTo(s, text.view());
}

// ---- Subscriptions -------------------------------------------------------------------------------------------------

void Publisher::Subscribe(Session& session, SubscriptionKind kind, Args names) {
  auto& s = static_cast<ClientSession&>(session);
  if (s.subscriber == nullptr) s.subscriber = std::make_unique<Subscriber>(&s);
  for (const std::string_view name : names) {
    const uint16_t slot = kind == SubscriptionKind::kShardChannel ? storage::KeySlot(name) : uint16_t{0};
    subscriptions_.Subscribe(s.subscriber.get(), kind, name, slot);
    Confirm(s, kSubscribed[static_cast<size_t>(kind)], kind, &name);
  }
}

void Publisher::Unsubscribe(Session& session, SubscriptionKind kind, Args names) {
  auto& s = static_cast<ClientSession&>(session);
  if (s.subscriber == nullptr) s.subscriber = std::make_unique<Subscriber>(&s);
  const std::string_view what = kUnsubscribed[static_cast<size_t>(kind)];
  const auto one = [&](std::string_view name) {
    subscriptions_.Unsubscribe(s.subscriber.get(), kind, name);
    Confirm(s, what, kind, &name);
  };
  for (const std::string_view name : names) one(name);
  if (!names.empty()) return;
  const std::vector<std::string> all = s.subscriber->names(kind);
  for (const std::string& name : all) one(name);
  if (all.empty()) Confirm(s, what, kind, nullptr);
}

void Publisher::UnsubscribeAll(Session& session) {
  auto& s = static_cast<ClientSession&>(session);
  if (s.subscriber == nullptr) return;
  subscriptions_.Drop(s.subscriber.get());
  Confirm(s, {}, SubscriptionKind::kChannel, nullptr);
}

void Publisher::DropForeignChannels(const Routing& routing) {
  if (subscriptions_.size(SubscriptionKind::kShardChannel) == 0) return;
  std::vector<std::pair<ClientSession*, std::string>> lost;
  subscriptions_.ForEach(SubscriptionKind::kShardChannel, [&](const Channel& channel) {
    const SlotState state = routing.state(channel.slot);
    if (state != SlotState::kForeign && state != SlotState::kNobody) return;
    for (const Subscriber* subscriber : channel.subscribers) {
      lost.emplace_back(static_cast<ClientSession*>(subscriber->owner), channel.name);
    }
  });
  for (const auto& [session, name] : lost) {
    subscriptions_.Unsubscribe(session->subscriber.get(), SubscriptionKind::kShardChannel, name);
    const std::string_view view = name;
    Confirm(*session, kUnsubscribed[static_cast<size_t>(SubscriptionKind::kShardChannel)],
            SubscriptionKind::kShardChannel, &view);
  }
}

// ---- Publishing ----------------------------------------------------------------------------------------------------

size_t Publisher::Deliver(bool sharded, std::string_view channel, std::string_view message) {
  size_t receivers = 0;
  const Channel* last_pattern = nullptr;
  Buffer encoded[2];  // RESP2, RESP3: of the channel's own, then of each pattern's
  subscriptions_.ForEachReceiver(sharded, channel, [&](Subscriber& subscriber, const Channel* pattern) {
    ++receivers;
    auto& s = *static_cast<ClientSession*>(subscriber.owner);
    if (std::exchange(last_pattern, pattern) != pattern) {
      for (Buffer& buffer : encoded) buffer.Clear();
    }
    Buffer& text = encoded[s.st.resp == 3];
    if (text.empty()) {
      ReplyWriter reply(&text, s.st.resp);
      reply.Push(pattern != nullptr ? 4 : 3);
      reply.Bulk(pattern != nullptr ? "pmessage" : sharded ? "smessage" : "message");
      if (pattern != nullptr) reply.Bulk(pattern->name);
      reply.Bulk(channel);
      reply.Bulk(message);
    }
    loop_->PushTo(s, text.view());
  });
  return receivers;
}

void Publisher::TellPeers(bool sharded, std::string_view channel, std::string_view message) {
  const bus::Topology* const topology = loop_->topology();
  if (loop_->starting() || topology == nullptr || topology->nodes.size() < 2) return;
  for_peers_.push_back({sharded, std::string(channel), std::string(message)});
  for_peers_bytes_ += for_peers_.back().bytes();
  if (for_peers_.size() >= kHandOverMessages || for_peers_bytes_ >= kHandOverBytes) HandToBus();
}

void Publisher::HandToBus() {
  for_peers_bytes_ = 0;
  loop_->node().bus()->Publish(std::exchange(for_peers_, {}));
}

void Publisher::PublishAndForget(bool sharded, std::string_view channel, std::string_view message) {
  TellPeers(sharded, channel, message);
  PublishHere(sharded, channel, message);
}

void Publisher::PublishFromScript(Call& call, bool sharded) {
  const std::string_view channel = call.argv[1], message = call.argv[2];
  size_t receivers = 0;
  for (uint32_t i = 0; i < loop_->node().loop_count(); ++i) {
    const Publisher& each = loop_->node().loop(i).publisher();
    if (each.interest().Maybe(sharded, channel)) receivers += each.subscriptions_.CountReceivers(sharded, channel);
  }
  if (!loop_->script().Withhold(sharded, channel, message)) PublishAndForget(sharded, channel, message);
  call.reply->Integer(static_cast<int64_t>(receivers));
}

void Publisher::Publish(Call& call, bool sharded) {
  if (call.caller.scripted) return PublishFromScript(call, sharded);
  const std::string_view channel = call.argv[1], message = call.argv[2];
  TellPeers(sharded, channel, message);
  NodeImpl& node = loop_->node();
  std::vector<uint32_t> others;
  for (uint32_t i = 0; i < node.loop_count(); ++i) {
    if (i != loop_->index() && node.loop(i).publisher().interest().Maybe(sharded, channel)) others.push_back(i);
  }
  const size_t here = Deliver(sharded, channel, message);
  if (others.empty()) return call.reply->Integer(static_cast<int64_t>(here));
  struct Round {
    const bus::PublishedMessage published;
    const uint64_t session_id, ticket;
    // The publisher's loop's own.
    size_t receivers;
    size_t left;
  };
  auto& session = static_cast<ClientSession&>(*call.session);
  auto round = std::shared_ptr<Round>(new Round{{sharded, std::string(channel), std::string(message)},
                                                session.st.id,
                                                loop_->DeferReply(session),
                                                here,
                                                others.size()});
  for (const uint32_t other : others) {
    node.Post(other, [round, home = loop_->index()](LoopImpl& loop) {
      const bus::PublishedMessage& p = round->published;
      const size_t there = loop.publisher().Deliver(p.sharded, p.channel, p.message);
      loop.node().Post(home, [round, there](LoopImpl& loop) {
        round->receivers += there;
        if (--round->left != 0) return;
        loop.CompleteDeferred(round->session_id, round->ticket, [&](ClientSession&, ReplyWriter& reply) {
          reply.Integer(static_cast<int64_t>(round->receivers));
        });
      });
    });
  }
}

void Publisher::PublishHere(bool sharded, std::string_view channel, std::string_view message) {
  Deliver(sharded, channel, message);
  std::shared_ptr<const std::vector<bus::PublishedMessage>> messages;
  NodeImpl& node = loop_->node();
  for (uint32_t i = 0; i < node.loop_count(); ++i) {
    if (i == loop_->index() || !node.loop(i).publisher().interest().Maybe(sharded, channel)) continue;
    if (messages == nullptr) {
      messages = std::make_shared<const std::vector<bus::PublishedMessage>>(
          1, bus::PublishedMessage{sharded, std::string(channel), std::string(message)});
    }
    node.loop(i).publisher().Take(messages, sizeof(bus::PublishedMessage) + channel.size() + message.size());
  }
}

void KeyspaceNotifier::OnChange(const storage::Change& change) {
  if (!watched_->empty()) watched_->OnChange(change);
  if (!blocked_->empty()) blocked_->OnChange(change);
  if ((events & (kByKey | kByEvent)) == 0 || change.key.empty() || (events & ClassOfEvent(change.event)) == 0) return;
  const std::string key(change.key), event(change.event);
  if ((events & kByKey) != 0) publisher_->PublishHere(false, absl::StrCat("__keyspace@", change.db, "__:", key), event);
  if ((events & kByEvent) != 0)
    publisher_->PublishHere(false, absl::StrCat("__keyevent@", change.db, "__:", event), key);
}

// ---- From other nodes ----------------------------------------------------------------------------------------------

void Publisher::Take(const std::shared_ptr<const std::vector<bus::PublishedMessage>>& messages, size_t bytes) {
  if (backlog_.fetch_add(bytes, std::memory_order_relaxed) + bytes > kMaxBacklog) {
    backlog_.fetch_sub(bytes, std::memory_order_relaxed);
    dropped_.fetch_add(messages->size(), std::memory_order_relaxed);
    return;
  }
  loop_->mailbox().Post(std::make_unique<ClosureMessage>([messages, bytes](LoopImpl& loop) {
    loop.publisher().backlog_.fetch_sub(bytes, std::memory_order_relaxed);
    for (const bus::PublishedMessage& m : *messages) loop.publisher().Deliver(m.sharded, m.channel, m.message);
  }));
}

void NodeImpl::Deliver(std::vector<bus::PublishedMessage> published) {
  size_t bytes = 0;
  for (const bus::PublishedMessage& m : published) bytes += sizeof(m) + m.bytes();
  const auto messages = std::make_shared<const std::vector<bus::PublishedMessage>>(std::move(published));
  for (const auto& loop : loops_) {
    const bool maybe = std::any_of(messages->begin(), messages->end(), [&](const bus::PublishedMessage& m) {
      return loop->publisher().interest().Maybe(m.sharded, m.channel);
    });
    if (maybe) loop->publisher().Take(messages, bytes);
  }
}

}  // namespace skein::node
