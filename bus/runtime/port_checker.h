// Finds out whether a TCP port accepts connections. Runs on the bus thread.
#ifndef SKEIN_BUS_RUNTIME_PORT_CHECKER_H_
#define SKEIN_BUS_RUNTIME_PORT_CHECKER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "bus/api/engine.h"
#include "bus/link/socket.h"

namespace skein::bus {

class PortChecker {
 public:
  // `source`: the local address; may be empty. The engine limits the number of checks.
  void Begin(const CheckPortEffect& check, const std::string& source, int64_t now_ms);
  // Returns the checks that have ended.
  std::vector<PortCheckedEvent> Poll(int64_t now_ms);

 private:
  struct Check {
    uint64_t id;
    int64_t deadline_ms;
    Fd fd;
    int error;  // of the call to connect
  };
  std::vector<Check> checks_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_RUNTIME_PORT_CHECKER_H_
