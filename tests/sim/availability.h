// Compares how the default mode and write-commit quorum recover from the same fault. Half of the nodes are replicas,
// and every fault leaves each shard a copy.
#ifndef SKEIN_TESTS_SIM_AVAILABILITY_H_
#define SKEIN_TESTS_SIM_AVAILABILITY_H_

#include <cstdint>
#include <string>
#include <vector>

namespace skein::sim {

enum class Outage : uint8_t {
  kSixth,      // a random sixth of the nodes is lost
  kPrimaries,  // a random third of the primaries
  kZone,       // one of three zones
  kCut,        // a primary is cut off from the other primaries
  kLast = kCut,
};
const char* Name(Outage outage);

struct Recoveries {
  // For each run that recovered unaided: the node timeouts until every shard committed writes and every remaining node
  // reported the cluster as up, for good. Ascending.
  std::vector<double> timeouts;
  std::vector<uint64_t> down;      // the seeds of the other runs
  int needless_epoch_changes = 0;  // decisions caused by equal epochs, beyond one for each silent primary
  std::string failure;             // a violated invariant, or ""
};

// A seed selects the same nodes in both modes. With an odd one they fall silent, and with an even one they crash.
// `nodes` is even, and at least 6.
Recoveries MeasureRecoveries(Outage outage, int nodes, bool quorum, uint64_t first_seed, uint64_t seeds);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_AVAILABILITY_H_
