// Explores, within bounds, every order in which the first messages of a few new nodes can arrive.
#ifndef SKEIN_TESTS_SIM_ORDERS_H_
#define SKEIN_TESTS_SIM_ORDERS_H_

#include <cstdint>
#include <string>

namespace skein::sim {

struct Orders {
  int nodes = 3;
  int clusters = 1;  // how many nodes, counted from the last, start with all slots
  int late = 2;      // the maximum number of delayed connections, messages and disk writes
  int64_t late_ms = 300;
  uint64_t seed = 1;  // selects which node sends first
};

// Tries every choice of delayed events, from startup until the nodes would agree without delays. A delay also holds
// back later messages on its link, so the other nodes may finish first. Returns the failure with its choice and trace,
// or "".
std::string Explore(const Orders& orders, uint64_t* runs);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_ORDERS_H_
