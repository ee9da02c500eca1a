#include "bus/ownership/set_slot_replies.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace skein::bus {
namespace {

// A target without slots that has a replica needs a write lease before the first MIGRATE arrives. Returns the voters
// that it still waits for. Confirmations count if they are of `version` or later, and newer than `since_ms`.
std::vector<Node*> AwaitedForLease(const NodeTable& table, const Electorate& electorate, uint64_t version,
                                   int64_t since_ms) {
  const Node* const self = table.self();
  if (self->owner() || !self->serves_keys()) return {};
  std::vector<Node*> awaited;
  uint32_t confirming = 0;
  bool alone = true;
  for (const auto& node : table.all()) {
    alone &= node->self || node->record().shard_id != self->record().shard_id;
    if (!electorate.Decides(*node, self)) continue;
    if (node->self || (node->received_version >= version && table.confirmed_ms()[node->index] > since_ms)) {
      ++confirming;
    } else if (!node->pfail && !node->fail) {
      awaited.push_back(node.get());
    }
  }
  if (alone || confirming >= electorate.Quorum(self)) return {};
  return awaited;
}

}  // namespace

void SetSlotReplies::Add(uint64_t request, const SetSlotCommand& command) {
  pending_.push_back({request, command, self()->record().version, now()});
}

void SetSlotReplies::Poll() {
  for (auto it = pending_.begin(); it != pending_.end();) it = Advance(&*it) ? pending_.erase(it) : it + 1;
}

std::vector<Node*> SetSlotReplies::Awaited(uint64_t version) const {
  std::vector<Node*> awaited =
      AwaitedForLease(table_, electorate_, own_.primary_since(), std::max<int64_t>(0, now() - timeout() / 2));
  std::vector<Node*> voters;
  bool replica_missing = false;
  uint32_t informed_voters = 0;
  for (const auto& node : table_.all()) {
    const bool replica = node->record().primary_id == self()->id(), voter = electorate_.Decides(*node, self());
    if (node->self || node->received_version >= version) {
      informed_voters += voter;
    } else if (node->out.state != OutLink::kBound || node->pfail || node->fail) {
      replica_missing |= replica;
    } else if (replica || voter) {
      (replica ? awaited : voters).push_back(node.get());
    }
  }
  if (replica_missing && informed_voters < electorate_.Quorum(self())) {
    awaited.insert(awaited.end(), voters.begin(), voters.end());
  }
  return awaited;
}

void SetSlotReplies::Ask(const std::vector<Node*>& nodes, Pending* pending) {
  constexpr int64_t kAskAgainMs = 50;
  if (now() >= pending->ask_again_ms) {
    pending->ask_again_ms = now() + kAskAgainMs;
    pending->asked.clear();
  }
  std::vector<const Node*> records = {self()};
  if (const Node* peer = table_.FindHex(pending->command.id); peer != nullptr && !peer->self) {
    records.insert(records.begin(), peer);
  }
  for (Node* node : nodes) {
    // A second ping would void the answer to the first.
    if (node->ping_sent_ms != 0 || std::ranges::count(pending->asked, node->id()) != 0) continue;
    pending->asked.push_back(node->id());
    gossip_.SendRecords(*node, records);
    gossip_.Ping(node, Tell::kNothing);
  }
}

bool SetSlotReplies::Advance(Pending* pending) {
  if (own_.standing_down() || !own_.record().primary_id().empty()) {
    out_.Fail(pending->request, "UNBLOCKED this node is no longer a primary: repeat the command on its successor");
    return true;
  }
  const std::vector<Node*> awaited = Awaited(pending->version);
  if (awaited.empty()) {
    out_.Reply(pending->request);
    return true;
  }
  if (pending->command.timeout_ms != 0 && now() - pending->since_ms >= pending->command.timeout_ms) {
    out_.Fail(pending->request,
              absl::StrCat("NOREPLICAS Not enough good replicas to write. The change has taken effect here, but ",
                           Name(*awaited.front()), " has not confirmed it"));
    return true;
  }
  Ask(awaited, pending);
  return false;
}

}  // namespace skein::bus
