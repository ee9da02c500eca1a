// The Paxos acceptor and learner of a node, for all replica groups.
#ifndef SKEIN_BUS_QUORUM_ACCEPTOR_H_
#define SKEIN_BUS_QUORUM_ACCEPTOR_H_

#include <cstddef>
#include <optional>
#include <set>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "bus/quorum/paxos.h"
#include "bus/state/configurations.h"
#include "proto/node_state.pb.h"

namespace skein::bus::quorum {

class Acceptor final : public Configurations {
 public:
  static constexpr size_t kMaxGroups = 16384;

  // Remembers `configuration` if it is the newest of its group. Returns whether it was.
  bool Learn(const ConfigurationPtr& configuration);
  ConfigurationPtr Newest(const NodeId& group) const override;
  template <typename F>
  void ForEach(F&& visit) const {
    for (const auto& [id, group] : groups_) visit(*group.newest);
  }
  // Visits only the configurations that have transfers.
  template <typename F>
  void ForEachTransferring(F&& visit) const {
    for (const NodeId& id : transferring_) visit(*Newest(id));
  }
  bool empty() const { return groups_.empty(); }
  // Grows whenever the newest configuration of a group changes.
  uint64_t learned() const { return learned_; }

  // Records that the sum of the group's commit points had reached `offset` under `configuration`. Returns whether the
  // known offset has increased.
  bool LearnCommitted(const Configuration& configuration, uint64_t offset);
  // Returns a lower bound on the total log length of each intact member of the group's newest configuration.
  uint64_t Committed(const NodeId& group) const;

  // Call when this node was restored and may have forgotten votes. The acceptor then abstains in each group until a
  // configuration lists the new, random `token`. Such a configuration was created after the restore, so no forgotten
  // vote can concern it or its successors (rule 14).
  void OnRestored(uint64_t token);
  uint64_t token() const { return token_; }
  bool Abstains(const NodeId& group) const { return token_ != 0 && !groups_.at(group).admitted; }
  // Ends the abstention in a known group without such a configuration (../quorum_wiring/restored_voters.h).
  void Admit(const NodeId& group) { groups_.at(group).admitted = true; }

  struct Answer {
    Message message;
    bool after_save;  // it must not be sent before the present state is on disk
  };
  // Answers PREPARE or ACCEPT, whose configuration has been passed to Learn. `self` is this node.
  std::optional<Answer> Vote(const Message& request, const NodeId& self);
  // Grows whenever a promise or an accepted value changes.
  uint64_t changes() const { return changes_; }
  // Counts a change without making one, so that the state is saved again. Returns changes().
  uint64_t Touch() { return ++changes_; }

  // Only groups for which this node has a vote, an admission or a committed offset are saved. They are never forgotten:
  // a node that has lost a promise must not vote again.
  void Save(proto::NodeState* state) const;
  // False if the state is malformed.
  bool Load(const proto::NodeState& state);

 private:
  struct Group {
    ConfigurationPtr newest;
    bool voted = false;  // whether this node has ever voted in the group
    // The Paxos state for choosing the successor of `newest`.
    Ballot promised = {}, accepted = {};
    ConfigurationPtr value = nullptr;
    uint64_t committed = 0;
    bool admitted = false;  // whether a configuration has listed this voter's token
  };

  void Index(const ConfigurationPtr& newest);

  absl::btree_map<NodeId, Group> groups_;
  absl::flat_hash_map<NodeId, ConfigurationPtr> newest_;  // as in groups_, which is too slow to search in every step
  std::set<NodeId> transferring_;
  uint64_t changes_ = 0, learned_ = 0;
  uint64_t token_ = 0;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_ACCEPTOR_H_
