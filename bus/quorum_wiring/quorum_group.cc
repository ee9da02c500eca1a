#include "bus/quorum_wiring/quorum_group.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "glog/logging.h"

namespace skein::bus {
namespace {

using RestoreRole = quorum::SnapshotRestore::Role;

// The stages that both protocols have share their numbers.
Transfers ToRecordTransfers(const std::vector<quorum::Transfer>& transfers) {
  Transfers out;
  for (const quorum::Transfer& t : transfers) {
    using enum quorum::Transfer::Stage;
    const quorum::Transfer::Stage stage = t.stage == kImporting ? kExpected : t.stage;
    if (stage > kLeftOver) continue;
    out.push_back({t.id, static_cast<TransferStage>(stage), t.peer_group, t.slots, t.epoch});
  }
  return out;
}

std::string Summary(const quorum::Configuration& configuration) {
  if (configuration.ended) return "this shard has returned to asynchronous failover";
  const auto abbreviated = [](std::string* out, const NodeId& id) { out->append(id.Hex(), 0, 8); };
  const auto member = [&](std::string* out, const quorum::Member& m) { abbreviated(out, m.node); };
  return absl::StrCat("primary ", configuration.primary.Hex().substr(0, 8), ", in sync ",
                      absl::StrJoin(configuration.members, " ", member), ", voters ",
                      absl::StrJoin(configuration.voters, " ", abbreviated), ", ", CountSlots(configuration.slots),
                      " slots, ", configuration.transfers.size(), " transfers");
}

// Witnesses elect nobody in a governed group, but a majority of them must still declare nodes failed, and agree to
// their own replacement. Without that majority, no spare node would ever take the place of a lost replica.
void DismissLostWitnesses(const NodeTable& table, OwnState* own) {
  const std::vector<NodeId> witnesses = own->Witnesses();
  const auto lost = std::ranges::count_if(witnesses, [&](const NodeId& id) {
    const Node* const node = table.Find(id);
    return node == nullptr || !node->reachable();
  });
  if (2 * lost > std::ssize(witnesses)) own->SetElectorate(own->record().own_electorate(), {});
}

// Above this size, a restart of all nodes makes many groups hold elections and resolve collisions at the same time.
constexpr size_t kNodesWithFewDecisions = 32;

// The first epoch from `least` on that no other group chooses: each of n owners has its own remainder modulo n.
uint64_t EpochOfOwnRank(const NodeTable& table, const NodeId& group, uint64_t least) {
  uint64_t rank = 0, owners = 1;
  for (const auto& node : table.all()) {
    if (!node->owner() || node->record().shard_id == group) continue;
    ++owners;
    rank += node->record().shard_id < group;
  }
  return least + (rank + owners - least % owners) % owners;
}

}  // namespace

void QuorumGroup::Load(const proto::NodeState& state) {
  incarnation_ = state.incarnation();
  const proto::GroupConfiguration& saved = parts_.own->record().configuration();
  if (saved.ended()) return;
  const auto& own = parts_.own->record();
  restore_.OnLoad(saved.term(), own.primary_id().empty() ? std::optional(own.elected_epoch()) : std::nullopt);
}

NodeId QuorumGroup::id() const { return NodeId::FromBytes(parts_.own->record().shard_id()).value_or(NodeId()); }

bool QuorumGroup::governed() const {
  const quorum::ConfigurationPtr configuration = newest();
  return configuration != nullptr && !configuration->ended;
}

quorum::Member QuorumGroup::self() const {
  return {parts_.table->self()->id(), *folder_ == 0 ? 0 : Mix(*folder_ + *incarnation_) | 1};
}

void QuorumGroup::OnReport(const DataPlaneEvent& event) {
  const CopyReport& report = event.copies;
  // An idle primary sends something every quarter of the node timeout.
  flows_silent_ = event.healthy && event.data_age_ms > parts_.view->timeout_ms() / 2;
  if (!event.healthy || event.data_age_ms >= 0 || !report.whole) {
    unheard_since_ms_ = -1;
    closed_port_ = {};
  } else if (unheard_since_ms_ < 0) {
    unheard_since_ms_ = parts_.view->now_ms();
  }
  folder_ = report.folder;
  copy_kind_ = report.kind;
  whole_ = report.whole;
  reported_ = true;
  check_.OnReport(report);
  restore_.OnReport(report, parts_.options->unattended && governed() &&
                                (!parts_.options->no_failover || newest()->primary == self().node));
  intact_.OnReport(report);
  assertions_.OnReport(event, leader());
  if (!governed()) return;
  // Restarts before the mode was switched on may have raised the epochs of the logs. The next reign must outrank them.
  for (const LogTip& log : report.logs) {
    if (parts_.epochs->Plausible(log.epoch)) parts_.epochs->Observe(log.epoch);
  }
  if (!leader_.has_value() || leader_->saved().term != newest()->term) return;
  using Health = quorum::InSyncSet::Health;
  const Health stall = event.disk.only_stall ? Health::kDiskStalled : Health::kLoopsStalled;
  leader_->in_sync().OnReport(report, event.positions, report.replies_wait || !newest()->transfers.empty(),
                              event.healthy ? Health::kWell : stall);
  const uint64_t committed = leader_->in_sync().Committed(report.durable);
  assertions_.OnCommitted(committed, report, leader_->saved());
  parts_.consensus->ShareCommitted(newest(), committed);
}

void QuorumGroup::OnQuery(const Node& from) {
  if (from.record().shard_id != id() || querying_.size() >= quorum::kMaxMembers) return;
  if (std::ranges::count(querying_, from.id()) == 0) querying_.push_back(from.id());
}

void QuorumGroup::AnswerQueries(const CopyReport& report) {
  if (querying_.empty()) return;
  auto message = std::make_shared<proto::BusMessage>();
  const uint64_t term = leader_.has_value() ? leader_->saved().term : 0;
  quorum::CopyState state{self().copy, term, check_.shortened(), report.logs};
  restore_.Describe(&state);
  Encode(state, message->mutable_copy_state());
  for (const NodeId& id : std::exchange(querying_, {})) {
    const Node* const to = parts_.table->Find(id);
    if (to != nullptr) parts_.out->SendTo(*to, message);
  }
}

void QuorumGroup::OnAnswer(const NodeId& from, quorum::CopyState state) {
  restore_.OnAnswer(state);
  check_.OnAnswer(from, std::move(state));
}

void QuorumGroup::ConcludeRestore(RestoreRole role) {
  if (!restore_.Conclude(role)) return;
  parts_.out->Note(EventKind::kQuorum,
                   restore_.outcome() == PlacedSnapshot::kRestored
                       ? "the RDB file that was put into this node's directory is now the data of its shard"
                       : "the RDB file that was put into this node's directory is IGNORED, because its shard has kept "
                         "running or may have later writes. CLUSTER DOCTOR explains how to restore it");
}

void QuorumGroup::CheckCopy(const quorum::Configuration& configuration, bool cut_off) {
  const bool lost = lost_copy();
  for (const NodeId& id : check_.Tend(configuration, self().node, cut_off)) {
    auto message = std::make_shared<proto::BusMessage>();
    message->mutable_copy_query();
    if (const Node* to = parts_.table->Find(id); to != nullptr && to->link() != 0) parts_.out->SendTo(*to, message);
  }
  assertions_.OnVerdict(configuration, check_.verdict());
  restore_.Tend(configuration, self(), check_, parts_.consensus->groups().Committed(configuration.group));
  if (check_.verdict() == quorum::CopyCheck::Verdict::kVerified) {
    intact_.OnVerified(parts_.table->Find(configuration.primary));
    ConcludeRestore(RestoreRole::kReplica);
  } else if (check_.may_stand() && configuration.HasMember(self()) &&
             std::ranges::any_of(configuration.members, [&](const quorum::Member& m) { return check_.HasAllOf(m); })) {
    intact_.OnCorroborated();
  }
  if (lost || !lost_copy()) return;
  parts_.out->Note(EventKind::kQuorum,
                   "this copy has lost records, and cannot be elected until another node supplies them");
}

bool QuorumGroup::lost_copy() const {
  return reported_ && governed() &&
         (!newest()->HasMember(self()) || check_.verdict() == quorum::CopyCheck::Verdict::kShortened);
}

std::vector<QuorumStatus::RepairSource> QuorumGroup::RepairSources() const {
  std::vector<QuorumStatus::RepairSource> sources;
  if (!governed() || !(restarting_ || (candidate_.election_due() && newest()->HasMember(self())))) return sources;
  for (const NodeId& id : check_.sources()) {
    sources.push_back({id.empty() ? "" : id.Hex(), check_.source_end(sources.size())});
  }
  return sources;
}

void QuorumGroup::NoteGroup() {
  const NodeId before = std::exchange(group_, id());
  if (before.empty() || before == group_) return;
  // The data is about to be replaced, so it must not count as the same copy if the node ever returns.
  // The seed differs in each process, so a value that a crash has undone is not used again.
  incarnation_.Edit() += Mix(parts_.options->seed) | 1;
  candidate_.Resign();
  parts_.consensus->Withdraw();
  leader_.reset();
  recorded_ = nullptr;
  parts_.own->DropConfiguration();
}

void QuorumGroup::Obey() {
  NoteGroup();
  const quorum::ConfigurationPtr configuration = newest();
  if (configuration == nullptr) return;
  if (configuration != recorded_) WriteRecord(*configuration);
  // The winner of a takeover need not have been a member, so it also waits out what the members may have promised.
  if (recorded_ != nullptr && configuration->takeovers != recorded_->takeovers) parts_.out->Add(LeasePromiseEffect{});
  recorded_ = configuration;
  intact_.OnConfiguration(configuration, self());

  const bool primary = parts_.own->record().primary_id().empty();
  const bool promoted = promoted_term_ == configuration->term;
  if (candidate_.Won(*configuration) && ((promoted && !primary) || configuration->primary != self().node ||
                                         (!configuration->ended && !configuration->HasMember(self())))) {
    candidate_.Resign();
  }
  // A restart gives up the records that this copy lacks.
  const bool restarts =
      candidate_.Won(*configuration) && std::exchange(restart_takeovers_, std::nullopt) == configuration->takeovers;
  if (restarts) {
    assertions_.OnFounded(configuration->term);
    check_.Verify(configuration->term);
  }
  // The votes themselves may have brought the committed offset that this copy does not reach.
  if (candidate_.Won(*configuration) && !promoted && check_.shortened()) candidate_.Resign();
  if (!candidate_.Won(*configuration)) {
    leader_.reset();
    if (!configuration->ended) FollowPrimary(*configuration);
    return;
  }
  if (!promoted) {
    leader_.reset();
    if (restarts) {
      parts_.out->Add(Fact{.type = Fact::Type::kFailoverAsked,
                           .cause = FailoverCause::kLostData,
                           .reason = restart_restores_ ? "restored its shard from a snapshot"
                                                       : "started its shard again after every in-sync copy was lost"});
    }
    Promote(*configuration, /*recovers=*/restarts && !restart_restores_);
  }
  if (!configuration->ended) TakeSlots(*configuration);
  // The record of a new primary becomes visible only when the data plane has been promoted.
  const quorum::ConfigurationPtr& saved = parts_.table->self()->record().configuration;
  if (!parts_.own->started() || saved == nullptr || saved->term != configuration->term) return;
  if (!leader_.has_value()) leader_.emplace(parts_.view, parts_.consensus, self(), saved);
  leader_->OnSaved(saved);
}

void QuorumGroup::WriteRecord(const quorum::Configuration& configuration) {
  proto::GroupConfiguration encoded;
  Encode(configuration, &encoded);
  if (encoded.SerializeAsString() == parts_.own->record().configuration().SerializeAsString()) return;
  parts_.own->SetConfiguration(std::move(encoded));
  parts_.epochs->Observe(configuration.epoch);
  parts_.out->Note(EventKind::kQuorum,
                   absl::StrCat("configuration ", configuration.version.number, ": ", Summary(configuration)));
}

void QuorumGroup::Promote(const quorum::Configuration& configuration, bool recovers) {
  CHECK(configuration.primary == self().node && (configuration.ended || configuration.HasMember(self())))
      << "rule 3: only an elected member is promoted";
  assertions_.OnPromote(configuration);
  promoted_term_ = configuration.term;
  check_.Verify(configuration.term);
  slots_ = ToSet(configuration.slots);
  OwnState& own = *parts_.own;
  own.CancelRelease(slots_);
  own.set_standing_down(false);
  own.SetIntactHistory(intact_.Announcement(parts_.table->self()->record().intact_history));
  // A primary may hold slots that its group has given away since.
  const SlotSet stale = own.slots().kept() & ~slots_;
  const Node* const predecessor = own.PrimaryIn(*parts_.table);
  parts_.promotion->Cancel();
  const bool elected = configuration.epoch != configuration.version.generation;  // a takeover starts a generation
  ConcludeRestore(elected && !recovers ? RestoreRole::kPrimary : RestoreRole::kRecoveringPrimary);
  // After a restart, the data plane also asks every replica. Unlike CopyCheck, it can compare logs of different reigns.
  parts_.promotion->Win(
      {.epoch = configuration.epoch, .claims = slots_, .confirming = {}, .in_sync = elected && !recovers},
      predecessor != nullptr ? *predecessor : *parts_.table->self(),
      absl::StrCat("primary of configuration ", configuration.version.number));
  if (!elected) DismissLostWitnesses(*parts_.table, &own);
  if (stale.any()) parts_.membership->GiveUp(stale, {});
}

void QuorumGroup::TakeSlots(const quorum::Configuration& configuration) {
  OwnState& own = *parts_.own;
  if (Transfers transfers = ToRecordTransfers(configuration.transfers); transfers != own.transfers()) {
    own.ReplaceTransfers(std::move(transfers));
    parts_.dirty->push_to_all = true;
  }
  if (configuration.epoch > own.record().config_epoch())
    parts_.epochs->Set(configuration.epoch, "chosen by the voters");
  const SlotSet before = std::exchange(slots_, ToSet(configuration.slots));
  if (slots_ == before) return;
  own.Claim(slots_ & ~before);
  parts_.dirty->push_to_all = true;
  if (const SlotSet gone = own.slots().kept() & ~slots_; gone.any()) parts_.membership->GiveUp(gone, {});
}

// The role changes once the new primary serves, so that clients can be redirected to it. Until then the term alone
// keeps this node from serving or confirming anything.
void QuorumGroup::FollowPrimary(const quorum::Configuration& configuration) {
  OwnState& own = *parts_.own;
  Node* const primary = parts_.table->Find(configuration.primary);
  // The primary of an empty group has joined another, and nobody else may be able to end this one.
  if (primary != nullptr && configuration.slots.empty() && configuration.transfers.empty() &&
      own.record().primary_id() == primary->id().bytes() && primary->record().shard_id != configuration.group) {
    Node* const next = primary->record().primary() ? primary : parts_.table->PrimaryOf(*primary);
    if (next == nullptr || next->self || !next->record().primary()) return;
    return parts_.membership->Follow(next, absl::StrCat("its primary ", Name(*primary), " has left the empty shard"));
  }
  if (primary == nullptr || primary->self || own.record().primary_id() == primary->id().bytes() ||
      !parts_.view->Announced(configuration)) {
    return;
  }
  if (const SlotSet open = own.slots().kept(); open.any()) parts_.membership->GiveUp(open, {});
  if (own.slots().claimed().any()) return;
  if (own.record().primary_id().empty()) parts_.right->Replaced(parts_.table->self()->id());
  parts_.membership->Follow(primary, absl::StrCat("it is the primary of configuration ", configuration.version.number));
}

// Owners keep distinct epochs by the same rule as Elections::ResolveCollision. Other nodes route by epochs, so this
// one must also outrank a group that wrongly claims its slots.
uint64_t QuorumGroup::MinEpoch() {
  const uint64_t epoch = parts_.own->record().config_epoch();
  const uint64_t least = std::max(epoch, parts_.slots->intrusion.winning_epoch);
  const std::pair inputs(epoch, parts_.slots->rebuilds);
  if (inputs == without_collision_ && !parts_.dirty->owners) return least;
  const auto above = std::ranges::count_if(parts_.table->all(), [&](const auto& node) {
    return node->owner() && node->record().config_epoch == epoch && self().node < node->id();
  });
  if (above != 0 && slots_.any()) {
    // Groups that all moved just above the highest epoch would collide again, at the cost of a decision each time.
    if (parts_.table->size() > kNodesWithFewDecisions) {
      return EpochOfOwnRank(*parts_.table, id(), std::max(epoch + 1, parts_.slots->intrusion.winning_epoch));
    }
    return parts_.view->DistinctEpoch(id(), parts_.epochs->Max() + static_cast<uint64_t>(above));
  }
  if (above == 0) without_collision_ = inputs;
  return least;
}

void QuorumGroup::Restart(const std::vector<quorum::Member>& kept) {
  const quorum::ConfigurationPtr configuration = newest();
  restarting_ = true;
  CheckCopy(*configuration, /*cut_off=*/false);
  if (!whole_ || check_.verdict() == quorum::CopyCheck::Verdict::kComparing) return;
  const auto fetched = [this](const quorum::Member& member) { return check_.HasAllOf(member); };
  if (!kept.empty() && !(check_.may_stand() && std::ranges::any_of(kept, fetched))) return;
  restart_takeovers_ = configuration->takeovers + 1;
  restart_restores_ = false;
  candidate_.ProposeRestart(configuration, self(), kept);
}

void QuorumGroup::Propose(bool end) {
  restarting_ = false;
  const quorum::ConfigurationPtr configuration = newest();
  if (configuration == nullptr || configuration->ended || !parts_.own->started()) return;
  if (!candidate_.Won(*configuration)) {
    if (reported_) Stand(configuration);
    return;
  }
  if (!leader_.has_value()) return;
  leader_->in_sync().SetPolicy({parts_.options->unattended, parts_.options->min_replicas});
  for (const quorum::InSyncSet::Removal& removal :
       leader_->Tend({parts_.options->kept_replicas(), MinEpoch(), slots_ & ~parts_.own->slots().claimed(), end})) {
    const Node* const node = parts_.table->Find(removal.member.node);
    parts_.out->Note(EventKind::kQuorum,
                     absl::StrCat("proposes to remove ", node != nullptr ? Name(*node) : removal.member.node.Hex(),
                                  " from the in-sync set: it ", removal.reason));
    parts_.out->Add(Fact{.type = Fact::Type::kRemoving, .node = removal.member.node.Hex(), .reason = removal.reason});
  }
}

bool QuorumGroup::AwaitsBusyVoters() const {
  if (parts_.table->size() <= kNodesWithFewDecisions || leader_.has_value() || !governed() || lost_copy()) return false;
  const quorum::ConfigurationPtr configuration = newest();
  if (configuration->primary != self().node || parts_.table->self()->disk_faults->value_or(0) != 0) return false;
  if (parts_.view->HandicapsOf(self().node) != 0) return false;
  // A busy voter may not have completed its handshake yet, or may be a waiting primary itself.
  const auto runs = [&](const NodeId& id) {
    const Node* const voter = parts_.table->Find(id);
    return voter != nullptr && (!voter->pfail || voter->stalled_ms != 0) && !voter->has_disk_fault(kStateFileFails);
  };
  return std::cmp_greater_equal(std::ranges::count_if(configuration->voters, runs), configuration->majority());
}

bool QuorumGroup::IsCutOff(const NodeId& primary) {
  const Node* const node = parts_.table->Find(primary);
  if (node == nullptr || node->stalled_ms != 0) return false;
  if (flows_silent_) return true;
  if (unheard_since_ms_ < 0 || parts_.view->now_ms() - unheard_since_ms_ <= parts_.view->timeout_ms() / 4) return false;
  // The replica may just be in a long full synchronization.
  parts_.liveness->CheckPort(primary);
  if (const std::optional<bool> open = parts_.liveness->PortIsOpen(primary)) closed_port_ = *open ? NodeId() : primary;
  return closed_port_ == primary;
}

void QuorumGroup::Stand(const quorum::ConfigurationPtr& configuration) {
  const bool cut_off = IsCutOff(configuration->primary);
  parts_.promotion->watch().SetCutOff(cut_off || parts_.view->HandicapsOf(configuration->primary) == kPortUnreachable);
  CheckCopy(*configuration, cut_off);
  if (restore_.due()) {
    restart_takeovers_ = configuration->takeovers + 1;
    restart_restores_ = true;
    return candidate_.ProposeRestart(configuration, self(), /*kept=*/{});
  }
  const bool defers = restore_.defers() && !candidate_.forced(configuration->term);
  candidate_.Tend(configuration, {.self = self(),
                                  .whole = whole_ && check_.may_stand() && !defers,
                                  .automatic = !parts_.options->no_failover,
                                  .verified = check_.verdict() == quorum::CopyCheck::Verdict::kVerified,
                                  .cut_off = cut_off,
                                  .stranded = check_.stranded()});
}

void QuorumGroup::Found(quorum::Configuration first, bool takeover) {
  if (takeover) assertions_.OnTakeover(first);
  candidate_.Found(std::move(first), self());
  assertions_.OnFounded(newest()->term);
  check_.Verify(newest()->term);
  if (takeover) return;
  ConcludeRestore(RestoreRole::kPrimary);
  promoted_term_ = newest()->term;
  slots_ = ToSet(newest()->slots);
  leader_.reset();
}

Transfers QuorumGroup::ShownTransfers() const {
  if (leader_.has_value()) return ToRecordTransfers(leader_->slots().Effective(leader_->saved()));
  return parts_.table->self()->record().transfers;
}

}  // namespace skein::bus
