#include "bus/quorum/acceptor.h"

#include <string>
#include <utility>

#include "bus/state/invariants.h"
#include "glog/logging.h"

namespace skein::bus::quorum {
namespace {

std::string Serialize(const Configuration& configuration) {
  proto::GroupConfiguration encoded;
  Encode(configuration, &encoded);
  return encoded.SerializeAsString();
}

ConfigurationPtr Parse(const std::string& bytes) {
  proto::GroupConfiguration encoded;
  return encoded.ParseFromString(bytes) && encoded.epoch() <= kMaxSavedCounter ? Decode(encoded) : nullptr;
}

}  // namespace

bool Acceptor::Learn(const ConfigurationPtr& configuration) {
  const bool admits = token_ != 0 && configuration->Admits(token_);
  const auto found = groups_.find(configuration->group);
  if (found != groups_.end()) {
    Group& group = found->second;
    const Configuration& known = *group.newest;
    if (configuration->version.generation == known.version.generation &&
        configuration->version.founder == known.version.founder) {
      group.admitted |= admits;
    } else if (configuration->version > known.version) {
      group.admitted = admits;
    }
    if (configuration->version <= known.version) return false;
    // Logs can shrink in a takeover and while the mode is off, and a gap in the numbers may hide the latter.
    const bool continues = !configuration->ended && configuration->takeovers == known.takeovers &&
                           (configuration->IsSuccessorOf(known) || configuration->term == known.term);
    group = {.newest = configuration,
             .voted = group.voted,
             .committed = continues ? group.committed : 0,
             .admitted = group.admitted};
    Index(group.newest);
    return true;
  }
  if (groups_.size() >= kMaxGroups) {
    absl::erase_if(groups_, [](const auto& entry) { return !entry.second.voted && entry.second.newest->ended; });
    absl::erase_if(newest_, [this](const auto& entry) { return !groups_.contains(entry.first); });
    std::erase_if(transferring_, [this](const NodeId& id) { return !groups_.contains(id); });
    if (groups_.size() >= kMaxGroups) return false;
  }
  groups_[configuration->group] = {.newest = configuration, .admitted = admits};
  Index(configuration);
  return true;
}

void Acceptor::Index(const ConfigurationPtr& newest) {
  ++learned_;
  newest_[newest->group] = newest;
  if (newest->transfers.empty()) {
    transferring_.erase(newest->group);
  } else {
    transferring_.insert(newest->group);
  }
}

ConfigurationPtr Acceptor::Newest(const NodeId& group) const {
  const auto found = newest_.find(group);
  return found == newest_.end() ? nullptr : found->second;
}

bool Acceptor::LearnCommitted(const Configuration& configuration, uint64_t offset) {
  const auto found = groups_.find(configuration.group);
  if (found == groups_.end()) return false;
  Group& group = found->second;
  const bool applies = group.newest->term == configuration.term || group.newest->IsSuccessorOf(configuration);
  if (group.newest->takeovers != configuration.takeovers) return false;
  if (!applies || group.newest->ended || offset <= group.committed) return false;
  group.committed = offset;
  return true;
}

uint64_t Acceptor::Committed(const NodeId& group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? 0 : found->second.committed;
}

void Acceptor::OnRestored(uint64_t token) {
  token_ = token;
  for (auto& [id, group] : groups_) group.admitted = false;
}

std::optional<Acceptor::Answer> Acceptor::Vote(const Message& request, const NodeId& self) {
  const auto found = groups_.find(request.configuration->group);
  if (found == groups_.end()) return std::nullopt;
  Group& group = found->second;
  if (group.newest->version != request.configuration->version) {
    return Answer{{proto::Paxos::DECIDED, group.newest}, /*after_save=*/false};
  }
  if (!group.newest->HasVoter(self) || (token_ != 0 && !group.admitted)) return std::nullopt;
  if (request.ballot < group.promised) {
    return Answer{{proto::Paxos::REJECT, group.newest, group.promised}, /*after_save=*/false};
  }
  group.voted = true;
  if (std::exchange(group.promised, request.ballot) != request.ballot) ++changes_;
  CHECK(group.accepted <= group.promised) << "rule 1: a promise is lower than an accepted ballot";
  if (request.step == proto::Paxos::PREPARE) {
    return Answer{{proto::Paxos::PROMISE, group.newest, request.ballot, group.accepted, group.value},
                  /*after_save=*/true};
  }
  if (std::exchange(group.accepted, request.ballot) != request.ballot) {
    CHECK(request.value != nullptr && request.value->IsSuccessorOf(*group.newest));
    group.value = request.value;
    ++changes_;
  }
  return Answer{{proto::Paxos::ACCEPTED, group.newest, request.ballot}, /*after_save=*/true};
}

void Acceptor::Save(proto::NodeState* state) const {
  state->set_voter_token(token_);
  for (const auto& [id, group] : groups_) {
    if (!group.voted && !group.admitted && group.committed == 0) continue;
    proto::AcceptorState* const out = state->add_acceptors();
    out->set_configuration(Serialize(*group.newest));
    out->set_promised_round(group.promised.round);
    out->set_promised_proposer(group.promised.proposer);
    out->set_accepted_round(group.accepted.round);
    out->set_accepted_proposer(group.accepted.proposer);
    out->set_committed(group.committed);
    out->set_admitted(group.admitted);
    if (group.value != nullptr) out->set_accepted_value(Serialize(*group.value));
  }
}

bool Acceptor::Load(const proto::NodeState& state) {
  token_ = state.voter_token();
  for (const proto::AcceptorState& in : state.acceptors()) {
    const Group group{.newest = Parse(in.configuration()),
                      .voted = true,
                      .promised = {in.promised_round(), in.promised_proposer()},
                      .accepted = {in.accepted_round(), in.accepted_proposer()},
                      .value = in.accepted_round() != 0 ? Parse(in.accepted_value()) : nullptr,
                      .committed = in.committed(),
                      .admitted = in.admitted()};
    if (group.newest == nullptr || groups_.size() >= kMaxGroups) return false;
    if (group.accepted > group.promised || group.promised.round > kMaxSavedCounter) return false;
    if (group.accepted.round != 0 && (group.value == nullptr || !group.value->IsSuccessorOf(*group.newest))) {
      return false;
    }
    if (!groups_.emplace(group.newest->group, group).second) return false;
    Index(group.newest);
  }
  return true;
}

}  // namespace skein::bus::quorum
