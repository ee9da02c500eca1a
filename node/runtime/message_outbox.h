// The messages of the command, transaction or script that a loop is running. Nobody sees them until Commit, so they
// appear as one step. The loop's thread.
#ifndef SKEIN_NODE_RUNTIME_MESSAGE_OUTBOX_H_
#define SKEIN_NODE_RUNTIME_MESSAGE_OUTBOX_H_

#include <cstddef>
#include <functional>
#include <string_view>
#include <utility>

#include "node/pubsub/broker.h"
#include "node/pubsub/message_list.h"
#include "node/runtime/event_loop.h"

namespace skein::node {

class MessageOutbox {
 public:
  MessageOutbox(EventLoop* loop, Broker* broker) : loop_(loop), broker_(broker) {}

  Broker& broker() const { return *broker_; }
  bool empty() const { return messages_.empty(); }

  // `log_end` returns the end of storage shard 0's log, including the records that this loop has appended.
  void set_log_end(std::function<uint64_t()> log_end) { log_end_ = std::move(log_end); }
  // `has_staged` returns whether this loop has records that are not in their logs yet. Only assertions call it.
  void set_has_staged(std::function<bool()> has_staged) { has_staged_ = std::move(has_staged); }

  // With a shard's lock. Returns the number of receivers on this node. See Followers for `for_replicas`.
  size_t Publish(ListedMessage::Kind kind, std::string_view channel, std::string_view text, bool for_peers,
                 bool for_replicas = false);
  // Whether something has been published for other nodes since the last call.
  bool TakePublishedForPeers() { return std::exchange(for_peers_, false); }
  // `footprint` is an encoded CommandFootprint.
  void AddMonitorLine(std::string_view line, std::string_view footprint) {
    Add({ListedMessage::Kind::kMonitorLine, footprint, line, broker_->monitors()});
  }

  // ---- CLIENT TRACKING, with a shard's lock
  // The client whose command is making changes, for NOLOOP; 0: none.
  uint64_t author() const { return author_; }
  void set_author(uint64_t client) { author_ = client; }
  void InvalidateForReaders(std::string_view key, std::span<const uint64_t> readers, uint64_t author);
  // Only for the users that may read the key.
  void InvalidateForPrefixes(uint32_t db, std::string_view key, uint64_t author);
  // All tracking clients drop their caches. They are told once, however many shards and databases a command empties.
  void InvalidateAll();

  // Before the shard locks are released. See Broker::Commit for `earlier`.
  void Commit(Broker::Inbox* earlier = nullptr);
  // The same, but keeps the lines for monitors, which follow at the end of the transaction.
  void CommitPublished();
  // Drops the messages of a script that restarts. Keyspace events and invalidations are kept, because keys that expired
  // during the first attempt stay deleted.
  void Retract();
  // Exchanges the messages of the two.
  void Swap(MessageOutbox* other);
  // Grows when the messages of an unfinished command are committed because they take too much memory.
  uint64_t spills() const { return spills_; }

 private:
  void Add(const ListedMessage& message);
  void PassToBroker(Broker::Inbox* earlier);
  // The position at which replicas get the messages that are committed now.
  uint64_t LsnForFollowers() const { return broker_->followers().any() ? log_end_() : 0; }
  // Queues an invalidation for the clients in recipients_.
  void AddInvalidation(ListedMessage::Kind kind, std::string_view key);

  EventLoop* const loop_;
  Broker* const broker_;
  std::function<uint64_t()> log_end_;
  std::function<bool()> has_staged_;
  MessageList messages_;
  bool for_peers_ = false;
  uint64_t spills_ = 0;
  uint64_t author_ = 0;
  uint64_t invalidated_all_ = 0;  // Trackers::version, if messages_ holds a kInvalidateAll
  Trackers::Recipients recipients_;
  Trackers::Groups groups_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_MESSAGE_OUTBOX_H_
