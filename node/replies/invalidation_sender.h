// Writes the invalidation messages of CLIENT TRACKING to the sessions of one loop. Loop thread only.
#ifndef SKEIN_NODE_REPLIES_INVALIDATION_SENDER_H_
#define SKEIN_NODE_REPLIES_INVALIDATION_SENDER_H_

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "node/net/connections.h"
#include "node/pubsub/message_list.h"
#include "node/pubsub/trackers.h"

namespace skein::node {

class InvalidationSender {
 public:
  explicit InvalidationSender(Connections* connections) : connections_(connections) {}

  // The message must stay valid until Finish.
  void Send(const ListedMessage& message);
  // Sends one message to each receiver of broadcasts, with all its keys.
  void Finish();
  // Tells all receivers to drop everything, because messages for them were lost.
  void SendFlush(const Trackers& trackers);

 private:
  struct Change {
    std::string_view key;
    uint64_t author;
  };
  // The groups whose changes a receiver gets, each with the client whose own changes are skipped (NOLOOP), or 0.
  using Sources = std::vector<std::pair<const Trackers::Group*, uint64_t>>;

  // Sorted, without duplicates.
  std::vector<std::string_view> KeysOf(const Sources& sources) const;
  // Null if the recipient is not on this loop, or cannot be sent invalidations.
  ClientSession* Resolve(const Trackers::Recipient& recipient);
  // No keys: everything is invalid.
  void Write(ClientSession& s, Args keys);

  Connections* const connections_;
  std::map<const Trackers::Group*, std::vector<Change>> broadcasts_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_INVALIDATION_SENDER_H_
