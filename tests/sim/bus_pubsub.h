// The real Pub/Sub relays of all nodes, on links of their own. Only node 0 publishes. The other relays are told of no
// other peer, because their unused streams would take quadratic memory.
#ifndef SKEIN_TESTS_SIM_BUS_PUBSUB_H_
#define SKEIN_TESTS_SIM_BUS_PUBSUB_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "tests/sim/bus_handshakes.h"
#include "tests/sim/world.h"

namespace skein::sim {

class SimPubSub {
 public:
  // The pointers must outlive this.
  SimPubSub(World* world, SimHandshakes* handshakes);
  ~SimPubSub();

  // Repeat it until it returns true, which is when SUBSCRIBE would reply.
  bool Subscribe(int n, const std::string& channel);
  void Publish(const std::string& channel);
  // The messages that have reached the node since it started.
  uint64_t received(int n);

  void Step();
  void Crash(int n);

 private:
  class Endpoint;
  // Creates it on first use.
  Endpoint& At(int n);

  World& world_;
  SimHandshakes& handshakes_;
  std::map<int, std::unique_ptr<Endpoint>> endpoints_;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_BUS_PUBSUB_H_
