// Why a copy is unfit to be the primary of its shard under write-commit quorum. Each node reports its own.
#ifndef SKEIN_BUS_API_HANDICAPS_H_
#define SKEIN_BUS_API_HANDICAPS_H_

#include <cstdint>

namespace skein::bus {

// A set of the bits below, which are part of the protocol (Heartbeat.handicaps).
using Handicaps = uint8_t;
inline constexpr Handicaps kLoopStuck = 1;
inline constexpr Handicaps kCannotSync = 2;
inline constexpr Handicaps kPortUnreachable = 4;

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_HANDICAPS_H_
