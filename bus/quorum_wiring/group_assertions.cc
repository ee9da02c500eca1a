#include "bus/quorum_wiring/group_assertions.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>
#include <variant>

#include "glog/logging.h"

namespace skein::bus {
namespace {

bool SumReaches(const std::vector<uint64_t>& lsns, uint64_t offset) {
  for (const uint64_t lsn : lsns) offset -= std::min(offset, lsn);
  return offset == 0;
}

// Whether no other transfer of `configuration` has the ID or a slot of `transfer`.
bool IsUnambiguous(const quorum::Transfer& transfer, const quorum::Configuration& configuration) {
  return std::ranges::count_if(configuration.transfers, [&](const quorum::Transfer& other) {
           return other.id == transfer.id || Overlap(other.slots, transfer.slots);
         }) == 1;
}

}  // namespace

// ---- Inputs

void GroupAssertions::OnReport(const DataPlaneEvent& event, const quorum::Leader* leader) {
  const CopyReport& report = event.copies;
  reported_.folder = report.folder;
  reported_.highest_probe = std::max(reported_.highest_probe, report.probe);
  reported_.shortened = report.shortened;
  uint64_t offset = 0;
  for (const LogTip& log : report.logs) offset += log.end;
  if (!report.logs.empty()) reported_.offset = offset;
  if (leader == nullptr) return;
  for (auto& [copy, progress] : awaited_copies_) {
    std::vector<uint64_t>& goal = progress.goal;
    if (goal.empty()) goal = event.positions;
    progress.caught_up |= goal.size() != event.positions.size();  // such positions cannot be compared
    if (progress.caught_up) continue;
    for (size_t i = 0; i < goal.size(); ++i) goal[i] = std::min(goal[i], event.positions[i]);
    for (const ReplicaReport& replica : report.replicas) {
      progress.caught_up |= replica.copy == copy && replica.term == leader->saved().term &&
                            std::ranges::equal(replica.durable, goal, std::greater_equal<>());
    }
  }
}

void GroupAssertions::OnTopologyApplied(const quorum::Leader* leader) {
  std::map<uint64_t, AwaitedCopy> before = std::exchange(awaited_copies_, {});
  if (leader == nullptr) return;
  for (const uint64_t copy : leader->in_sync().awaited()) awaited_copies_[copy] = before[copy];
}

void GroupAssertions::OnCopyState(const proto::CopyState& state) {
  compared_.knows_primary |= state.leads_term() == compared_.term;
}

// ---- The end of a step

void GroupAssertions::OnObeyed(const NodeId& group, const quorum::Member& self, const quorum::Leader* leader) {
  if (self.copy != 0 && self.copy == obeyed_.self.copy && !obeyed_.group.empty()) {
    CHECK(reported_.folder == obeyed_.folder) << "rule 7: a new data folder keeps the copy ID";
    CHECK(group == obeyed_.group) << "rule 7: a copy keeps its ID in another group";
  }
  const quorum::Proposer* const proposer = consensus_->proposer();
  obeyed_ = {group, self, reported_.folder, proposer != nullptr ? proposer->wanted() : nullptr,
             proposer != nullptr && proposer->offered()};
  if (leader == nullptr) {
    saved_ = {};
    return;
  }
  if (const quorum::ConfigurationPtr& saved = table_->self()->record().configuration) {
    saved_ = std::max(saved_, saved->version);
  }
  CHECK(leader->saved().version <= saved_) << "rule 4: a primary acts on a configuration that is not saved";
  const quorum::ConfigurationPtr newest = consensus_->groups().Newest(group);
  if (newest == nullptr) return;
  CHECK(leader->saved().term == newest->term) << "rule 4: a replaced primary still leads";
  CHECK(newest->term == own_term_) << "rule 8: a process leads without having been elected";
}

void GroupAssertions::OnProposed(const quorum::Leader* leader) {
  const quorum::Proposer* const proposer = consensus_->proposer();
  if (proposer == nullptr || proposer->wanted() == nullptr || proposer->wanted() == obeyed_.proposal) return;
  const quorum::Configuration& base = proposer->base();
  const quorum::Configuration& next = *proposer->wanted();
  if (base.group != obeyed_.group) return;
  CHECK(next.primary == obeyed_.self.node) << "rule 3: a node proposes for another primary";
  if (next.term != base.term) {
    own_term_ = next.term;
    return CheckElection(base, next);
  }
  CHECK(leader != nullptr) << "rule 3: a node proposes a change without leading";
  CHECK(!obeyed_.offered || obeyed_.proposal == nullptr || obeyed_.proposal->term != next.term)
      << "rule 3: a primary proposes two changes at a time";
  if (!next.ended) CheckMembers(base, next);
  CheckTransfers(base, next, *leader);
}

void GroupAssertions::CheckElection(const quorum::Configuration& base, const quorum::Configuration& next) const {
  quorum::Configuration expected = base.Successor();
  expected.primary = next.primary;
  expected.term = next.term;
  expected.epoch = next.epoch;
  if (next.takeovers != base.takeovers) {  // see shard_restart.h
    ++expected.takeovers;
    expected.members.assign(1, obeyed_.self);
  } else if (!base.HasMember(obeyed_.self) && next.HasMember(obeyed_.self)) {
    const auto kept = [&](const quorum::Member& member) { return base.HasMember(member); };
    CHECK(base.primary == next.primary && std::ranges::any_of(next.members, kept))
        << "rule 7: a new copy stands without an intact member";
    CheckNotShortened();
    expected.members = next.members;
  } else {
    CHECK(base.HasMember(obeyed_.self)) << "rule 7: a node stands with a copy that is not the member";
    CheckNotShortened();
  }
  CHECK(next == expected) << "rule 3: an election changes more than the primary, term and epoch";
}

void GroupAssertions::CheckMembers(const quorum::Configuration& base, const quorum::Configuration& next) const {
  std::set<std::pair<NodeId, uint64_t>> removed;  // `base` may list a member twice
  for (const quorum::Member& member : base.members) {
    if (!next.HasMember(member)) removed.emplace(member.node, member.copy);
  }
  CHECK(removed.empty() || base.members.size() - removed.size() > options_->kept_replicas())
      << "rule 5: a removal leaves fewer than min-replicas-to-write replicas";
  for (const quorum::Member& member : next.members) {
    if (base.HasMember(member)) continue;
    CHECK(awaited_copies_.contains(member.copy)) << "rule 6: a copy is proposed before every loop waits for it";
    CHECK(awaited_copies_.at(member.copy).caught_up)
        << "rule 6: a copy is proposed before it has synced all earlier records";
  }
}

void GroupAssertions::CheckTransfers(const quorum::Configuration& base, const quorum::Configuration& next,
                                     const quorum::Leader& leader) const {
  using enum quorum::Transfer::Stage;
  const std::vector<quorum::Transfer> obeyed = leader.slots().Effective(base);
  for (const quorum::Transfer& transfer : next.transfers) {
    if (transfer.stage != kGiven || base.FindTransfer(transfer.id) != nullptr) continue;
    CHECK(std::ranges::count(obeyed, transfer.id, &quorum::Transfer::id) != 0)
        << "rule 10: the source gives slots that it still serves";
  }
  for (const quorum::Transfer& before : base.transfers) {
    const quorum::Transfer* const after = next.FindTransfer(before.id);
    const quorum::ConfigurationPtr peer = consensus_->groups().Newest(before.peer_group);
    const quorum::Transfer* const theirs = peer != nullptr ? peer->FindTransfer(before.id) : nullptr;
    if (after == nullptr) {
      CHECK(!before.incoming() || (theirs != nullptr && theirs->stage == kGiven))
          << "rule 10: the target takes slots that were not given";
      continue;
    }
    const bool deletes = after->stage == kLeftOver && before.stage != kLeftOver;
    if (!deletes || !IsUnambiguous(before, base) || !IsUnambiguous(before, next)) continue;
    if (!cluster_->HasNodes(before.peer_group)) continue;  // an operator has given that group up
    if (!before.incoming()) {
      CHECK(peer != nullptr && peer->version > before.peer_version && theirs == nullptr)
          << "rule 10: the source deletes keys before the target owns them";
    } else if (!Overlap(base.slots, before.slots) && !Overlap(next.slots, before.slots)) {
      CHECK(peer != nullptr && (peer->ended || (theirs != nullptr && theirs->stage == kAborted)))
          << "rule 10: the target discards keys before the source has aborted";
    }
  }
}

void GroupAssertions::OnStatus(const QuorumStatus& status, const quorum::Leader* leader) const {
  if (status.term == 0) return;
  const quorum::ConfigurationPtr& saved = table_->self()->record().configuration;
  CHECK(saved != nullptr && saved->term == status.term) << "rule 4: flows name a term that is not saved";
  if (leader == nullptr) return;
  const auto awaited = [&](const quorum::Member& member) {
    return member.node == obeyed_.self.node || std::ranges::count(status.awaited, member.copy) != 0;
  };
  const quorum::Configuration& base = leader->saved();
  const quorum::Proposer* const proposer = consensus_->proposer();
  const quorum::Configuration* next = proposer != nullptr ? proposer->wanted().get() : nullptr;
  if (next == nullptr || next->term != base.term || !next->IsSuccessorOf(base)) next = &base;
  for (const quorum::Member& member : base.members) {
    CHECK(awaited(member)) << (next->HasMember(member) ? "rule 2: replies do not wait for every member"
                                                       : "rule 5: replies skip a member before its removal is saved");
  }
  CHECK(std::ranges::all_of(next->members, awaited)) << "rule 6: replies do not wait for a proposed member";
}

// ---- Other decisions

void GroupAssertions::OnVerdict(const quorum::Configuration& newest, quorum::CopyCheck::Verdict verdict) {
  compared_ = {newest.group, newest.term, compared_.knows_primary && compared_.term == newest.term,
               verdict == quorum::CopyCheck::Verdict::kVerified};
  CHECK(!compared_.verified || compared_.knows_primary)
      << "rule 13: a copy is verified without the primary of the newest term";
}

void GroupAssertions::CheckNotShortened() const {
  if (compared_.verified) return;
  CHECK(!reported_.shortened) << "rule 13: a candidate has less than it had synced";
  CHECK(reported_.offset.value_or(UINT64_MAX) >= consensus_->groups().Committed(compared_.group))
      << "rule 13: a candidate has less than the committed offset";
}

void GroupAssertions::OnPromote(const quorum::Configuration& configuration) {
  CheckNotShortened();
  compared_ = {compared_.group, configuration.term, /*knows_primary=*/true, /*verified=*/true};
}

void GroupAssertions::OnTakeover(const quorum::Configuration& first) const {
  const quorum::ConfigurationPtr last = consensus_->groups().Newest(first.group);
  CHECK(last == nullptr || last->ended || first.version.generation > last->version.generation)
      << "rule 11: a takeover does not start a new generation";
}

void GroupAssertions::OnFounded(uint64_t term) {
  own_term_ = term;
  compared_ = {compared_.group, term, /*knows_primary=*/true, /*verified=*/true};
}

void GroupAssertions::OnCommitted(uint64_t offset, const CopyReport& report, const quorum::Configuration& saved) const {
  CHECK(SumReaches(report.durable, offset)) << "rule 2: a record is committed before the primary has synced it";
  for (const quorum::Member& member : saved.members) {
    if (member.node == table_->self()->id()) continue;
    const ReplicaReport* last = nullptr;
    for (const ReplicaReport& replica : report.replicas) {
      if (replica.copy == member.copy && replica.term == saved.term &&
          NodeId::FromHex(replica.node_id) == member.node) {
        last = &replica;
      }
    }
    CHECK(last == nullptr || SumReaches(last->durable, offset))
        << "rule 2: a record is committed before a member has synced it";
  }
}

void GroupAssertions::OnProbeAnswered(const NodeId& group, const NodeId& to, const proto::CopyState& answer) const {
  const quorum::ConfigurationPtr newest = consensus_->groups().Newest(group);
  CHECK(newest != nullptr && newest->primary == to && newest->term == answer.follows_term())
      << "rule 9: a replica answers the probe of a replaced primary";
}

void GroupAssertions::OnProbeCounted(const ProbeAnsweredEffect& answer, const quorum::Leader& leader) const {
  CHECK(answer.term == leader.saved().term) << "rule 9: an answer from another term confirms a read";
  CHECK(answer.probe <= reported_.highest_probe) << "rule 9: an answer confirms a later read";
}

void GroupAssertions::OnAllowed(const OperatorCommand& command, bool governed) {
  if (!governed) return;
  CHECK(!std::holds_alternative<BumpEpochCommand>(command)) << "rule 11: BUMPEPOCH is allowed";
  const auto* const set = std::get_if<SetSlotCommand>(&command);
  CHECK(set == nullptr || set->slot >= kSlots) << "rule 11: key-by-key migration bypasses the voters";
}

void GroupAssertions::OnFailover(const FailoverCommand& command, bool governed) {
  CHECK(!governed || command.kind != FailoverKind::kTakeover || command.accept_data_loss)
      << "rule 11: TAKEOVER is allowed without ACCEPT-DATA-LOSS";
}

}  // namespace skein::bus
