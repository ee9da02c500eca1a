// Remembers what is wrong with this replica's primary and when that began, so that the timeline can explain a failover.
// The state at the election alone would mislead: the primary may have resumed or restarted by then. No decision
// depends on this class.
#ifndef SKEIN_BUS_OWNERSHIP_PRIMARY_WATCH_H_
#define SKEIN_BUS_OWNERSHIP_PRIMARY_WATCH_H_

#include <cstdint>
#include <optional>

#include "bus/api/fact.h"
#include "bus/state/node.h"

namespace skein::bus {

// All times are monotonic milliseconds.
class PrimaryWatch {
 public:
  // See DataPlaneEvent::data_age_ms.
  void OnDataAge(int64_t age_ms, int64_t now_ms);
  // Whether this replica stands for election because it cannot replicate from the primary's client port.
  void SetCutOff(bool cut_off) { cut_off_ = cut_off; }
  // Call at least in every tick. `primary` is this node while it is a primary, and null if it is unknown.
  void Observe(const Node* primary, int64_t now_ms);
  // Returns the kElected fact, and ends the observation. `primary` is this node if it does not know its predecessor.
  Fact Conclude(const Node& primary, int64_t now_ms);

 private:
  struct Fault {
    FailoverCause cause;
    int64_t since_ms;
  };

  std::optional<Fault> PresentFault(const Node& primary, int64_t now_ms) const;
  Fault Explain(const Node& primary, int64_t now_ms) const;

  NodeId primary_;
  int64_t followed_ms_ = 0;         // since when `primary_` has been observed
  std::optional<int64_t> data_ms_;  // when replication last delivered anything
  // When the primary's process was last seen down; cleared when replication resumes.
  std::optional<int64_t> refused_ms_;
  std::optional<Fault> fault_;           // the latest cause, and the start of the whole outage
  std::optional<int64_t> recovered_ms_;  // when `fault_` ended
  bool cut_off_ = false;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_PRIMARY_WATCH_H_
