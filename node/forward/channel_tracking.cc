#include "node/forward/channel_tracking.h"

#include <cstring>
#include <utility>

#include "node/forward/link_frame.h"

namespace skein::node {

static_assert(Trackers::kMaxProxiedPrefixBytes < kMaxLinkPayload, "the prefixes of a client must fit in one frame");

std::string EncodeChannelTracking(const ChannelTracking& tracking) {
  std::string payload{static_cast<char>(tracking.mode), static_cast<char>(tracking.noloop)};
  for (const std::string& prefix : tracking.prefixes) {
    const auto size = static_cast<uint32_t>(prefix.size());
    payload.append(reinterpret_cast<const char*>(&size), sizeof(size)).append(prefix);
  }
  return payload;
}

std::optional<ChannelTracking> ParseChannelTracking(std::string_view payload) {
  if (payload.size() < 2) return std::nullopt;
  ChannelTracking tracking{static_cast<ChannelTracking::Mode>(payload[0]), payload[1] != 0};
  if (tracking.mode > ChannelTracking::Mode::kBroadcast) return std::nullopt;
  payload.remove_prefix(2);
  while (!payload.empty()) {
    uint32_t size = 0;
    if (payload.size() < sizeof(size)) return std::nullopt;
    std::memcpy(&size, payload.data(), sizeof(size));
    payload.remove_prefix(sizeof(size));
    if (size > payload.size()) return std::nullopt;
    tracking.prefixes.emplace_back(payload.substr(0, size));
    payload.remove_prefix(size);
  }
  return tracking;
}

bool ApplyChannelTracking(const ForwardContext& context, ClientSession& s, std::string_view payload) {
  std::optional<ChannelTracking> wanted = ParseChannelTracking(payload);
  if (!wanted.has_value()) return false;
  // A channel whose user has been refused must not track anything as the default user.
  if (s.st.close_after_reply || s.st.close_now) return true;
  Trackers& trackers = context.broker->trackers();
  if (wanted->mode == ChannelTracking::Mode::kOff) {
    trackers.Disable(s.st.id);
    // A running script must end as the command of a tracking client, because it has begun as one.
    if (!s.executing) s.st.tracking = {};
    return true;
  }
  const bool broadcast = wanted->mode == ChannelTracking::Mode::kBroadcast;
  const Trackers::Options options{.noloop = wanted->noloop,
                                  .broadcast = broadcast,
                                  .prefixes = std::move(wanted->prefixes),
                                  .role = Trackers::Role::kChannel};
  if (!trackers.Enable(s.st.id, context.loop->index(), s.st.account, options).ok()) return false;
  s.st.tracking.noloop = wanted->noloop;
  s.st.tracking.mode = broadcast                                       ? TrackingState::Mode::kBroadcast
                       : wanted->mode == ChannelTracking::Mode::kReads ? TrackingState::Mode::kDefault
                                                                       : TrackingState::Mode::kOptIn;
  if (broadcast) context.connections->Push(s, kBroadcastConfirmed);
  return true;
}

}  // namespace skein::node
