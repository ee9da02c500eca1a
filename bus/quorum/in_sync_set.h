// The copies that a primary waits for, and the changes of members that it proposes (rules 5 and 6). It lasts for one
// term.
#ifndef SKEIN_BUS_QUORUM_IN_SYNC_SET_H_
#define SKEIN_BUS_QUORUM_IN_SYNC_SET_H_

#include <cstdint>
#include <string>
#include <vector>

#include "bus/api/copy_report.h"
#include "bus/quorum/cluster_view.h"
#include "bus/quorum/copy_lag.h"
#include "bus/state/configuration.h"

namespace skein::bus::quorum {

class InSyncSet {
 public:
  // `self` is the primary's copy. `cluster` must outlive this.
  InSyncSet(const ClusterView* cluster, Member self, uint64_t term) : cluster_(cluster), self_(self), term_(term) {}

  // A configuration of this term is on disk, so no earlier proposal can still be chosen.
  void OnSaved(const Configuration& configuration);
  // The health of the primary's own data plane.
  enum class Health : uint8_t { kWell, kDiskStalled, kLoopsStalled };
  // `ends`: where the primary's logs end. `needed`: a client or a migration waits for the copies.
  void OnReport(const CopyReport& own, const std::vector<uint64_t>& ends, bool needed, Health health);
  // The copies on `node` are not coming back soon.
  void OnLeft(const NodeId& node);
  // Call when `node` shuts down cleanly. The whole cluster may be stopping, in which case the node's copy should remain
  // electable. The copy therefore stays a member until something has to wait for it, or for a few node timeouts.
  void OnStopped(const NodeId& node);
  std::vector<NodeId> stopped() const;

  // Call when `member` reports that it has received nothing for `ms`, although the primary is waiting for it.
  void OnStarved(const Member& member, int64_t ms);
  // When the latest starvation that still lasts was reported; INT64_MIN if there is none.
  int64_t starved_since_ms() const;
  // What is known about the primary's client port. A primary that nobody can reach must not blame its replicas.
  struct Reach {
    bool in_term = true;           // it has been open in this term, and has not been found closed since
    bool since_starvation = true;  // it has also been open after starved_since_ms()
  };
  void SetReach(Reach reach) { reach_ = reach; }

  // See EngineOptions. An unattended primary also stops waiting for its only replica if that is slow, and does not wait
  // for replicas that are never promoted, except to have `min_replicas` of them.
  struct Policy {
    bool unattended = false;
    uint32_t min_replicas = 0;
  };
  void SetPolicy(Policy policy) { policy_ = policy; }
  // Call while `node` asks to become the primary. Its copy is then admitted even if it is never promoted automatically.
  void Invite(const NodeId& node);

  // The IDs of the copies that the data plane must wait for. The list has a version, and OnApplied reports the version
  // that all loops use.
  std::vector<uint64_t> awaited() const;
  uint64_t version() const { return version_; }
  void OnApplied(uint64_t version);

  struct Removal {
    Member member;
    const char* reason;  // completes "it ..."
  };
  // The members that should leave `saved`. An unhealthy primary removes none, so that they can replace it.
  std::vector<Removal> Removals(const Configuration& saved, uint32_t min_replicas);
  // Adds a copy that has caught up. `next` must then be proposed until a successor is saved.
  void ProposeAddition(Configuration* next);

  // The nodes whose copies keep a reply waiting, and must be probed.
  std::vector<NodeId> overdue() const;
  // The nodes of the members from which nothing arrives on any flow.
  std::vector<NodeId> unheard() const;
  // The nodes of connected, awaited copies that have not answered this probe.
  std::vector<NodeId> Unanswered(uint64_t probe) const;
  // The running nodes that have recently delayed replies.
  std::vector<NodeId> slow() const;
  // The other members that respond.
  std::vector<NodeId> good_replicas() const;
  // The number of awaited copies that respond.
  uint32_t responsive() const;
  // The longest time for which any member has been considered failed, or -1 if no member has failed.
  int64_t FailedForMs() const;
  // Whether every awaited copy has synced the logs up to `ends`, except stopped ones that nothing waits for.
  bool AllHave(const std::vector<uint64_t>& ends) const;
  // The sum of the commit points, if the primary has synced its logs up to `durable`; 0 if a copy has not reported.
  uint64_t Committed(std::vector<uint64_t> durable) const;

 private:
  enum class Stage : uint8_t {
    kBehind,    // not awaited; it is admitted if it reaches `goal` quickly enough
    kAdmitted,  // awaited, but perhaps not yet by every loop
    kApplied,   // every loop waits for it; the next report sets `goal`
    kSyncing,   // it lacks records before `goal`
    kReady,     // it has every record that was committed without it
    kProposed,
    kMember,
  };
  struct Copy {
    Member member;
    Stage stage = Stage::kBehind;
    int64_t since_ms = 0;  // in kBehind, when `goal` was set; in other stages, since when the copy has been awaited
    uint64_t admitted_in = 0;
    std::vector<uint64_t> goal = {};
    ReplicaReport report = {};
    int64_t connected_ms = 0;  // when it was last connected
    int64_t failed_ms = -1;    // since when it is considered failed
    bool left = false, stopped = false;
    Lag owed = {};             // behind the primary
    Lag behind = {};           // behind the best of the other members
    int64_t allowance_ms = 0;  // how long the other members needed to reach the goal of `behind`
    int64_t slow_until_ms = 0, invited_until_ms = 0;
    struct {
      int64_t ms = 0;                     // the duration that the copy last reported; 0 if it is not starved
      int64_t first_ms = 0, last_ms = 0;  // the times of the first and the latest such report
    } starved = {};

    bool responds() const { return failed_ms < 0 && !stopped; }
  };

  Copy* Find(const Member& member);
  void Advance(Copy* copy, const std::vector<uint64_t>& ends);
  void MeasureLag(Copy* copy, const CopyReport& own);
  // How long `lag` has lasted while this node could have noticed its end.
  int64_t AgeMs(const Lag& lag) const;
  // Whether the copy stays in the set because the primary may be unreachable and would then need it as a successor.
  bool IsSpared(const Copy& copy) const;
  // Whether the copy has failed, as judged by the node timeout. If such a copy cannot be removed, the primary stops.
  bool HasFailed(const Copy& copy) const;
  // Whether a reply is waiting for the copy while its node does not answer, its data is gone, or records do not reach
  // it.
  bool IsDown(const Copy& copy) const;
  // Whether a reply is waiting for the copy although other members confirmed the same records long ago.
  bool IsSlow(const Copy& copy) const;
  // Whether waiting for the copy would protect nothing, because it is not elected and not needed.
  bool IsPassedOver(const Copy& copy) const;
  void OnDropped(const Copy& copy);
  void NoteFailures();

  const ClusterView* cluster_;
  Member self_;
  uint64_t term_;
  NodeId group_;
  std::vector<Copy> copies_;  // excludes the primary's own copy
  Probation probation_;
  uint64_t version_ = 0;
  std::vector<uint64_t> ends_;  // the ends of the primary's logs in the last report
  bool idle_ = false;           // the logs have not grown between the last two reports, and nothing waited
  bool needed_ = false;
  Health health_ = Health::kWell;
  Reach reach_;
  Policy policy_;
  int64_t reported_ms_ = 0;
  int64_t seen_ms_ = 0;  // the data plane has read all answers that arrived before this time
  // Since when reports have arrived without a gap. Silence during a gap may have been caused by a pause of this node.
  int64_t awake_ms_ = 0;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_IN_SYNC_SET_H_
