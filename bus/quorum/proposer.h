// The Paxos proposer of one instance. It keeps trying until it is destroyed.
#ifndef SKEIN_BUS_QUORUM_PROPOSER_H_
#define SKEIN_BUS_QUORUM_PROPOSER_H_

#include <cstdint>
#include <vector>

#include "bus/quorum/paxos.h"
#include "bus/state/configuration.h"
#include "bus/state/ids.h"

namespace skein::bus::quorum {

// What a proposer says about itself.
struct Stance {
  // These ranks come after those of all candidates, which start at 0.
  static constexpr uint8_t kLeaderRank = 200, kLastRank = 201;

  uint8_t rank = kLeaderRank;  // of two proposers, the one with the higher rank yields
  bool suspects_primary = false, suspects_port = false, recent_winner = false;  // see proto::Paxos
  // The proposal makes the shard depend on this node, so the node writes to its disk while it collects promises, and
  // goes on only when that has succeeded. The other voters would otherwise decide for a node whose disk hangs.
  bool tests_disk = false;

  bool AccusesLike(const Stance& other) const {
    return suspects_primary == other.suspects_primary && suspects_port == other.suspects_port &&
           recent_winner == other.recent_winner;
  }
};

class Proposer {
 public:
  // Proposes `wanted` as the successor of `base`. If `wanted` is null, the proposer only completes a proposal that a
  // voter has already accepted. `random` must outlive this object.
  Proposer(ConfigurationPtr base, ConfigurationPtr wanted, Stance stance, Random* random, int64_t now_ms);

  struct Request {
    Message message;
    std::vector<NodeId> to;
  };
  // Returns the request to send now; its `to` is empty if none is due. Requests are repeated until they are answered,
  // with pauses that grow to `longest_pause_ms`, because all groups share the voters and could overload them.
  Request Poll(int64_t now_ms, int64_t longest_pause_ms = 0);
  // Takes PROMISE, ACCEPTED or REJECT. Returns the successor once it is chosen; it may be another proposer's.
  ConfigurationPtr OnAnswer(const NodeId& from, const Message& answer, int64_t now_ms);

  // Discards all answers, and asks again with a higher ballot.
  void BeginNextRound(int64_t now_ms) {
    ++ballot_.round;
    BeginPhase(proto::Paxos::PREPARE, now_ms);
  }

  // The voters that have not answered the present phase, if that began before `ms`.
  std::vector<NodeId> AwaitedSince(int64_t ms) const;

  const Configuration& base() const { return *base_; }
  const ConfigurationPtr& wanted() const { return wanted_; }
  const Stance& stance() const { return stance_; }
  // Whether a voter may have accepted a value from this proposer. If not, an abandoned proposal cannot be chosen later.
  bool offered() const { return offered_; }

 private:
  void BeginPhase(proto::Paxos::Step phase, int64_t at_ms);
  int64_t PauseAfter(const Message& rejection);

  ConfigurationPtr base_, wanted_;
  Stance stance_;
  Random* random_;
  Ballot ballot_;
  proto::Paxos::Step phase_ = proto::Paxos::PREPARE;  // or ACCEPT
  std::vector<NodeId> answered_;                      // in this phase
  Ballot highest_accepted_;
  ConfigurationPtr value_;
  int64_t phase_began_ms_, send_at_ms_;
  uint32_t rejections_ = 0;
  bool offered_ = false;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_PROPOSER_H_
