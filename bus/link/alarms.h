// Decides which closed connections are logged. A fault is logged once per peer, and again only after a long interval or
// after a recovery. Closes that also occur between healthy nodes, as in a shutdown, are logged only if they repeat.
#ifndef SKEIN_BUS_LINK_ALARMS_H_
#define SKEIN_BUS_LINK_ALARMS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "bus/link/close_reason.h"

namespace skein::bus {

class Alarms {
 public:
  static constexpr int64_t kAgainMs = 10 * 60'000;
  static constexpr uint32_t kRow = 3;        // consecutive closes that count as a fault
  static constexpr int64_t kRowMs = 60'000;  // the maximum interval between them
  static constexpr size_t kMost = 1024;      // faults remembered; the oldest are evicted

  // Records a closed connection to `place`, and returns whether to log it. Call Said after logging.
  bool Due(const std::string& place, CloseReason reason, AlarmKind kind, int64_t now_ms);
  void Said(const std::string& place, CloseReason reason, int64_t now_ms);
  // Clears the fault: a connection to `place` is up, or nothing listens there any more.
  void Over(const std::string& place);
  // Records that a TLS handshake with a dialled `place` was rejected, by either side.
  void OnRejected(const std::string& place, int64_t now_ms) { rejected_ = {place, now_ms}; }
  // Returns the place last passed to OnRejected if its fault is recent and has not been cleared, and otherwise "".
  std::string Rejected(int64_t now_ms) const { return now_ms - rejected_.second <= kRowMs ? rejected_.first : ""; }
  size_t size() const { return faults_.size(); }

 private:
  struct Fault {
    int64_t last_ms = 0;
    int64_t again_ms = 0;  // it is not logged again before this time
    uint32_t row = 0;
  };
  std::map<std::pair<std::string, CloseReason>, Fault> faults_;
  std::pair<std::string, int64_t> rejected_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_LINK_ALARMS_H_
