#include "bus/engine/audit.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "bus/engine/core.h"

namespace skein::bus {
namespace {

// Removes the fields that need no write of their own (bus/README.md), and the acceptors, which HasSavedVote compares.
std::string AuditedBytes(proto::NodeState state, bool holds) {
  state.clear_format();
  state.clear_promises();
  state.clear_formed_cluster();
  state.clear_hold_ms();
  if (!holds) state.clear_hold_for();
  state.clear_acceptors();
  for (proto::KnownNode& node : *state.mutable_nodes()) node.clear_ip();
  return state.SerializeAsString();
}

bool HasSavedVote(const proto::NodeState& saved, const proto::AcceptorState& acceptor) {
  const auto vote = [](const proto::AcceptorState& a) {
    return std::tuple(a.configuration(), a.promised_round(), a.promised_proposer(), a.accepted_round(),
                      a.accepted_proposer(), a.accepted_value());
  };
  return acceptor.promised_round() == 0 || std::any_of(saved.acceptors().begin(), saved.acceptors().end(),
                                                       [&](const auto& a) { return vote(a) == vote(acceptor); });
}

// Returns the part of `saved` that is outdated, or null.
const char* FindUnsaved(const proto::NodeState& saved, const proto::NodeState& present) {
  if (saved.own_record() != present.own_record()) return "the own record";
  if (saved.current_epoch() != present.current_epoch()) return "the current epoch";
  for (const proto::AcceptorState& acceptor : present.acceptors()) {
    if (!HasSavedVote(saved, acceptor)) return "a Paxos vote";
  }
  const bool holds = !present.hold_for().empty();
  return AuditedBytes(saved, holds) != AuditedBytes(present, holds) ? "the node state" : nullptr;
}

// Returns the part of `a` that differs from `b`, or null. Sampled values (bus/README.md) are not compared.
const char* FindUnpublished(const Topology& a, const Topology& b) {
  const auto differ = [](const auto& x, const auto& y, auto fields) {
    return !std::equal(x.begin(), x.end(), y.begin(), y.end(),
                       [&](const auto& p, const auto& q) { return fields(p) == fields(q); });
  };
  const auto record = [](const TopologyNode& n) {
    return std::tie(n.id(), n.shard_id(), n.ip(), n.hostname(), n.name(), n.zone(), n.port, n.tls_port, n.bus_port,
                    n.primary, n.primary_index, n.no_failover, n.stage, n.leaving, n.witness, n.config_epoch);
  };
  const auto health = [](const TopologyNode& n) {
    return std::tuple(n.pfail, n.fail, n.no_address, n.forgot_us, n.loading, n.link_up && !n.handshake, n.cannot_save,
                      n.traits);
  };
  const auto move = [](const SlotMove& m) { return std::tie(m.slot, m.peer_id); };
  const auto transfer = [](const SlotTransfer& t) { return std::tie(t.id, t.stage, t.slots); };
  const auto voters = [](const NamedElectorate& e) { return std::tie(e.primary, e.voters); };
  const auto lost = [](const LostShardStatus& s) { return std::tie(s.primary, s.obstacle); };
  const auto group = [](const ShardConfiguration& c) {
    return std::tie(c.shard_id, c.number, c.takeovers, c.primary, c.members, c.voters, c.abstaining);
  };
  const auto status = [](const Topology& t) {
    return std::tuple(t.ok, t.why_not_ok, t.size, t.why_not_candidate, t.lost_shards_replaced, t.state_file_error,
                      t.restore_token, t.readmission_waits_for, t.bootstrap_conflict.has_value(), t.second_cluster_node,
                      t.cluster_restored, t.transfers_committed);
  };
  if (differ(a.nodes, b.nodes, record)) return "a member";
  if (differ(a.nodes, b.nodes, health)) return "the health of a member";
  if (a.owner != b.owner) return "the slot map";
  if (a.current_epoch != b.current_epoch) return "the current epoch";
  for (const auto moves :
       {&Topology::migrating, &Topology::importing, &Topology::primary_migrating, &Topology::primary_importing}) {
    if (differ(a.*moves, b.*moves, move)) return "a key-by-key migration";
  }
  if (differ(a.transfers, b.transfers, transfer)) return "a transfer";
  if (differ(a.electorates, b.electorates, voters)) return "an electorate";
  if (differ(a.lost_shards, b.lost_shards, lost)) return "a lost shard";
  if (differ(a.quorum.groups, b.quorum.groups, group)) return "a configuration";
  if (!SameOwnStatus(a.quorum, b.quorum)) return "the quorum status";
  return status(a) != status(b) ? "the cluster status" : nullptr;
}

}  // namespace

void EngineAudit::Observe(const Effect& effect) {
  if (const auto* persist = std::get_if<PersistEffect>(&effect)) saved_ = persist->state;
  if (const auto* publish = std::get_if<PublishEffect>(&effect)) published_ = publish->topology;
}

absl::Status EngineAudit::Check(const Engine& engine) const {
  const auto& core = static_cast<const EngineCore&>(engine);
  if (saved_ != nullptr && !core.dirty_.Has(Dirty::kAnySave)) {
    proto::NodeRecord own = core.own_.record();
    WriteSlots(core.own_.slots().claimed(), &own);
    WriteTransfers(core.own_.transfers(), &own);
    if (const char* const part = FindUnsaved(*saved_, *core.persistence_.Build(own))) {
      return absl::InternalError(absl::StrCat(part, " has changed, but no write is scheduled"));
    }
  }
  if (published_ == nullptr || core.builder_.pending()) return absl::OkStatus();
  const TopologyPtr present = core.builder_.Build();
  const char* part = FindUnpublished(*published_, *present);
  // A new cluster ID is published when it is durable.
  const bool durable = core.table_.self()->record().cluster == core.own_.cluster();
  if (durable && published_->cluster_id != present->cluster_id) part = "the cluster ID";
  if (part == nullptr) return absl::OkStatus();
  return absl::InternalError(absl::StrCat(part, " has changed, but no snapshot is scheduled"));
}

}  // namespace skein::bus
