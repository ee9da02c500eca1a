#include "bus/quorum_wiring/restored_voters.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace skein::bus {

void AdmitRestoredVoter(const NodeTable& table, const QuorumView& view, quorum::Consensus* consensus, Outbox* out) {
  const quorum::Acceptor& groups = consensus->groups();
  if (groups.token() == 0 || table.self()->record().voter_token != groups.token()) return;
  std::vector<NodeId> stuck;
  groups.ForEach([&](const quorum::Configuration& configuration) {
    if (!configuration.HasVoter(table.self()->id()) || !groups.Abstains(configuration.group)) return;
    const auto votes = [&](const NodeId& id) {
      const Node* const voter = table.Find(id);
      return voter != nullptr && configuration.Admits(voter->record().voter_token);
    };
    if (std::cmp_less(std::ranges::count_if(configuration.voters, votes), configuration.majority())) {
      stuck.push_back(configuration.group);
    }
  });
  const auto agrees = [&](const auto& node) { return view.HasSameRecords(node->id()); };
  if (stuck.empty() || !std::ranges::all_of(table.all(), agrees)) return;
  for (const NodeId& group : stuck) consensus->Admit(group);
  out->Note(EventKind::kQuorum, "most voters were restored or copied, and all nodes agree: this node votes again");
}

}  // namespace skein::bus
