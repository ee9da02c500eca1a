// What everyday situations cost on the whole bus. ops/benchmarks/bench_bus.py does the same to real nodes.
#ifndef SKEIN_TESTS_SIM_BUS_COSTS_H_
#define SKEIN_TESTS_SIM_BUS_COSTS_H_

#include <cstdint>
#include <map>
#include <string>

#include "tests/sim/whole_bus.h"

namespace skein::sim {

// One cluster can go through them in this order. The last two leave nodes frozen.
enum class Situation : uint8_t {
  kIdle,
  kChange,     // one node changes the shared state
  kPublish,    // the first message of a publisher, to one subscriber
  kMigration,  // of one slot
  kRestart,    // all nodes crash, and start within two seconds
  kFailover,   // a primary falls silent
  kZone,       // all nodes of that primary's zone fall silent
  kLast = kZone,
};
const char* Name(Situation situation);

// The counts are means per node, and include heartbeats.
struct BusCost {
  int64_t ms = 0;          // until clients have their result, or all shards serve
  int64_t counted_ms = 0;  // the counts also cover the aftermath, such as the replacement of voters
  double messages = 0, bytes = 0, disk_writes = 0, disk_bytes = 0;
  double handshakes = 0, abandoned_handshakes = 0;
  std::map<std::string, double> messages_by_type;
  uint64_t most_disk_bytes = 0;    // of one node
  uint64_t most_state_writes = 0;  // of one node's nodes.conf
  double decisions = 0;            // new configurations per shard
};

// The result is meaningless if the world has a failure afterwards.
BusCost MeasureCost(WholeBus* cluster, Situation situation);
std::string ToJson(Situation situation, const BusCost& cost);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_BUS_COSTS_H_
