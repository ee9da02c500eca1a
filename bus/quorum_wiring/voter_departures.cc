#include "bus/quorum_wiring/voter_departures.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace skein::bus {
namespace {

// A node that is still in the cluster this long after its announcement has not been reset.
constexpr int64_t kDepartureMs = VoterDepartures::kWaitMs + 1000;

}  // namespace

// A running member is the primary of its group, or is about to be elected, and can then replace a voter.
bool VoterDepartures::VotesForOthers(const quorum::Acceptor& groups) const {
  return std::ranges::any_of(table_->all(), [&](const auto& node) {
    if (node->self || !node->reachable() || node->forgot_us) return false;
    const quorum::ConfigurationPtr c = groups.Newest(node->record().shard_id);
    const NodeId& self = table_->self()->id();
    return c != nullptr && !c->ended && c->primary != self && c->HasVoter(self) &&
           std::ranges::count(c->members, node->id(), &quorum::Member::node) != 0;
  });
}

void VoterDepartures::Begin(const quorum::Acceptor& groups) {
  if (departing() || !VotesForOthers(groups)) return;
  until_ms_ = clock_.now() + kWaitMs;
  auto message = std::make_shared<proto::BusMessage>();
  message->mutable_resignation()->set_leaving(true);
  for (const auto& node : table_->all()) {
    if (!node->self && node->link() != 0) out_->SendTo(*node, message);
  }
  // The reset relies on this primary having no keys.
  holds_commands_ = own_->record().primary_id().empty();
  if (holds_commands_) out_->Add(FreezeWritesEffect{clock_.now() + kDepartureMs});
}

void VoterDepartures::Tend() {
  const int64_t now = clock_.now();
  std::erase_if(announced_ms_, [&](const auto& entry) {
    const Node* const node = table_->Find(entry.first);
    return node == nullptr || (now - entry.second >= kDepartureMs && node->out.state == OutLink::kBound);
  });
  if (!departing() || (table_->size() > 1 && now < until_ms_ - kWaitMs + kDepartureMs)) return;
  until_ms_ = 0;
  if (std::exchange(holds_commands_, false)) out_->Add(FreezeWritesEffect{0});
}

}  // namespace skein::bus
