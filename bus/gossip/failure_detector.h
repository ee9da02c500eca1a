// Failure detection. A member that does not answer this node is suspected (Node::pfail). It has failed (Node::fail)
// when a majority of its voters suspect it. A node that is slow itself waits longer before it suspects others. Reports
// are batched, so that many failures cause few messages.
#ifndef SKEIN_BUS_GOSSIP_FAILURE_DETECTOR_H_
#define SKEIN_BUS_GOSSIP_FAILURE_DETECTOR_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bus/state/clock.h"
#include "bus/state/electorate.h"
#include "bus/state/ids.h"
#include "bus/state/outbox.h"
#include "bus/state/pace.h"
#include "bus/state/table.h"

namespace skein::bus {

class FailureDetector {
 public:
  // The pointers must outlive this object.
  FailureDetector(NodeTable* table, const Electorate* electorate, const Pace* pace, Clock clock, Outbox* out)
      : table_(table), electorate_(electorate), pace_(pace), clock_(clock), out_(out) {}

  // ---- What this node sees itself.
  // Suspects a member that has been silent, or has reported a stalled data plane, for too long.
  void Check(Node* node);
  // After a quarter of the node timeout without an answer, a member is checked on every tick, so that it is suspected
  // on time.
  void Watch(Node* node);
  void CheckWatched();
  // `node` must not be suspected yet.
  void Suspect(Node* node, const std::string& why);
  // Call for every message from the member itself.
  void Heard(Node* node);
  // Call on every tick. `gap_ms`: the time since the previous one. `stalled_ms`: how long the local data plane has
  // stalled.
  void CheckOwnHealth(int64_t gap_ms, uint64_t stalled_ms);

  // ---- Reports from other nodes. `bytes` is a member ID that has not been validated.
  // Records that `from` suspects the member. Returns the member if this node should ping it now, and otherwise null.
  Node* TakeReport(const Node& from, std::string_view bytes);
  void TakeCleared(const Node& from, std::string_view bytes);
  // `from` reports that a majority has declared the member failed.
  void TakeFailed(const Node& from, std::string_view bytes);
  // The number of voters of `node` that have recently reported it.
  uint32_t CountReports(Node* node);
  void On(uint64_t request, const CountFailureReportsCommand& c);
  // Discards the reports of a member that is being removed.
  void Remove(const Node& node);

  // ---- Sending, at the end of a step. `tick`: the step is a tick.
  void SendReports();
  void SendFailed(bool tick);
  void ForgetReports();

  // Whether this node is healthy, watches no member and has no report to send.
  bool Calm() const;

 private:
  bool Silent(const Node& node) const;
  bool ServesOthers(const Node& node) const;
  void ReviewFailure(Node* node);
  void Returned(Node* node);
  void Clear(Node* node);
  void TryFail(Node* node);
  void Fail(Node* node, const std::string& why);
  void Report(Node* suspect, bool cleared);
  // How long a silence must last before this node takes it for a failure.
  int64_t Patience() const { return clock_.timeout() + clock_.timeout() * health_ / 4; }

  NodeTable* table_;
  const Electorate* electorate_;
  const Pace* pace_;
  const Clock clock_;
  Outbox* out_;
  std::vector<uint16_t> watched_;  // Node::index of the members that are checked on every tick
  std::vector<NodeId> say_suspect_, say_cleared_, say_failed_;
  int64_t last_report_ms_ = INT64_MIN / 2, last_failed_ms_ = INT64_MIN / 2;
  // The local health score of Lifeguard (Dadgar et al. 2017), from 0 (healthy) to kMaxHealth.
  int32_t health_ = 0;
  int64_t next_health_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_FAILURE_DETECTOR_H_
