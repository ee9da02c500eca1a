#include "tests/sim/quorum_cluster.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/node_state.pb.h"

namespace skein::sim {

QuorumCluster::QuorumCluster(uint64_t seed, const bus::EngineOptions& options, int nodes, QuorumPlant plant)
    : options_(options),
      plant_(plant),
      world_(seed, options),
      oracle_(&world_, options.kept_replicas(), plant != QuorumPlant::kOutsiderStands),
      plane_(&world_, nodes, plant),
      jobs_(&world_, &plane_, nodes, plant),
      clients_(&world_, &plane_, &jobs_, &oracle_, plant),
      configured_(nodes, options.quorum) {
  world_.plane = &plane_;
  world_.configure = [this](int n, bus::EngineOptions* own) {
    own->quorum = configured_[n];
    own->unattended &= own->quorum;
    if (plant_ == QuorumPlant::kBelowMinimum) own->min_replicas = 0;
  };
  world_.closed_slots = [this](int n) { return bus::ToSet(SlotsOf(jobs_.Frozen(n) | jobs_.Given(n))); };
  world_.on_send = [this](int from, int to, bus::MessagePtr message) { return OnSend(from, to, std::move(message)); };
  world_.on_written = [this](const proto::NodeState& state) {
    proto::NodeRecord own;
    if (own.ParseFromString(state.own_record()) && own.has_configuration())
      oracle_.OnConfiguration(own.configuration());
  };
}

bus::MessagePtr QuorumCluster::OnSend(int from, int to, bus::MessagePtr message) {
  if (message->paxos().step() == proto::Paxos::ACCEPT && on_proposal) on_proposal(from);
  if (message->paxos().step() == proto::Paxos::DECIDED) oracle_.OnConfiguration(message->paxos().configuration());
  if (plant_ == QuorumPlant::kNone || world_.applied(to) == nullptr) return message;
  const bus::TopologyNode& receiver = world_.applied(to)->me();
  return Tamper(plant_, std::move(message), {*bus::NodeId::FromHex(receiver.id()), plane_.copy(to)},
                *bus::NodeId::FromHex(receiver.shard_id()));
}

void QuorumCluster::Configure(int n, bool quorum) {
  configured_[n] = quorum;
  world_.Log(absl::StrCat("write-commit of ", n, quorum ? " becomes quorum" : " is no longer quorum"));
  world_.Command(n, bus::SettingsCommand{options_.node_timeout_ms, options_.require_full_coverage, options_.no_failover,
                                         options_.replica_validity_factor, options_.migration_barrier,
                                         options_.allow_replica_migration, quorum, options_.min_replicas,
                                         options_.quorum_timeout_ms, quorum && options_.unattended});
}

void QuorumCluster::CheckMembers(int part) {
  const bus::quorum::Configuration* const keeper = oracle_.Keeper(part);
  if (keeper == nullptr) return;
  for (int n = 0; n < world_.size(); ++n) {
    if (std::ranges::count(keeper->members, plane_.copy(n), &bus::quorum::Member::copy) == 0) continue;
    // A damaged member cannot be elected. If it is, the clients notice.
    if (!plane_.damaged(n)) oracle_.CheckMember(n, part, plane_.OnDisk(n, part));
  }
}

void QuorumCluster::Pass(int64_t ms) {
  constexpr int64_t kStepMs = 4;
  for (; ms > 0 && world_.failure().empty(); ms -= kStepMs) {
    world_.Run(kStepMs);
    plane_.Step();
    clients_.Step();
    jobs_.Tend();
    for (int i = 0; i < kParts / 3; ++i) CheckMembers(next_checked_++ % kParts);
    while (!agenda_.empty() && agenda_.begin()->first <= world_.now()) agenda_.extract(agenda_.begin()).mapped()();
  }
}

void QuorumCluster::Await(const std::string& what, const std::function<std::string()>& wrong) {
  // The end of a link that was closed behind a cut is noticed after 30 s.
  for (int i = 0; i < 450; ++i) {
    if (!world_.failure().empty() || wrong().empty()) return;
    Pass(100);
  }
  world_.Broken(what + ": " + wrong());
}

std::string QuorumCluster::UnsettledGroup(const bus::Topology& t) const {
  if (!t.quorum.leading) return "is not elected";
  const auto group = std::ranges::find(t.quorum.groups, t.me().shard_id(), &bus::ShardConfiguration::shard_id);
  if (group == t.quorum.groups.end()) return "has no configuration";
  const size_t copies = std::ranges::count(t.nodes, group->shard_id, &bus::TopologyNode::shard_id);
  if (group->members.size() != copies || t.quorum.good_replicas != copies - 1) return "lacks an in-sync replica";
  if (!group->abstaining.empty()) return "has a voter that abstains";
  for (const bus::ShardConfiguration& other : t.quorum.groups) {
    const bool serves = other.primary != bus::kNobody && t.nodes[other.primary].slot_count != 0;
    if (serves && group->voters.size() > 1 && other.voters != group->voters) return "does not share its voters";
  }
  const size_t owners = std::ranges::count_if(t.nodes, [](const auto& node) { return node.slot_count != 0; });
  const size_t voters =
      std::min({bus::quorum::kMaxVoters, (t.nodes.size() - 1) | 1, owners >= 3 ? 2 * owners - 1 : SIZE_MAX});
  return group->voters.size() != voters || std::ranges::count(group->voters, bus::kNobody) != 0 ? "lacks a voter" : "";
}

std::string QuorumCluster::Unsettled() const {
  if (!agenda_.empty()) return "an action is still to come";
  if (!jobs_.idle()) return "a job still runs";
  if (std::string wrong = world_.Disagreement(); !wrong.empty()) return wrong;
  const bool on = configured_[0];
  for (int n = 0; n < world_.size(); ++n) {
    const bus::Topology* const t = world_.applied(n).get();
    std::string wrong;
    if (t == nullptr || t->slots_assigned != bus::kSlots) {
      wrong = "does not know all owners";
    } else if (t->quorum.state != (on ? bus::QuorumState::kOn : bus::QuorumState::kOff)) {
      wrong = absl::StrCat("is in state ", bus::QuorumStateName(t->quorum.state), ": ", t->quorum.waiting_for);
    } else if (!t->transfers.empty()) {
      wrong = absl::StrCat("has a transfer in stage ", static_cast<int>(t->transfers[0].stage));
    } else if (!t->me().primary && !plane_.connected(n)) {
      wrong = "is not connected to its primary";
    } else if (!on && t->quorum.governed) {
      wrong = "is still governed";
    } else if (on && t->me().slot_count != 0) {
      wrong = UnsettledGroup(*t);
    }
    if (!wrong.empty()) return absl::StrCat("node ", n, " ", wrong);
  }
  return "";
}

std::string QuorumCluster::LeftoverKeys() {
  for (int n = 0; n < world_.size(); ++n) {
    const bus::Topology& t = *world_.applied(n);
    // Its group may have been emptied and left while it was away (bus/quorum/README.md).
    if (t.me().primary && t.me().slot_count == 0 && !t.quorum.leading) unswept_groups_.insert(t.me().shard_id());
  }
  for (int n = 0; n < world_.size(); ++n) {
    const bus::Topology& t = *world_.applied(n);
    if (unswept_groups_.contains(t.me().shard_id())) continue;
    for (int p = 0; p < kParts; ++p) {
      const bus::NodeIndex owner = t.owner[FirstSlot(p)];
      if (plane_.Read(n, p) == 0 || (owner != bus::kNobody && t.nodes[owner].shard_id() == t.me().shard_id())) continue;
      return absl::StrCat("node ", n, " has a leftover key of part ", p);
    }
  }
  return "";
}

std::string QuorumCluster::Describe() const {
  std::string all;
  for (int n = 0; n < world_.size(); ++n) {
    absl::StrAppend(&all, "node ", n, " ", world_.id(n).substr(0, 8), ": ", world_.RecordOnDisk(n));
    if (const bus::TopologyPtr& t = world_.applied(n); t != nullptr) {
      absl::StrAppend(&all, "; group ", t->me().shard_id().substr(0, 8), t->quorum.governed ? " governed" : "",
                      t->quorum.leading ? " leading" : "", " term ", t->quorum.term % 1000, " awaits ",
                      t->quorum.awaited.size(), "; ", t->why_not_ok);
    }
    all += "\n";
  }
  return all;
}

}  // namespace skein::sim
