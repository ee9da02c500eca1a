// The Paxos acceptor and learner of a node, for all replica groups.
#ifndef SKEIN_BUS_QUORUM_ACCEPTOR_H_
#define SKEIN_BUS_QUORUM_ACCEPTOR_H_

#include <cstddef>
#include <map>
#include <optional>

#include "bus/quorum/configuration.h"
#include "bus/quorum/paxos.h"
#include "proto/node_state.pb.h"

namespace skein::bus::quorum {

class Acceptor {
 public:
  static constexpr size_t kMaxGroups = 16384;

  // Remembers `configuration` if it is the newest of its group. Returns whether it was.
  bool Learn(const ConfigurationPtr& configuration);
  // Null if none is known.
  ConfigurationPtr Newest(const NodeId& group) const;
  template <typename F>
  void ForEach(F&& visit) const {
    for (const auto& [id, group] : groups_) visit(*group.newest);
  }
  bool empty() const { return groups_.empty(); }

  struct Answer {
    Message message;
    bool after_save;  // it must not be sent before the present state is on disk
  };
  // Answers PREPARE or ACCEPT, whose configuration has been passed to Learn. `self` is this node.
  std::optional<Answer> Vote(const Message& request, const NodeId& self);
  // Grows whenever a promise or an accepted value changes.
  uint64_t changes() const { return changes_; }

  // Only groups for which this node has voted are saved. They are never forgotten: a node that has lost a promise must
  // not vote again.
  void Save(proto::NodeState* state) const;
  // False if the state is malformed.
  bool Load(const proto::NodeState& state);

 private:
  struct Group {
    ConfigurationPtr newest;
    bool voted = false;  // at any time
    // About the successor of `newest`.
    Ballot promised = {}, accepted = {};
    ConfigurationPtr value = nullptr;
  };

  std::map<NodeId, Group> groups_;
  uint64_t changes_ = 0;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_ACCEPTOR_H_
