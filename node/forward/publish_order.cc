#include "node/forward/publish_order.h"

#include <utility>

#include "node/forward/peers.h"

namespace skein::node {

bool PublishOrder::MoveTo(std::string_view node_id) {
  if (confirming()) return false;
  if (node_id_ != node_id) {
    if (in_flight_ != 0 || (node_id_.has_value() && AskForConfirmation(*node_id_))) return false;
    node_id_ = node_id;
  }
  link_deadline_ms_ = 0;
  return true;
}

bool PublishOrder::AskForConfirmation(std::string_view node_id) {
  constexpr int64_t kLinkPatienceMs = 2000, kRetryMs = 20;
  Peers& peers = *context_->peers;
  const bus::NodeIndex node = node_id.empty() ? bus::NodeIndex{0} : peers.Find(node_id);
  if (node == bus::kNobody) return false;
  if (OutboundLink* const link = peers.LinkTo(node)) {
    marker_ = link->Marker(this);
    return true;
  }
  const int64_t now = context_->loop->now_mono_ms();
  if (link_deadline_ms_ == 0) link_deadline_ms_ = now + kLinkPatienceMs;
  if (!peers.topology().nodes[node].reachable() || now > link_deadline_ms_) return false;
  context_->agenda->Sleep(s_, kRetryMs);
  return true;
}

void PublishOrder::OnEnd(ChannelEnd end) {
  marker_ = nullptr;
  if (end == ChannelEnd::kClosed) node_id_.reset();
  context_->agenda->Schedule(s_);
}

void PublishOrder::Close() {
  if (confirming()) std::exchange(marker_, nullptr)->Close();
}

}  // namespace skein::node
