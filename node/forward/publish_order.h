// Keeps the messages of one client in order when different nodes publish them. Each node sends its own messages in
// order. Before the client publishes on another node, the previous one confirms that its messages have arrived
// everywhere. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_PUBLISH_ORDER_H_
#define SKEIN_NODE_FORWARD_PUBLISH_ORDER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/forward/forward_context.h"
#include "node/forward/outbound_link.h"

namespace skein::node {

// As in OutboundLink, the ID of this node is "".
class PublishOrder final : public ChannelUser {
 public:
  PublishOrder(const ForwardContext* context, const ClientSession* session) : context_(context), s_(*session) {}

  // Whether the client may publish on this node now. If not, ask again when the commands in flight have been answered,
  // and then whenever the session is scheduled.
  bool MoveTo(std::string_view node_id);
  // The session will be scheduled when the confirmation arrives.
  bool confirming() const { return marker_ != nullptr; }

  // These count the commands in flight that may publish. MoveTo must have allowed them.
  void OnSent() { ++in_flight_; }
  void OnAnswered() { --in_flight_; }

  // Cancels the request for a confirmation.
  void Close();
  // Takes over the state that the client had on its previous loop.
  void Inherit(const PublishOrder& other) { node_id_ = other.node_id_; }

 private:
  // Returns false if the node cannot be reached.
  bool AskForConfirmation(std::string_view node_id);

  void OnReplyBytes(std::string_view, bool) override {}
  void OnBacklog() override {}
  void OnEnd(ChannelEnd end) override;

  const ForwardContext* const context_;
  const ClientSession& s_;
  std::optional<std::string> node_id_;  // the node whose messages may still be in flight
  uint32_t in_flight_ = 0;
  ForwardChannel* marker_ = nullptr;
  int64_t link_deadline_ms_ = 0;  // 0 unless the client is waiting for a link
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_PUBLISH_ORDER_H_
