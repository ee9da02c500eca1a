#include "tests/sim/quorum_plants.h"

#include <algorithm>
#include <memory>
#include <string>

#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::sim {
namespace {

void AddMember(const bus::quorum::Member& member, const bus::NodeId& group, proto::GroupConfiguration* configuration) {
  const auto listed = [&](const auto& m) { return m.node() == member.node.bytes(); };
  if (configuration->group() != group.bytes() || std::ranges::any_of(configuration->members(), listed)) return;
  proto::GroupConfiguration::Member* const added = configuration->add_members();
  added->set_node(member.node.Bytes());
  added->set_copy(member.copy);
}

}  // namespace

const char* Name(QuorumPlant plant) {
  static constexpr const char* kNames[] = {"none",
                                           "1-hidden-votes",
                                           "1-forgotten-votes",
                                           "2-commits-alone",
                                           "2-confirms-unsynced",
                                           "2-commits-unsynced",
                                           "3-outsider-stands",
                                           "4-answers-old-primary",
                                           "4-any-term",
                                           "5-drops-silent",
                                           "5-below-minimum",
                                           "6-awaits-members-only",
                                           "6-one-shard-behind",
                                           "7-keeps-copy-id",
                                           "8-serves-unelected",
                                           "8-trusts-inherited",
                                           "9-no-probe",
                                           "9-no-promise",
                                           "9-reads-uncommitted",
                                           "10-no-freeze",
                                           "10-import-uncommitted",
                                           "10-serves-given",
                                           "10-sweeps-in-doubt",
                                           "11-side-door",
                                           "12-denies-doubt",
                                           "13-compares-nothing",
                                           "13-forgets-synced",
                                           "14-restored-votes"};
  static_assert(std::size(kNames) == static_cast<size_t>(QuorumPlant::kLast) + 1);
  return kNames[static_cast<size_t>(plant)];
}

bus::MessagePtr Tamper(QuorumPlant plant, bus::MessagePtr message, const bus::quorum::Member& receiver,
                       const bus::NodeId& group) {
  const bool hides = plant == QuorumPlant::kHiddenVotes && message->paxos().step() == proto::Paxos::PROMISE;
  const bool adds = plant == QuorumPlant::kOutsiderStands && receiver.copy != 0;
  if (!hides && !adds) return message;
  auto changed = std::make_shared<proto::BusMessage>(*message);
  if (hides) {
    changed->mutable_paxos()->clear_accepted();
    changed->mutable_paxos()->clear_value();
  } else if (changed->has_paxos()) {
    AddMember(receiver, group, changed->mutable_paxos()->mutable_configuration());
  } else if (changed->has_records()) {
    for (std::string& bytes : *changed->mutable_records()->mutable_record()) {
      proto::NodeRecord record;
      if (!record.ParseFromString(bytes) || !record.has_configuration() || record.id() == receiver.node.bytes())
        continue;
      AddMember(receiver, group, record.mutable_configuration());
      bytes = record.SerializeAsString();
    }
  }
  return changed;
}

void Tamper(QuorumPlant plant, proto::NodeState* state) {
  if (plant == QuorumPlant::kForgottenVotes) state->clear_acceptors();
  proto::NodeRecord own;
  if (plant != QuorumPlant::kSideDoor || !own.ParseFromString(state->own_record()) || !own.primary_id().empty()) return;
  // In a group of its own, no configuration binds it.
  own.clear_configuration();
  own.set_shard_id(own.id());
  own.set_config_epoch(state->current_epoch() + 100);
  own.set_version(own.version() + 1);
  state->set_own_record(own.SerializeAsString());
}

}  // namespace skein::sim
