// What a loop remembers about the commands it ran: INFO commandstats and errorstats.
// One loop owns one of each; read them there, or gather them with Loop::GatherLoops.
#ifndef SKEIN_NODE_API_DIAGNOSTICS_H_
#define SKEIN_NODE_API_DIAGNOSTICS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "node/api/command.h"

namespace skein::node {

// So many calls took this long, to a sixteenth.
struct LatencyCount {
  double micros = 0;
  uint64_t calls = 0;
};

// Of one command on one loop.
struct CommandStats {
  const CommandSpec* spec = nullptr;
  uint64_t calls = 0;
  uint64_t nanos = 0;
  uint64_t rejected_calls = 0;          // before execution: arity, NOAUTH, redirection, …
  uint64_t failed_calls = 0;            // executed, and answered with an error
  std::vector<LatencyCount> latencies;  // from the shortest on; where latency-tracking is on
};

// Error replies by code ("ERR", "WRONGTYPE"), at most 128 codes; further ones are counted together as
// "ERRORSTATS_OVERFLOW".
using ErrorStats = std::map<std::string, uint64_t, std::less<>>;

}  // namespace skein::node

#endif  // SKEIN_NODE_API_DIAGNOSTICS_H_
