// Delays the replies of CLIENT KILL and CLIENT UNBLOCK until the owners have acted on them. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_RECEIPTS_H_
#define SKEIN_NODE_FORWARD_RECEIPTS_H_

#include <cstdint>
#include <list>
#include <string_view>

#include "node/api/loop.h"
#include "node/forward/outbound_link.h"

namespace skein::node {

class Receipts {
 public:
  // Keeps `hold` until the owner has processed all frames so far, or until the link is lost and its lease has ended.
  void Await(OutboundLink* link, const Loop::ReplyHold& hold) { link->Marker(&receipts_.emplace_back(link, 0, hold)); }
  // The same for a link that is already lost.
  void AwaitExpiry(int64_t expiry, const Loop::ReplyHold& hold) { receipts_.emplace_back(nullptr, expiry, hold); }
  void Tick(int64_t now) {
    receipts_.remove_if([now](const Receipt& receipt) { return receipt.link == nullptr && now >= receipt.expiry; });
  }
  // Releases the holds while the loops that they refer to still exist.
  void Stop() {
    for (Receipt& receipt : receipts_) receipt.hold.reset();
  }

 private:
  struct Receipt final : ChannelUser {
    Receipt(const OutboundLink* its_link, int64_t its_expiry, const Loop::ReplyHold& its_hold)
        : link(its_link), expiry(its_expiry), hold(its_hold) {}
    void OnReplyBytes(std::string_view /*bytes*/, bool /*last*/) override {}
    void OnBacklog() override {}
    void OnEnd(ChannelEnd end) override {
      if (end == ChannelEnd::kLost) {
        expiry = link->lease().expiry();
      } else {
        hold.reset();
      }
      link = nullptr;
    }

    const OutboundLink* link;  // null once the marker has ended
    int64_t expiry;
    Loop::ReplyHold hold;
  };

  // The list is bounded, because an owner limits its open markers and a silent link is closed.
  std::list<Receipt> receipts_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_RECEIPTS_H_
