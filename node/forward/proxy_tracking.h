// CLIENT TRACKING for one client of proxy-port. README.md has the rules. Loop thread only.
//
// The CLIENT commands run on the entry as usual. This class copies the resulting settings to the client's channels, and
// passes the owners' invalidations on. Whenever an invalidation may be missing, it flushes the client's cache.
#ifndef SKEIN_NODE_FORWARD_PROXY_TRACKING_H_
#define SKEIN_NODE_FORWARD_PROXY_TRACKING_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "node/forward/channel_tracking.h"
#include "node/forward/forward_context.h"
#include "node/forward/held_invalidations.h"
#include "node/forward/outbound_link.h"

namespace skein::node {

class ProxyTracking {
 public:
  // Returns the client's channel on a link, with its current user. Opens the channel if necessary.
  using ChannelOn = std::function<ForwardChannel*(OutboundLink*)>;

  // The client must have no unanswered request.
  ProxyTracking(const ForwardContext* context, ClientSession* session, ChannelOn channel_on)
      : context_(context), s_(*session), channel_on_(std::move(channel_on)) {}

  // ---- For the ProxyClient. `idle` says that the client has no unanswered request.
  // Whether the next command may start. If not, the session must wait for an empty queue and ask again.
  bool Admits(bool idle);
  // Call before a command that may change the client's user or tracking options.
  void BeforeConnectionCommand();
  // Call when the session is scheduled.
  void Run(bool idle);
  // Call periodically, and after slot owners have changed. Schedules the session if Run has work.
  void Review();
  size_t memory() const;

  // ---- For the RequestQueue. Its parts are numbered from 0, and it has at most one channel on each link.
  // Call before the part is transmitted.
  void OnSend(ForwardChannel* channel, uint64_t part, bool has_slot);
  // Call with all that a channel receives. Returns true if the bytes belong to a push message. Otherwise they belong to
  // the reply to `part`.
  bool TakePush(const ForwardChannel& channel, uint64_t part, std::string_view bytes, bool last);
  // Call when the replies to the first `parts` parts are in the client's output.
  void OnDelivered(uint64_t parts);
  // Call before the channel is destroyed, for any reason.
  void OnEnd(const ForwardChannel& channel);
  // Whether the channel must stay open while it is idle.
  bool Needs(const ForwardChannel& channel) const;

 private:
  using Mode = ChannelTracking::Mode;

  // The state of one channel.
  struct Source {
    enum class Reading : uint8_t { kNothing, kReply, kRefusal, kPush, kOversizedPush };

    ForwardChannel* channel = nullptr;
    uint64_t version = 0;        // the version of the owner's settings; 0 if the owner does not track
    uint32_t unconfirmed = 0;    // frames for which kBroadcastConfirmed is still to come
    bool relied_on = false;      // the client's cache may depend on this channel
    uint64_t sent_end = 0;       // one past the highest part with a slot that has been sent
    uint64_t untracked_end = 0;  // a flush follows the reply to each part below this one
    Reading reading = Reading::kNothing;
    Buffer push;  // an incomplete message
  };

  // ---- Settings
  Mode WantedMode() const;
  bool IsOutdated() const;
  void AdoptSettings();
  // Whether the client's channel on this link should have tracking on.
  bool TracksOn(const OutboundLink& link) const;
  void Configure(Source& source);

  // ---- BCAST
  // Subscribes on every primary. Returns whether all have confirmed that.
  bool SubscribeEverywhere();
  // Sends the reply to CLIENT TRACKING.
  void Confirm();

  // ---- Invalidations
  void OnPush(Source& source, std::string_view message);
  // Whether invalidations cannot reach the client at present.
  bool IsStalled() const;
  void Hold(std::string_view message) { held_.Add(message, replied_, context_->loop->now_mono_ms()); }
  void Send(std::string_view message);
  void Redirect(std::string_view message);

  const ForwardContext* const context_;
  ClientSession& s_;
  const ChannelOn channel_on_;
  std::map<const OutboundLink*, Source> sources_;

  Mode mode_ = Mode::kOff;
  bool noloop_ = false;
  std::string user_;
  std::string frame_;     // the settings as the payload of a `track` frame
  uint64_t version_ = 0;  // grows with each change of the settings

  uint64_t epoch_ = 0, topology_version_ = 0;  // as Run last saw them
  bool incomplete_ = false;                    // BCAST lacks the confirmation of some primary
  bool confirming_ = false;                    // the settings are those of a command that has not been answered
  bool muted_ = false;                         // the client wants no reply to that command
  bool has_gap_ = false;          // a flush must follow that reply, because earlier prefixes were not covered
  int64_t subscribe_at_ms_ = 0;   // delays the next attempt after an owner has refused a channel
  int64_t stalled_since_ms_ = 0;  // when the stall began or the last flush was sent; 0 if IsStalled was false

  HeldInvalidations held_;
  uint64_t replied_ = 0;  // one past the highest part whose reply has arrived
  uint64_t delivered_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_PROXY_TRACKING_H_
