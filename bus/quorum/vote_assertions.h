// Asserts rules 1 and 14 for one node. It keeps its own account of the votes, so that a bug in the acceptor or the
// proposer stops the node before another node can rely on the result.
#ifndef SKEIN_BUS_QUORUM_VOTE_ASSERTIONS_H_
#define SKEIN_BUS_QUORUM_VOTE_ASSERTIONS_H_

#include <cstdint>
#include <map>
#include <set>
#include <tuple>

#include "bus/quorum/paxos.h"
#include "proto/node_state.pb.h"

namespace skein::bus::quorum {

class VoteAssertions {
 public:
  // ---- The voter.
  void OnLoad(const proto::NodeState& state);
  void OnRestored(uint64_t token);
  void OnAdmit(const NodeId& group) { admitting_.insert(group); }
  void OnLearn(const Configuration& configuration);
  // The acceptor has produced `answer`, which may be sent later.
  void OnVote(const Message& answer, const NodeId& self);
  void OnSave(uint64_t write);
  void OnSaved(uint64_t write);
  void OnSend(const Message& message) const;

  // ---- The proposer of a successor of `base`.
  void OnPropose();
  void OnAnswer(const Configuration& base, const NodeId& from, const Message& answer);
  void OnChosen(const Configuration& base) const;

 private:
  struct Votes {
    Version version;
    Ballot promised = {}, accepted = {};
  };
  using VoteKey = std::tuple<NodeId, Version, Ballot, proto::Paxos::Step>;

  static VoteKey KeyOf(const Message& message);

  std::map<NodeId, Votes> votes_;        // by group; the acceptor limits their number
  std::map<VoteKey, uint64_t> unsaved_;  // the first write that contains each vote, or UINT64_MAX
  uint64_t token_ = 0;
  std::set<NodeId> admitting_;  // the groups that have listed `token_`
  std::set<NodeId> promised_by_, accepted_by_;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_VOTE_ASSERTIONS_H_
