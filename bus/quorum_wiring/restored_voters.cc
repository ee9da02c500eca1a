#include "bus/quorum_wiring/restored_voters.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace skein::bus {
namespace {

// Whether `node` may be serving clients on the other side of a partition, according to this node's records.
bool MayServe(const Node& node, const quorum::Acceptor& groups) {
  const quorum::ConfigurationPtr own = groups.Newest(node.record().shard_id);
  if (node.owner()) return true;
  return own != nullptr && !own->ended &&
         (own->HasVoter(node.id()) || std::ranges::count(own->members, node.id(), &quorum::Member::node) != 0);
}

}  // namespace

void AdmitRestoredVoter(const NodeTable& table, const Successors& successors, const QuorumView& view,
                        quorum::Consensus* consensus, Outbox* out) {
  const quorum::Acceptor& groups = consensus->groups();
  if (groups.token() == 0 || table.self()->record().voter_token != groups.token()) return;
  std::vector<NodeId> stuck;
  groups.ForEach([&](const quorum::Configuration& configuration) {
    if (!configuration.HasVoter(table.self()->id()) || !groups.Abstains(configuration.group)) return;
    const auto are_majority = [&](const auto& counts) {
      return std::cmp_greater_equal(std::ranges::count_if(configuration.voters, counts), configuration.majority());
    };
    const auto votes = [&](const NodeId& id) {
      const Node* const voter = table.Find(id);
      return voter != nullptr && configuration.Admits(voter->record().voter_token);
    };
    const auto agrees = [&](const NodeId& id) { return view.HasSameRecords(id); };
    if (!are_majority(votes) && are_majority(agrees)) stuck.push_back(configuration.group);
  });
  const auto awaited = [&](const auto& node) {
    if (view.HasSameRecords(node->id())) return false;
    return !node->pfail || (MayServe(*node, groups) && successors.Of(*node) == nullptr);
  };
  if (stuck.empty() || std::ranges::any_of(table.all(), awaited)) return;
  for (const NodeId& group : stuck) consensus->Admit(group);
  out->Note(EventKind::kQuorum, "most voters were restored or copied, and the nodes agree: this node votes again");
}

}  // namespace skein::bus
