// Which members have failed. A node suspects by its own probes whoever stays silent; when a majority of those who
// decide about a member suspects it, it has failed (Node::pfail, Node::fail). A node that is late itself is slower to
// suspect others. What there is to say about failures is gathered, so that a storm of them is few messages.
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
  // All of them must outlive this.
  FailureDetector(NodeTable* table, const Electorate* electorate, const Pace* pace, Clock clock, Outbox* out)
      : table_(table), electorate_(electorate), pace_(pace), clock_(clock), out_(out) {}

  // ---- What this node sees itself.
  // Whether a member has been silent for too long, or its data plane has stood still for too long by its own account.
  void Check(Node* node);
  // A silence that has lasted for a quarter of its time is checked by every tick from then on, so that its end is not
  // found out late.
  void Watch(Node* node);
  void CheckWatched();
  // Of a member that is not suspected yet.
  void Suspect(Node* node, const std::string& why);
  // Call for every message from the member itself.
  void Heard(Node* node);
  // By every tick: `gap_ms` since the one before, `stalled_ms` for how long our own data plane has stood still.
  void CheckOwnHealth(int64_t gap_ms, uint64_t stalled_ms);

  // ---- What others say. `bytes`: the id of a member, unchecked.
  // That they suspect it. Returns a member that this node should probe itself now, or null.
  Node* TakeReport(const Node& from, std::string_view bytes);
  void TakeCleared(const Node& from, std::string_view bytes);
  // That a majority has agreed.
  void TakeFailed(const Node& from, std::string_view bytes);
  // How many of those who decide about `node` have suspected it lately.
  uint32_t CountReports(Node* node);
  void On(uint64_t request, const CountFailureReportsCommand& c);
  // A member that goes: what it has said goes with it.
  void Remove(const Node& node);

  // ---- What is said to others, at the end of a step. `tick`: it is one.
  void SendReports();
  void SendFailed(bool tick);
  void ForgetReports();

  // Nobody is suspected or watched anew, and there is nothing to say.
  bool Calm() const;
  // Whether a member has begun or ceased to be suspected or failed since this was last asked.
  bool TakeChange() { return std::exchange(changed_, false); }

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
  bool changed_ = false;
  std::vector<uint16_t> watched_;  // by Node::index: owe an answer for so long that every tick looks at them
  std::vector<NodeId> say_suspect_, say_cleared_, say_failed_;
  int64_t last_report_ms_ = INT64_MIN / 2, last_failed_ms_ = INT64_MIN / 2;
  // This node's own trouble, 0 (none) to kMaxHealth, as in Lifeguard (Dadgar et al. 2017).
  int32_t health_ = 0;
  int64_t next_health_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_FAILURE_DETECTOR_H_
