// The owner's end of a link: makes a session for each channel that the entry opens. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_INBOUND_LINK_H_
#define SKEIN_NODE_FORWARD_INBOUND_LINK_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "node/forward/channel_session.h"
#include "node/forward/link.h"
#include "node/forward/link_lease.h"

namespace skein::node {

class InboundLink final : public Link {
 public:
  explicit InboundLink(const ForwardContext* context) : Link(context) {}
  // Answers `PROXYLINK version node-id nonce`, and turns the session into a link unless the answer is an error.
  static void Accept(const ForwardContext* context, ClientSession& s, Args argv);

  // Called after the link's session has moved to this loop.
  void OnArrive(const ForwardContext* context) {
    context_ = context;
    moving_ = false;
  }
  bool has_channels() const { return !channels_.empty(); }
  // The channel's session has ended, or goes on without the link.
  void Forget(uint64_t channel) { channels_.erase(channel); }
  // Returns the expiry of the link lease, or null if the entry grants none.
  std::shared_ptr<const std::atomic<int64_t>> ChannelLease() const {
    return lease_.has_value() ? lease_->expiry() : nullptr;
  }
  // Called by a channel that finds the lease expired. All channels get OnLease when the lease has been renewed.
  void AwaitLease();
  void Tick(int64_t elapsed_ms);
  // Closes the link, and tells the entry node that its unanswered commands have not run. No channel may be open.
  void SayGoodbye();

  // ---- Relay
  bool movable() const override { return moving_; }
  void Run() override;
  void OnClose() override;

 private:
  bool OnFrame(const LinkFrame& frame) override;
  void Continue(uint64_t channel) override;
  size_t UnsentBy(uint64_t channel) const override;
  bool OnProof(const LinkFrame& frame);
  bool OnLeaseFrame();
  void RenewLease();
  bool Open(const LinkFrame& frame);
  bool OnChannelFrame(ChannelSession& channel, const LinkFrame& frame);

  bus::Introduction about_;
  absl::flat_hash_map<uint64_t, ChannelSession*> channels_;
  std::optional<HeldLinkLease> lease_;
  bool lease_awaited_ = false;
  bool resting_ = false;
  bool moving_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_INBOUND_LINK_H_
