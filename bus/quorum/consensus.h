// One node's part in Paxos: acceptor for any group, and proposer for its own. It has no I/O; the caller delivers the
// messages and saves the state.
#ifndef SKEIN_BUS_QUORUM_CONSENSUS_H_
#define SKEIN_BUS_QUORUM_CONSENSUS_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "bus/quorum/acceptor.h"
#include "bus/quorum/accusations.h"
#include "bus/quorum/cluster_view.h"
#include "bus/quorum/proposer.h"
#include "bus/quorum/vote_assertions.h"

namespace skein::bus::quorum {

class Consensus {
 public:
  // The pointers must outlive this object.
  Consensus(const ClusterView* cluster, Random* random) : cluster_(cluster), random_(random), accusations_(cluster) {}

  // Must be called before any other method. A node with a new ID has made no promises.
  void SetSelf(const NodeId& self);
  // Call with each configuration that arrives by gossip, and with the first configuration of a generation.
  void Learn(const ConfigurationPtr& configuration);
  const Acceptor& groups() const { return acceptor_; }
  void OnRestored();
  void Admit(const NodeId& group) {
    assertions_.OnAdmit(group);
    acceptor_.Admit(group);
  }
  // Called on the primary of `configuration`; see Acceptor::LearnCommitted. Every message carries the offset, and the
  // voters are sent a message soon after the offset has grown.
  void ShareCommitted(const ConfigurationPtr& configuration, uint64_t offset);

  // Replaces the present proposal. It ends when a later configuration than `base` is known. See Proposer.
  void Propose(ConfigurationPtr base, ConfigurationPtr wanted, Stance stance = {});
  // Stops proposing. Another proposer may still complete the proposal.
  void Withdraw() { proposer_.reset(); }
  // Null if there is no proposal.
  const Proposer* proposer() const;

  void OnMessage(const NodeId& from, const Message& message);
  struct Outgoing {
    NodeId to;
    Message message;
  };
  // Returns the messages for other nodes that are due.
  std::vector<Outgoing> Poll();
  const Accusations& accusations() const { return accusations_; }
  // The longest time that this node, or a peer that has sent a message about this node's group, has recently needed to
  // save its state.
  int64_t SlowestWriteMs() const;

  // Whether an answer is waiting for a state change to be saved, and no write that includes the change has begun.
  bool needs_save() const { return acceptor_.changes() > (saving_.empty() ? saved_ : saving_.back().changes); }
  // Whether a committed offset has been unsaved for some time. No answer waits for that write.
  bool wants_save() const { return cluster_->now_ms() >= save_committed_ms_; }
  // Call when groups() is being saved. `write` identifies the write, and must increase with each call.
  void BeginWrite(uint64_t write);
  // `write`, or a later state, is on disk.
  void OnSaved(uint64_t write);
  bool Load(const proto::NodeState& state);

 private:
  struct Write {
    uint64_t id, changes;
    int64_t began_ms;
  };
  struct Duration {
    int64_t ms = 0, measured_ms = 0;
  };
  struct Unsaved {
    uint64_t changes;
    Outgoing answer;
  };

  void LearnCommitted(const Configuration& configuration, uint64_t offset);
  int64_t IfRecent(const Duration& duration) const;
  void Vote(const NodeId& from, const Message& request);
  void Announce(const Configuration& before, const ConfigurationPtr& chosen);

  const ClusterView* cluster_;
  Random* random_;
  NodeId self_;
  Acceptor acceptor_;
  VoteAssertions assertions_;
  Accusations accusations_;
  std::optional<Proposer> proposer_;
  std::vector<Outgoing> outbox_;
  std::deque<Unsaved> unsaved_;
  std::deque<Write> saving_;
  uint64_t saved_ = 0;      // Acceptor::changes on disk
  uint64_t disk_test_ = 0;  // the value of `saved_` that the proposer needs after its first request
  bool requested_ = false;
  std::vector<uint64_t> tokens_;  // those of the proposer's voters, when it last began to ask them
  Duration own_write_, peer_write_;
  int64_t save_committed_ms_ = INT64_MAX;
  uint64_t shared_ = 0;  // the offset that ShareCommitted last sent
  int64_t shared_ms_ = 0;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_CONSENSUS_H_
