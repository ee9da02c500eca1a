#include "bus/quorum/acceptor.h"

#include <string>
#include <utility>

namespace skein::bus::quorum {
namespace {

std::string Serialize(const Configuration& configuration) {
  proto::GroupConfiguration encoded;
  Encode(configuration, &encoded);
  return encoded.SerializeAsString();
}

ConfigurationPtr Parse(const std::string& bytes) {
  proto::GroupConfiguration encoded;
  return encoded.ParseFromString(bytes) ? Decode(encoded) : nullptr;
}

}  // namespace

bool Acceptor::Learn(const ConfigurationPtr& configuration) {
  const auto found = groups_.find(configuration->group);
  if (found != groups_.end()) {
    if (configuration->version <= found->second.newest->version) return false;
    found->second = {.newest = configuration, .voted = found->second.voted};
    return true;
  }
  if (groups_.size() >= kMaxGroups) {
    std::erase_if(groups_, [](const auto& entry) { return !entry.second.voted && entry.second.newest->ended; });
    if (groups_.size() >= kMaxGroups) return false;
  }
  groups_[configuration->group].newest = configuration;
  return true;
}

ConfigurationPtr Acceptor::Newest(const NodeId& group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : found->second.newest;
}

std::optional<Acceptor::Answer> Acceptor::Vote(const Message& request, const NodeId& self) {
  const auto found = groups_.find(request.configuration->group);
  if (found == groups_.end()) return std::nullopt;
  Group& group = found->second;
  if (group.newest->version != request.configuration->version) {
    return Answer{{proto::Paxos::DECIDED, group.newest}, /*after_save=*/false};
  }
  if (!group.newest->HasVoter(self)) return std::nullopt;
  if (request.ballot < group.promised) {
    return Answer{{proto::Paxos::REJECT, group.newest, group.promised}, /*after_save=*/false};
  }
  group.voted = true;
  if (std::exchange(group.promised, request.ballot) != request.ballot) ++changes_;
  if (request.step == proto::Paxos::PREPARE) {
    return Answer{{proto::Paxos::PROMISE, group.newest, request.ballot, group.accepted, group.value},
                  /*after_save=*/true};
  }
  if (std::exchange(group.accepted, request.ballot) != request.ballot) {
    group.value = request.value;
    ++changes_;
  }
  return Answer{{proto::Paxos::ACCEPTED, group.newest, request.ballot}, /*after_save=*/true};
}

void Acceptor::Save(proto::NodeState* state) const {
  for (const auto& [id, group] : groups_) {
    if (!group.voted) continue;
    proto::AcceptorState* const out = state->add_acceptors();
    out->set_configuration(Serialize(*group.newest));
    out->set_promised_round(group.promised.round);
    out->set_promised_proposer(group.promised.proposer);
    out->set_accepted_round(group.accepted.round);
    out->set_accepted_proposer(group.accepted.proposer);
    if (group.value != nullptr) out->set_accepted_value(Serialize(*group.value));
  }
}

bool Acceptor::Load(const proto::NodeState& state) {
  for (const proto::AcceptorState& in : state.acceptors()) {
    const Group group{.newest = Parse(in.configuration()),
                      .voted = true,
                      .promised = {in.promised_round(), in.promised_proposer()},
                      .accepted = {in.accepted_round(), in.accepted_proposer()},
                      .value = in.accepted_round() != 0 ? Parse(in.accepted_value()) : nullptr};
    if (group.newest == nullptr || groups_.size() >= kMaxGroups) return false;
    if (group.accepted.round != 0 && (group.value == nullptr || !group.value->IsSuccessorOf(*group.newest))) {
      return false;
    }
    if (!groups_.emplace(group.newest->group, group).second) return false;
  }
  return true;
}

}  // namespace skein::bus::quorum
