// The `track` frame, with which an entry sets up CLIENT TRACKING for a channel's session on the owner.
#ifndef SKEIN_NODE_FORWARD_CHANNEL_TRACKING_H_
#define SKEIN_NODE_FORWARD_CHANNEL_TRACKING_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/forward/forward_context.h"

namespace skein::node {

struct ChannelTracking {
  // The numbers are part of the protocol.
  enum class Mode : uint8_t {
    kOff = 0,
    kReads = 1,
    kEarlierReads = 2,  // the next reads are not tracked, because of OPTIN or OPTOUT
    kBroadcast = 3,
  };

  Mode mode = Mode::kOff;
  bool noloop = false;
  std::vector<std::string> prefixes = {};  // the owner adds them to those that the channel has

  bool operator==(const ChannelTracking&) const = default;
};

// The push message with which an owner confirms each frame that has Mode::kBroadcast.
inline constexpr std::string_view kBroadcastConfirmed = ">1\r\n+tracking\r\n";

std::string EncodeChannelTracking(const ChannelTracking& tracking);
std::optional<ChannelTracking> ParseChannelTracking(std::string_view payload);

// Applies a frame to the channel's session, on its loop. Returns false if the payload is invalid.
bool ApplyChannelTracking(const ForwardContext& context, ClientSession& s, std::string_view payload);

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_CHANNEL_TRACKING_H_
