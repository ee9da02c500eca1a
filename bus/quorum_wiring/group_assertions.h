// Asserts the rules of bus/quorum/README.md that concern this node's own group. It compares what the node does with its
// own account of the node's inputs, and decides nothing.
//
// No input may trigger an assertion. In particular, a faulty peer can send any well-formed configuration, even in this
// node's term, so only the changes that this node proposes are checked, and never the configuration that they change.
#ifndef SKEIN_BUS_QUORUM_WIRING_GROUP_ASSERTIONS_H_
#define SKEIN_BUS_QUORUM_WIRING_GROUP_ASSERTIONS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "bus/api/engine.h"
#include "bus/quorum/consensus.h"
#include "bus/quorum/copy_check.h"
#include "bus/quorum/leader.h"
#include "bus/state/table.h"

namespace skein::bus {

// In all methods, `leader` is null unless this node leads.
class GroupAssertions {
 public:
  // The pointers must outlive this object.
  GroupAssertions(const NodeTable* table, const EngineOptions* options, const quorum::ClusterView* cluster,
                  const quorum::Consensus* consensus)
      : table_(table), options_(options), cluster_(cluster), consensus_(consensus) {}

  // ---- Inputs.
  void OnReport(const DataPlaneEvent& event, const quorum::Leader* leader);
  void OnTopologyApplied(const quorum::Leader* leader);
  void OnCopyState(const proto::CopyState& state);

  // ---- Call these in order at the end of each step. The node may propose only between OnObeyed and OnProposed.
  void OnObeyed(const NodeId& group, const quorum::Member& self, const quorum::Leader* leader);
  void OnProposed(const quorum::Leader* leader);
  void OnStatus(const QuorumStatus& status, const quorum::Leader* leader) const;

  // ---- Other decisions.
  void OnVerdict(const quorum::Configuration& newest, quorum::CopyCheck::Verdict verdict);
  void OnPromote(const quorum::Configuration& configuration);
  void OnTakeover(const quorum::Configuration& first) const;
  void OnFounded(uint64_t term);
  void OnCommitted(uint64_t offset, const CopyReport& report, const quorum::Configuration& saved) const;
  void OnProbeAnswered(const NodeId& group, const NodeId& to, const proto::CopyState& answer) const;
  void OnProbeCounted(const ProbeAnsweredEffect& answer, const quorum::Leader& leader) const;
  // The command has not been refused.
  static void OnAllowed(const OperatorCommand& command, bool governed);
  static void OnFailover(const FailoverCommand& command, bool governed);

 private:
  // A copy that was awaited when all loops had applied a topology.
  struct AwaitedCopy {
    std::vector<uint64_t> goal;  // the lowest ends of the primary's logs since then
    bool caught_up = false;
  };

  void CheckElection(const quorum::Configuration& base, const quorum::Configuration& next) const;
  void CheckMembers(const quorum::Configuration& base, const quorum::Configuration& next) const;
  void CheckTransfers(const quorum::Configuration& base, const quorum::Configuration& next,
                      const quorum::Leader& leader) const;
  void CheckNotShortened() const;

  const NodeTable* table_;
  const EngineOptions* options_;
  const quorum::ClusterView* cluster_;
  const quorum::Consensus* consensus_;
  struct {
    uint64_t folder = 0, highest_probe = 0;
    std::optional<uint64_t> offset;  // the log offset when the data was last whole
    bool shortened = false;
  } reported_;
  struct {
    NodeId group;
    quorum::Member self;
    uint64_t folder = 0;
    quorum::ConfigurationPtr proposal;
    bool offered = false;  // a voter may have accepted `proposal`
  } obeyed_;
  struct {
    NodeId group;
    uint64_t term = 0;
    bool knows_primary = false;  // this node is the primary of `term`, or has heard where that primary's logs end
    bool verified = false;
  } compared_;
  uint64_t own_term_ = 0;                           // the last term that this process has proposed or founded
  quorum::Version saved_;                           // the highest version on disk since this node became the leader
  std::map<uint64_t, AwaitedCopy> awaited_copies_;  // by copy ID
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_GROUP_ASSERTIONS_H_
