// The elected primary of a group, for one term. It alone proposes changes other than elections (rule 3).
#ifndef SKEIN_BUS_QUORUM_LEADER_H_
#define SKEIN_BUS_QUORUM_LEADER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "bus/quorum/cluster_view.h"
#include "bus/quorum/consensus.h"
#include "bus/quorum/in_sync_set.h"
#include "bus/quorum/slot_changes.h"

namespace skein::bus::quorum {

class Leader {
 public:
  // `saved` names `self` as its primary, and is on disk. The pointers must outlive this.
  Leader(const ClusterView* cluster, Consensus* consensus, const Member& self, ConfigurationPtr saved);

  struct Wishes {
    uint32_t min_replicas = 0;  // that stay members even if they fail
    uint64_t min_epoch = 0;
    SlotSet released;  // see SlotChanges::Propose
    bool end = false;  // the mode is being switched off
  };
  // A later configuration of this term is on disk.
  void OnSaved(ConfigurationPtr saved);
  // Proposes the next change, unless one is undecided or not yet saved. Returns the removals that it has proposed.
  std::vector<InSyncSet::Removal> Tend(const Wishes& wishes);
  // The next proposal chooses the voters again, however recently that was done.
  void ReviewVoters() { next_voters_ms_ = 0; }

  const Configuration& saved() const { return *saved_; }
  InSyncSet& in_sync() { return in_sync_; }
  const InSyncSet& in_sync() const { return in_sync_; }
  SlotChanges& slots() { return slots_; }
  const SlotChanges& slots() const { return slots_; }
  // Whether the leader has proposed the group's final configuration, and therefore accepts no further requests.
  bool ending() const { return ending_; }

  enum class Stop : uint8_t { kNone, kTooFewReplicas, kNoMajority, kIsolated };
  // Why nothing can be committed: a failed member cannot be removed. kIsolated is known long before the node timeout:
  // that member and most voters do not answer probes, so they may have elected another primary.
  Stop stop(uint32_t min_replicas) const;

 private:
  size_t RunningVoters() const;
  void NoteIsolation();
  bool PostponesVoters();
  bool AwaitsSettledCluster(const std::vector<EligibleNode>& nodes);
  void ProposeVoters(Configuration* next);
  void ReviewRemovals(uint32_t min_replicas);

  const ClusterView* cluster_;
  Consensus* consensus_;
  ConfigurationPtr saved_;
  InSyncSet in_sync_;
  SlotChanges slots_;
  bool proposed_ = false;                     // a successor of `saved_` has been proposed
  std::vector<InSyncSet::Removal> removals_;  // in that proposal
  bool ending_ = false;
  int64_t isolated_ms_ = -1;  // since when a member and most voters have not answered
  int64_t next_voters_ms_ = 0;
  int64_t voter_lost_ms_ = -1;  // since when some voter is suspected
  int64_t most_connected_ = 0;
  int64_t unsettled_ms_ = 0;  // when `most_connected_` last rose, or a failed voter was replaced
  int64_t used_ms_;           // when the group last had slots or transfers
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_LEADER_H_
