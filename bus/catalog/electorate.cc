#include "bus/catalog/electorate.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::bus::catalog {
namespace {

bool Agrees(const Voters& agreed, const std::string& id, uint64_t token) {
  const auto found = agreed.find(id);
  return found != agreed.end() && found->second == token;
}

// True if there are no voters.
template <typename Predicate>
bool MostOf(const Voters& voters, Predicate holds) {
  size_t count = 0;
  for (const auto& [id, token] : voters) {
    if (holds(id, token) && 2 * ++count > voters.size()) return true;
  }
  return voters.empty();
}

}  // namespace

bool Electorate::HasMajority(const Voters& voters, Need need) const {
  return MostOf(voters, [&](const std::string& id, uint64_t token) {
    if (id == peers_->own_id()) return token == acceptor_->saved().token;
    const Peer* const peer = peers_->Find(id);
    return peer != nullptr && peer->MayBe(token) && (need == Need::kMember || peer->reachable);
  });
}

bool Electorate::NeedsEveryMember() const {
  const State& state = acceptor_->state();
  return state.empty() || !HasMajority(state.voters, Need::kMember) || !HasMajority(state.former_voters, Need::kMember);
}

bool Electorate::IsQuorum(const Voters& agreed, bool every_member) const {
  const auto agrees = [&](const std::string& id, uint64_t token) { return Agrees(agreed, id, token); };
  if (!every_member)
    return MostOf(acceptor_->state().voters, agrees) && MostOf(acceptor_->state().former_voters, agrees);
  return agreed.contains(peers_->own_id()) && std::ranges::all_of(peers_->all(), [&](const auto& member) {
           return member.second.off() || agrees(member.first, member.second.token);
         });
}

std::string Electorate::Obstacle() const {
  const State& state = acceptor_->state();
  if (!acceptor_->durable().ok()) return absl::StrCat("this node cannot save it: ", acceptor_->durable().message());
  if (!state.empty() && HasMajority(state.voters, Need::kReachable) &&
      HasMajority(state.former_voters, Need::kReachable)) {
    return "";
  }
  if (!NeedsEveryMember()) {
    return absl::StrCat("no majority of the nodes is reachable", DescribeAbstention(),
                        "; start them, or CLUSTER FORGET those that are gone for good");
  }
  if (std::string difference = state.empty() ? peers_->Difference() : ""; !difference.empty()) return difference;
  for (const auto& [id, peer] : peers_->all()) {
    if (peer.off() || (peer.heard && peer.reachable)) continue;
    return absl::StrCat("every node must agree", DescribeAbstention(), ", and ", peer.name(),
                        " does not answer; start it, or CLUSTER FORGET it if it is gone for good");
  }
  return "";
}

std::string Electorate::DescribeAbstention() const {
  for (const auto& [id, token] : acceptor_->state().voters) {
    const Peer* const peer = peers_->Find(id);
    const bool own = id == peers_->own_id();
    if (own ? token == acceptor_->saved().token : peer == nullptr || peer->off() || peer->MayBe(token)) continue;
    return absl::StrCat(" (", own ? peers_->own_name() : peer->name(),
                        " was restored or has lost its copy, and does not count until it has been admitted again)");
  }
  return "";
}

// A member becomes a voter when it is up to date, and stays one while it is down.
Voters Electorate::Desired() const {
  const State& state = acceptor_->state();
  Voters voters;
  if (!peers_->leaving()) voters[peers_->own_id()] = acceptor_->saved().token;
  for (const auto& [id, peer] : peers_->all()) {
    if (peer.leaving) continue;
    if (const auto voter = state.voters.find(id); voter != state.voters.end() && peer.MayBe(voter->second)) {
      voters.insert(*voter);
    } else if (peer.reachable && peer.durable && peer.version == state.version) {
      voters[id] = peer.token;
    }
  }
  if (voters.empty()) voters[peers_->own_id()] = acceptor_->saved().token;
  return voters;
}

Electorate::Next Electorate::NextVoters(bool every_member, bool chosen) const {
  const State& state = acceptor_->state();
  if (every_member) {
    // Another node may still decide by the half of a change of voters that has kept its majority.
    for (const Voters* voters : {&state.voters, &state.former_voters}) {
      if (!voters->empty() && HasMajority(*voters, Need::kMember)) return {*voters, {}};
    }
    return {Desired(), {}};
  }
  if (!state.former_voters.empty()) return {state.voters, chosen ? Voters() : state.former_voters};
  Voters desired = Desired();
  if (desired == state.voters || !HasMajority(desired, Need::kReachable)) return {state.voters, {}};
  return {std::move(desired), state.voters};
}

bool Electorate::HasMaintenance() const {
  const State& state = acceptor_->state();
  for (const auto& [id, peer] : peers_->all()) {
    if (!peer.reachable || !peer.durable) continue;
    if (peer.version > state.version) return false;
    const bool able = state.empty() ? peer.contents.libraries != 0 : !peer.version.empty() && !peer.leaving;
    if (able && id < peers_->own_id()) return false;
  }
  if (state.empty()) return peers_->contents().libraries != 0;
  if (peers_->leaving()) return false;
  return NextVoters(NeedsEveryMember(), /*chosen=*/true) != Next{state.voters, state.former_voters};
}

}  // namespace skein::bus::catalog
