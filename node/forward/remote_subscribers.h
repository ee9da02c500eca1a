// The subscriptions of a client of proxy-port whose messages do not reach every node: keyspace notifications, and the
// shard channels of other shards. Loop thread only.
//
// The client subscribes on its own node as usual. Before that, a remote subscriber subscribes on its behalf on each
// other node that produces such messages. If a message may have been missed, the client is disconnected.
#ifndef SKEIN_NODE_FORWARD_REMOTE_SUBSCRIBERS_H_
#define SKEIN_NODE_FORWARD_REMOTE_SUBSCRIBERS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/forward/forward_context.h"
#include "node/forward/outbound_link.h"
#include "node/pubsub/registry.h"
#include "node/util/fifo.h"

namespace skein::node {

class RemoteSubscribers {
 public:
  static bool AreNeeded(SubscriptionKind kind, std::string_view name, const Config& config);

  RemoteSubscribers(const ForwardContext* context, ClientSession* session) : context_(context), s_(*session) {}

  // Returns true when the remote subscribers for these names are ready, or have failed with the reply in `error`.
  // Otherwise the session will be scheduled, and must call again.
  bool Subscribe(SubscriptionKind kind, Args names, std::string* error);
  bool subscribing() const { return deadline_ms_ != 0; }
  // Call when the client's subscribe command has run, or is the next thing that its session does.
  void OnSubscribed() { deadline_ms_ = 0; }
  // Removes the remote subscriptions that the client no longer has.
  void Prune();
  // Call after slot owners or this node's primary have changed. Disconnects the client if its messages now have other
  // sources.
  void Review();
  // Call for a client with a pattern subscription when keyspace notifications may have been enabled.
  void ReviewPatterns();
  void Close();
  size_t memory() const;

 private:
  using Name = std::pair<SubscriptionKind, std::string>;

  struct RemoteSubscriber final : ChannelUser {
    RemoteSubscriber(RemoteSubscribers* its_owner, std::string its_node_id)
        : owner(its_owner), node_id(std::move(its_node_id)) {}
    void OnReplyBytes(std::string_view bytes, bool last) override { owner->OnReplyBytes(*this, bytes, last); }
    void OnBacklog() override { channel->GiveCredit(); }
    void OnEnd(ChannelEnd) override { owner->OnEnd(*this); }

    struct Request {
      Name name;
      bool subscribes;
    };
    RemoteSubscribers* const owner;
    const std::string node_id;
    ForwardChannel* channel = nullptr;
    std::map<Name, bool> names;  // the value is true once the node has confirmed the subscription
    Fifo<Request> requests;      // the unanswered requests
    Buffer reply;                // a partially received reply
  };

  // The nodes that produce the messages, in ascending order. Index 0 is this node, even if it is a replica that gets
  // them from its primary.
  std::vector<bus::NodeIndex> SourcesOf(const Name& name) const;
  bool IsHeld(const Name& name) const;
  // Subscribes on the node. Returns whether it has confirmed the subscription.
  bool SubscribeOn(bus::NodeIndex node, const Name& name);
  void Request(RemoteSubscriber& remote, const Name& name, bool subscribes);
  void OnReplyBytes(RemoteSubscriber& remote, std::string_view bytes, bool last);
  void OnReply(RemoteSubscriber& remote, std::string_view reply);
  void OnAnswer(RemoteSubscriber& remote, std::string_view reply);
  void OnEnd(RemoteSubscriber& remote);
  void Disconnect(std::string_view why = "a primary has changed or slots have moved");

  const ForwardContext* const context_;
  ClientSession& s_;
  std::map<Name, bool> wanted_;  // the value is true if this node was among the subscription's sources
  std::map<std::string, RemoteSubscriber, std::less<>> remotes_;
  size_t memory_ = 0;  // the bytes that the names use
  // The state of the subscription in progress.
  int64_t deadline_ms_ = 0;
  std::string last_error_;
  bool refused_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_REMOTE_SUBSCRIBERS_H_
