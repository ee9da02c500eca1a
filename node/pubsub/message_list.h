// Pub/Sub messages, MONITOR lines and invalidations in order, in one buffer.
#ifndef SKEIN_NODE_PUBSUB_MESSAGE_LIST_H_
#define SKEIN_NODE_PUBSUB_MESSAGE_LIST_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <map>
#include <memory>
#include <string_view>

#include "node/pubsub/trackers.h"
#include "node/util/buffer.h"
#include "node/util/loop_set.h"

namespace skein::node {

struct ListedMessage {
  // An invalidation has its key in `channel`, and an array of Trackers::Recipient or a Broadcast in `text`.
  // A line for monitors has its CommandFootprint in `channel`.
  enum class Kind : uint8_t {
    kChannel,
    kShardChannel,
    kKeyspaceEvent,
    kMonitorLine,
    kInvalidateKey,
    kInvalidateAll,
    kBroadcast
  };
  struct Broadcast {
    const Trackers::Group* group;  // each list that holds the message keeps it alive
    uint64_t author;
  };

  Kind kind;
  std::string_view channel, text;
  LoopSet loops = 0;           // the loops that have a receiver
  bool for_peers = false;      // The message is also sent to other nodes.
  bool for_followers = false;  // The message is also passed to the node's Followers.

  Broadcast broadcast() const {
    Broadcast value{};
    std::memcpy(&value, text.data(), sizeof(value));
    return value;
  }
  bool for_subscribers() const { return kind < Kind::kMonitorLine; }
  bool invalidates() const { return kind >= Kind::kInvalidateKey; }
  bool sharded() const { return kind == Kind::kShardChannel; }
  // The command that publishes a message to a channel or a shard channel.
  std::string_view command() const { return sharded() ? "SPUBLISH" : "PUBLISH"; }
};

class MessageList {
 public:
  bool empty() const { return bytes_.empty(); }
  size_t bytes() const { return bytes_.size(); }

  // Returns false if the system has no memory for adding the message.
  bool TryReserve(const ListedMessage& message) {
    return bytes_.TryReserve(sizeof(Header) + message.channel.size() + message.text.size());
  }
  void Add(const ListedMessage& message) {
    const Header header{message.channel.size(), message.text.size(), message.loops,
                        message.kind,           message.for_peers,   message.for_followers};
    bytes_.Append({reinterpret_cast<const char*>(&header), sizeof(header)});
    bytes_.Append(message.channel);
    bytes_.Append(message.text);
    if (message.kind != ListedMessage::Kind::kBroadcast) return;
    const Trackers::Group* const group = message.broadcast().group;
    if (auto& kept = groups_[group]; kept == nullptr) kept = group->shared_from_this();
  }

  // `fn` must not change the list.
  template <typename F>
  void ForEach(F&& fn) const {
    for (const char *at = bytes_.data(), *end = at + bytes_.size(); at != end;) {
      Header header{};
      std::memcpy(&header, at, sizeof(header));
      const std::string_view channel(at + sizeof(header), header.channel_size);
      const std::string_view text(channel.data() + channel.size(), header.text_size);
      fn(ListedMessage{header.kind, channel, text, header.loops, header.for_peers, header.for_followers});
      at = text.data() + text.size();
    }
  }

  void Clear() {
    constexpr size_t kKeptBytes = size_t{256} << 10;
    bytes_.capacity() > kKeptBytes ? bytes_.Release() : bytes_.Clear();
    if (!groups_.empty()) groups_.clear();
  }

 private:
  struct Header {
    size_t channel_size, text_size;
    LoopSet loops;
    ListedMessage::Kind kind;
    bool for_peers, for_followers;
  };

  Buffer bytes_;
  std::map<const Trackers::Group*, std::shared_ptr<const Trackers::Group>> groups_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_PUBSUB_MESSAGE_LIST_H_
