// Predicts whether the keys of all draining groups fit on the remaining groups. The node and skein-admin both use it.
#ifndef SKEIN_NODE_UTIL_DRAIN_FORECAST_H_
#define SKEIN_NODE_UTIL_DRAIN_FORECAST_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "node/util/group_memory.h"

namespace skein::node {

struct DrainForecast {
  bool fits = true;
  uint64_t room = 0;              // the bytes that the targets can take, or GroupMemory::kUnlimited
  uint64_t evicted = 0;           // if the keys fit, the targets evict at least this many bytes
  std::optional<size_t> fullest;  // the index of the target with the least room, unless none has a limit
};

// `bytes` is the size of the keys that must move. Keys that fit with a margin (GroupMemory::RoomWithMargin) also fit
// without one.
inline DrainForecast ForecastDrain(uint64_t bytes, std::span<const GroupMemory> targets, bool with_margin) {
  constexpr uint64_t kUnlimited = GroupMemory::kUnlimited;
  DrainForecast forecast;
  forecast.evicted = bytes;
  uint64_t least_room = kUnlimited;
  for (size_t i = 0; i < targets.size(); ++i) {
    const GroupMemory& target = targets[i];
    const uint64_t room = with_margin ? target.RoomWithMargin() : target.Room();
    const uint64_t free = target.limit() == 0 ? kUnlimited : target.limit() - std::min(target.limit(), target.used);
    forecast.room += std::min(room, kUnlimited - forecast.room);
    forecast.evicted -= std::min(free, forecast.evicted);
    if (room < least_room) {
      least_room = room;
      forecast.fullest = i;
    }
  }
  forecast.fits = bytes <= forecast.room;
  return forecast;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_DRAIN_FORECAST_H_
