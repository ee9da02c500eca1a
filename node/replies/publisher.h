// Publish and subscribe, as a loop does it: it knows the subscriptions of its own sessions, and delivers to them what
// its clients publish, what other loops hand it, and what other nodes have published.
//
// A message goes to the loops that may have a subscriber for it (Interest), by their mailboxes, so the order of one
// publisher's messages stays; the publisher's later commands wait until those loops have counted, so it has at most one
// message on its way to them. What comes from other nodes, and what scripts and changes of keys say to other loops, is
// bounded in bytes for each loop, and dropped past that.
#ifndef SKEIN_NODE_REPLIES_PUBLISHER_H_
#define SKEIN_NODE_REPLIES_PUBLISHER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "bus/bus.h"
#include "node/api/call.h"
#include "node/net/client_session.h"
#include "node/pubsub/registry.h"
#include "node/scripting/sources.h"
#include "node/shards/blocked_clients.h"
#include "node/shards/routing.h"
#include "node/shards/watched_keys.h"
#include "storage/shard/shard.h"

namespace skein::node {

class LoopImpl;

class Publisher {
 public:
  explicit Publisher(LoopImpl* loop) : loop_(loop) {}

  // ---- Any thread
  // What the loop's clients may be subscribed to.
  const Interest& interest() const { return interest_; }
  // From other nodes; `bytes` of them.
  void Take(const std::shared_ptr<const std::vector<bus::PublishedMessage>>& messages, size_t bytes);
  // So many messages found no room.
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

  // ---- The loop
  const Registry& subscriptions() const { return subscriptions_; }
  // As in Loop.
  void Subscribe(Session& session, SubscriptionKind kind, Args names);
  void Unsubscribe(Session& session, SubscriptionKind kind, Args names);
  void UnsubscribeAll(Session& session);
  void Publish(Call& call, bool sharded);
  // The session ends.
  void Forget(ClientSession& s) {
    if (s.subscriber != nullptr) subscriptions_.Drop(s.subscriber.get());
  }
  // To this node's subscribers alone, on all loops; nobody waits for it.
  void PublishHere(bool sharded, std::string_view channel, std::string_view message);
  // The same, and to other nodes.
  void PublishAndForget(bool sharded, std::string_view channel, std::string_view message);
  // Slots that this node's group has no more take their channels along, and the clients are told.
  void DropForeignChannels(const Routing& routing);
  // What has been published goes to the other nodes.
  void EndOfBatch() {
    if (!for_peers_.empty()) HandToBus();
  }

 private:
  // Tells the session of a change that has been made. `what` empty: only counts anew.
  void Confirm(ClientSession& s, std::string_view what, SubscriptionKind kind, const std::string_view* name);
  // To this loop's subscribers: how many there are.
  size_t Deliver(bool sharded, std::string_view channel, std::string_view message);
  void TellPeers(bool sharded, std::string_view channel, std::string_view message);
  void PublishFromScript(Call& call, bool sharded);
  void HandToBus();

  LoopImpl* const loop_;
  Interest interest_;
  Registry subscriptions_{&interest_};
  std::vector<bus::PublishedMessage> for_peers_;
  size_t for_peers_bytes_ = 0;
  std::atomic<size_t> backlog_{0};  // bytes of other nodes in the mailbox
  std::atomic<uint64_t> dropped_{0};
};

// Publishes what changes in a shard, as notify-keyspace-events says, and tells who watches it or waits for it. The
// shard's loop.
class KeyspaceNotifier final : public storage::MutationObserver {
 public:
  KeyspaceNotifier(Publisher* publisher, WatchedKeys* watched, BlockedClients* blocked, LibrarySources* libraries)
      : publisher_(publisher), watched_(watched), blocked_(blocked), libraries_(libraries) {}
  void OnChange(const storage::Change& change) override;
  void OnLibraries(const storage::Libraries& libraries) override { libraries_->Set(libraries); }
  uint32_t events = 0;  // what is published

 private:
  Publisher* const publisher_;
  WatchedKeys* const watched_;
  BlockedClients* const blocked_;
  LibrarySources* const libraries_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_PUBLISHER_H_
