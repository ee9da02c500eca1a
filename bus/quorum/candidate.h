// Decides when a node proposes itself as the primary of its shard (rules 3 and 8), and tracks the configuration that
// has elected it.
#ifndef SKEIN_BUS_QUORUM_CANDIDATE_H_
#define SKEIN_BUS_QUORUM_CANDIDATE_H_

#include <cstdint>
#include <vector>

#include "bus/quorum/cluster_view.h"
#include "bus/quorum/consensus.h"

namespace skein::bus::quorum {

// Before the winner of an election announces itself, it writes to disk to save its victory, to begin its reigns (new
// replication IDs), and to list those reigns.
inline constexpr int64_t kWritesPerPromotion = 8;

class Candidate {
 public:
  // The pointers must outlive this.
  Candidate(const ClusterView* cluster, Consensus* consensus, Random* random)
      : cluster_(cluster), consensus_(consensus), random_(random) {}

  struct Standing {
    Member self;
    bool whole = false;      // its data can be served
    bool automatic = false;  // this node may replace a failed primary without being asked to
    bool verified = false;   // it has caught up with the present primary, so it may act on its own probes
    bool cut_off = false;    // replication is silent, although both nodes report being healthy
    bool stranded = false;   // see CopyCheck
  };
  // Starts, keeps or withdraws the candidacy. `newest` has not ended, and this node has not Won it.
  void Tend(const ConfigurationPtr& newest, const Standing& standing);
  // Whether the last Tend found a reason for an election.
  bool election_due() const { return gone_ms_ >= 0; }
  // Until `until_ms`, this node stands for election against the primary of `term`, even if that primary is healthy.
  void Force(uint64_t term, int64_t until_ms) { forced_ = {term, until_ms}; }
  bool forced(uint64_t term) const { return forced_.term == term && cluster_->now_ms() < forced_.until_ms; }

  // Makes `self` the only member of a configuration that nobody votes on: the first, or that of a takeover. `first`
  // gives the group, version, epoch, slots, transfers and takeovers.
  void Found(Configuration first, const Member& self);
  // In place of Tend: proposes `self` as the primary, and as a member in the place of all but those in `kept`. It must
  // have all records of one of those. If there are none, acknowledged writes are given up, which counts as a takeover.
  void ProposeRestart(const ConfigurationPtr& newest, const Member& self, const std::vector<Member>& kept);

  // Whether this process has been elected as the primary of `configuration`, and has not resigned. A restarted process
  // has won nothing.
  bool Won(const Configuration& configuration) const { return configuration.term == term_; }
  // After this call, this node must be elected again before it can lead.
  void Resign() { term_ = 0; }

 private:
  struct Turn {
    uint8_t rank = 0;
    int64_t delay_ms = 0;
  };

  Turn TurnOf(const Configuration& newest, const Member& self) const;
  // Whether this node is unfit, and therefore stands only if no other member has been elected for a node timeout.
  bool IsLastResort(const Configuration& newest, const NodeId& self) const;
  bool IsRunning(const NodeId& node) const;
  bool IsGone(const Configuration& newest) const;

  const ClusterView* cluster_;
  Consensus* consensus_;
  Random* random_;
  uint64_t term_ = 0;  // the term that this node has proposed for the successor of `against_`
  Version against_;
  struct {
    uint64_t term = 0;
    int64_t until_ms = 0;
  } forced_;
  uint64_t seen_term_ = 0;
  int64_t seen_ms_ = 0;   // when `seen_term_` became known
  int64_t gone_ms_ = -1;  // since when the primary is considered gone
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_CANDIDATE_H_
