// Decides which messages are repetitions of each other, for the log and for CLUSTER EVENTS.
#ifndef SKEIN_BUS_UTIL_MESSAGE_PATTERN_H_
#define SKEIN_BUS_UTIL_MESSAGE_PATTERN_H_

#include <cstddef>
#include <string_view>

namespace skein::bus {

// A hash of the message that ignores numbers (epochs, durations, ports). What identifies the subject still counts: node
// IDs, IPv4 addresses, file names and the number after "shard".
size_t MessagePattern(std::string_view message);

}  // namespace skein::bus

#endif  // SKEIN_BUS_UTIL_MESSAGE_PATTERN_H_
