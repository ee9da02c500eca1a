#include "bus/quorum_wiring/quorum_commands.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "bus/quorum/voters.h"

namespace skein::bus {
namespace {

constexpr int64_t kDecisionMs = 5000;
constexpr int64_t kFoundWithinMs = 1000;  // the job repeats its request much sooner
constexpr int64_t kVerdictsEveryMs = 250;

// A primary that has stopped is suspected, but still votes.
bool IsAnswering(const Node& node) { return node.reachable() || (node.link() != 0 && node.stalled_ms != 0); }

bool HasAnsweringNode(const NodeTable& table, const NodeId& group) {
  return std::ranges::any_of(table.all(),
                             [&](const auto& n) { return n->record().shard_id == group && IsAnswering(*n); });
}

// A running node of a shard with slots that has no majority without `voter`, or null. With `restored_count`, the
// voters that have yet to be admitted count too.
const Node* NeedsVoteOf(const NodeTable& table, const quorum::Acceptor& groups, const Node& voter,
                        bool restored_count) {
  const auto in_force = [&](const Node& node) {
    const quorum::ConfigurationPtr c = groups.Newest(node.record().shard_id);
    return c != nullptr && !c->ended && !c->slots.empty() ? c : nullptr;
  };
  // A lost shard is given up by forgetting its nodes, and a node whose address has been reused does not return.
  if (voter.no_address || (in_force(voter) != nullptr && !HasAnsweringNode(table, voter.record().shard_id)))
    return nullptr;
  for (const auto& node : table.all()) {
    const quorum::ConfigurationPtr c = in_force(*node);
    if (c == nullptr || !c->HasVoter(voter.id()) || !IsAnswering(*node)) continue;
    const auto remains = [&](const NodeId& id) {
      const Node* const other = table.Find(id);
      return other != nullptr && other != &voter && IsAnswering(*other) &&
             (restored_count || c->Admits(other->record().voter_token));
    };
    if (2 * std::ranges::count_if(c->voters, remains) <= std::ssize(c->voters)) return node.get();
  }
  return nullptr;
}

}  // namespace

bool QuorumCommands::GovernsOwnerOf(uint16_t slot) const {
  const Node* const owner = slot < kSlots ? table_->At(slots_->owner[slot]) : nullptr;
  return owner != nullptr && Governed(*groups_, owner->record().shard_id);
}

SlotSet QuorumCommands::OwnSlots() const {
  return group_->governed() ? own_->slots().claimed() | ToSet(group_->newest()->slots) : own_->slots().claimed();
}

bool QuorumCommands::RefuseOrPostpone(const OperatorEvent& event) {
  Obstacle obstacle = FindObstacle(event.command);
  const auto* const reset = std::get_if<ResetCommand>(&event.command);
  if (reset != nullptr && obstacle.error.empty() && !(reset->has_keys && own_->record().primary_id().empty())) {
    departures_->Begin(*groups_);
    obstacle = FindObstacle(event.command);
  }
  if (obstacle.wait_ms != 0) {
    postponed_.push_back({event, clock_.now(), ToRanges(OwnSlots())});
    return true;
  }
  if (obstacle.error.empty()) return false;
  out_->Fail(event.request, std::move(obstacle.error));
  return true;
}

std::vector<OperatorEvent> QuorumCommands::TakeReady() {
  std::vector<OperatorEvent> ready;
  std::erase_if(postponed_, [&](const Postponed& postponed) {
    Obstacle obstacle = FindObstacle(postponed.event.command);
    if (clock_.now() - postponed.since_ms < obstacle.wait_ms) return false;
    // The command says that the node had no keys when it arrived.
    if (std::holds_alternative<ResetCommand>(postponed.event.command) && own_->record().primary_id().empty() &&
        (OwnSlots() & ~ToSet(postponed.slots)).any()) {
      obstacle.error = "TRYAGAIN This node has received slots while it prepared to leave, and was not reset";
    }
    if (obstacle.error.empty()) {
      ready.push_back(postponed.event);
    } else {
      out_->Fail(postponed.event.request, std::move(obstacle.error));
    }
    return true;
  });
  return ready;
}

QuorumCommands::Obstacle QuorumCommands::FindObstacle(const OperatorCommand& command) const {
  if (const auto* c = std::get_if<ForgetCommand>(&command)) return FindObstacle(*c);
  if (const auto* c = std::get_if<AddSlotsCommand>(&command)) {
    if (Obstacle obstacle = FindObstacle(*c); !obstacle.error.empty()) return obstacle;
  }
  if (const auto* c = std::get_if<DelSlotsCommand>(&command)) {
    for (const SlotRange range : c->ranges) {
      for (uint32_t slot = range.first; slot <= range.last && slot < kSlots; ++slot) {
        if (own_->slots().claimed()[slot] || !GovernsOwnerOf(static_cast<uint16_t>(slot))) continue;
        return {absl::StrCat("ERR With this write-commit mode, only its owner can delete slot ", slot,
                             ". If that shard is lost, use CLUSTER FORGET on its nodes")};
      }
    }
  }
  if (group_->governed()) {
    const bool flushes = std::holds_alternative<FlushSlotsCommand>(command);
    const bool changes_slots =
        std::holds_alternative<AddSlotsCommand>(command) || std::holds_alternative<DelSlotsCommand>(command) || flushes;
    if (changes_slots && own_->record().primary_id().empty() &&
        (group_->leader() == nullptr || group_->leader()->ending())) {
      // FLUSHSLOTS cannot wait, because the node may have keys afterwards.
      return {"TRYAGAIN This node is not the elected primary of its shard at the moment", flushes ? 0 : kDecisionMs};
    }
    if (std::string why = WhyNotLeave(command); !why.empty()) return {std::move(why)};
  }
  const bool departs = std::holds_alternative<ResetCommand>(command) && departures_->Waits(*groups_);
  return {"", departs ? VoterDepartures::kWaitMs : 0};
}

QuorumCommands::Obstacle QuorumCommands::FindObstacle(const AddSlotsCommand& c) const {
  if (const Node* const owner = OwnerToGiveUp(c)) {
    // The command does not wait for the confirmation, because its sender may have changed its mind by then.
    return {absl::StrCat("ERR No majority has confirmed the failure of ", Name(*owner),
                         " yet. If its shard is lost, try again when CLUSTER NODES flags all its nodes with fail"),
            HasFailedWhole(*owner) ? kDecisionMs : 0};
  }
  // A running shard may have deleted the slots just now.
  if (const Node* const holder = FindHolder(c.ranges))
    return {WhyNotAssign(c.ranges), holder->reachable() ? kDecisionMs : 0};
  if (!group_->governed() || group_->leader() == nullptr) return {};
  const std::vector<SlotRange> deleted = ToRanges(ToSet(group_->newest()->slots) & ~own_->slots().kept());
  if (std::ranges::none_of(c.ranges, [&](SlotRange range) { return Overlap(deleted, {range}); })) return {};
  return {"TRYAGAIN The voters of this shard have not yet accepted the deletion of these slots", kDecisionMs};
}

// Slots look unassigned when their primary is unknown, but its group may still hold their keys.
const Node* QuorumCommands::FindHolder(const std::vector<SlotRange>& slots) const {
  for (const auto& node : table_->all()) {
    const quorum::ConfigurationPtr holder = groups_->Newest(node->record().shard_id);
    if (holder == nullptr || holder->ended || holder->group == group_->id()) continue;
    for (const SlotRange range : slots) {
      if (range.first < kSlots && slots_->owner[range.first] == kNobody && Overlap(holder->slots, {range}))
        return node.get();
    }
  }
  return nullptr;
}

std::string QuorumCommands::WhyNotAssign(const std::vector<SlotRange>& slots) const {
  const Node* const holder = FindHolder(slots);
  if (holder == nullptr) return "";
  return absl::StrCat("ERR The slots belong to the shard of ", Name(*holder),
                      ". If that shard is lost, first use CLUSTER FORGET on all its nodes");
}

const Node* QuorumCommands::SilentOwnerOf(uint16_t slot) const {
  if (!GovernsOwnerOf(slot)) return nullptr;
  const Node* const owner = table_->At(slots_->owner[slot]);
  return HasAnsweringNode(*table_, owner->record().shard_id) ? nullptr : owner;
}

bool QuorumCommands::NoteDeletion(uint16_t slot) {
  if (!options_->unattended || !own_->record().primary_id().empty() || SilentOwnerOf(slot) == nullptr) return false;
  deleted_slot_ = slot;
  return true;
}

const Node* QuorumCommands::OwnerToGiveUp(const AddSlotsCommand& c) const {
  const bool adds_it = c.ranges.size() == 1 && c.ranges[0].first == deleted_slot_ && c.ranges[0].last == deleted_slot_;
  return adds_it ? SilentOwnerOf(*deleted_slot_) : nullptr;
}

// A node on the minority side of a partition must not give up a shard that is serving.
bool QuorumCommands::HasFailedWhole(const Node& owner) const {
  return owner.fail && std::ranges::all_of(view_->NodesOf(owner.record().shard_id),
                                           [this](const NodeId& id) { return view_->Suspected(id); });
}

std::vector<NodeId> QuorumCommands::TakeLostNodes() {
  if (deleted_slot_.has_value() && SilentOwnerOf(*deleted_slot_) == nullptr) deleted_slot_.reset();
  for (const Postponed& postponed : postponed_) {
    const auto* const add = std::get_if<AddSlotsCommand>(&postponed.event.command);
    const Node* const owner = add != nullptr ? OwnerToGiveUp(*add) : nullptr;
    if (owner == nullptr || !HasFailedWhole(*owner)) continue;
    std::vector<NodeId> nodes = view_->NodesOf(owner->record().shard_id);
    // The tool asks another primary next, which must not find the slots without an owner while it knows a replica.
    std::ranges::partition(nodes, [&](const NodeId& id) { return id != owner->id(); });
    return nodes;
  }
  return {};
}

QuorumCommands::Obstacle QuorumCommands::FindObstacle(const ForgetCommand& c) const {
  const Node* const node = table_->FindHex(c.id);
  if (node == nullptr || node->self) return {};
  if (node->owner() && node->reachable() && Governed(*groups_, node->record().shard_id)) {
    return {"ERR This node is a running primary with slots. Move its slots or stop it first"};
  }
  // Restored voters admit themselves once a dead node that they wait for has been forgotten.
  const Node* const dependent = NeedsVoteOf(*table_, *groups_, *node, options_->unattended && !IsAnswering(*node));
  if (dependent == nullptr) return {};
  // The shard may be about to replace a voter that was forgotten or has joined just before.
  const quorum::ConfigurationPtr theirs = groups_->Newest(dependent->record().shard_id);
  const std::vector<NodeId> due = quorum::ChooseVoters(*theirs, view_->EligibleVoters());
  const bool changing = due != theirs->voters || view_->TokensOf(due) != theirs->admitted;
  return {absl::StrCat("ERR The shard of ", Name(*dependent), " has no majority of voters without this node. ",
                       IsAnswering(*node) ? "Use CLUSTER DRAIN NODE on it first"
                                          : "Restart it, or see CLUSTER DOCTOR if it is lost"),
          changing && IsAnswering(*node) ? kDecisionMs : 0};
}

std::string QuorumCommands::WhyNotLeave(const OperatorCommand& command) const {
  const quorum::ConfigurationPtr configuration = group_->newest();
  if (!configuration->HasMember(group_->self()) || (configuration->slots.empty() && configuration->transfers.empty())) {
    return "";
  }
  const Node* const primary = table_->Find(configuration->primary);
  const bool suspected = primary == nullptr || primary->pfail;
  bool refused = false;
  if (const auto* replicate = std::get_if<ReplicateCommand>(&command)) {
    const Node* const to = replicate->id.has_value() ? table_->FindHex(*replicate->id) : nullptr;
    refused = (suspected || (!primary->self && primary->link() == 0)) &&
              (to == nullptr || to->record().shard_id != configuration->group);
  } else if (std::holds_alternative<ResetCommand>(command)) {
    // redis-cli resets a replica just after its primary has forgotten it and closed its links.
    refused = suspected;
  }
  return refused ? "ERR This replica may hold the last in-sync copy of its shard. Wait until the shard has a primary"
                 : "";
}

void QuorumCommands::AwaitFounding() { found_until_ms_ = clock_.now() + kFoundWithinMs; }

// Only a shard's voters move its slots, and they choose the epoch that this takes.
bool QuorumCommands::On(uint64_t request, const BumpEpochCommand&) {
  if (!census_->any_governed() && !group_->governed()) return false;
  // Kubernetes operators require the highest epoch of an empty primary before they give it slots.
  if (options_->unattended && !group_->governed() && own_->record().primary_id().empty() && OwnSlots().none())
    return false;
  out_->Reply(request, absl::StrCat("STILL ", own_->record().config_epoch()));
  return true;
}

bool QuorumCommands::On(uint64_t request, const TransferCommand& c) {
  const Node* const peer = table_->FindHex(c.peer_id);
  const bool peer_governed = peer != nullptr && Governed(*groups_, peer->record().shard_id);
  if (!group_->governed() && !peer_governed) return false;
  std::string error = Step(c, peer);
  error.empty() ? out_->Reply(request) : out_->Fail(request, std::move(error));
  return true;
}

std::string QuorumCommands::Step(const TransferCommand& c, const Node* peer) {
  constexpr char kChanged[] = "ERR the primary of this shard or its write-commit mode has changed during the migration";
  const std::optional<NodeId> id = NodeId::FromHex(c.id);
  if (!id.has_value()) return "ERR invalid migration name";
  quorum::Leader* const leader = group_->governed() ? group_->leader() : nullptr;
  if (c.step == TransferStep::kDoubt) {
    if (leader != nullptr) leader->slots().Abandon(*id);
    return "";
  }
  if (!own_->record().primary_id().empty()) return "ERR Slot migration can only be used on primary nodes.";
  if (c.step == TransferStep::kExpect && (leader == nullptr || leader->ending())) {
    if (FindTransfer(own_->transfers(), *id) != nullptr) return kChanged;
    AwaitFounding();
    return "TRYAGAIN the write-commit mode is not in force for the target yet";
  }
  if (leader == nullptr || leader->ending() || (c.step != TransferStep::kExpect && c.term != leader->saved().term)) {
    return kChanged;
  }
  if (c.step == TransferStep::kSwept) {
    leader->slots().Swept(leader->saved(), *id);
    return "";
  }
  const auto bad = [](SlotRange r) { return r.first > r.last || r.last >= kSlots; };
  if (c.slots.empty() || std::ranges::any_of(c.slots, bad)) return "ERR Invalid or out of range slot";
  if (peer == nullptr) return absl::StrCat("TRYAGAIN Unknown node ", c.peer_id);
  if (!peer->record().primary() || peer->record().shard_id == group_->id()) {
    return absl::StrCat("ERR ", Name(*peer), " is not the primary of another shard");
  }
  const SlotSet slots = ToSet(c.slots);
  quorum::Transfer transfer;
  transfer.id = *id;
  transfer.peer_group = peer->record().shard_id;
  transfer.slots = ToRanges(slots);
  if (c.step == TransferStep::kExpect) return leader->slots().Expect(leader->saved(), std::move(transfer));
  if ((slots & ~own_->slots().kept()).any()) return "TRYAGAIN the slots do not belong to this node";
  if (c.step == TransferStep::kMayGive) return leader->slots().MayGive(leader->saved(), transfer);
  return leader->slots().Give(leader->saved(), std::move(transfer));
}

bool QuorumCommands::AddSlots(uint64_t request, const SlotSet& slots) {
  if (!group_->governed() || group_->leader() == nullptr) return false;
  group_->leader()->slots().Add(slots);
  waiting_.push_back({request, slots, /*add=*/true, clock_.now() + kDecisionMs});
  return true;
}

std::vector<Waiting> QuorumCommands::DeleteSlots(uint64_t request, const SlotSet& slots) {
  if (!group_->governed()) return {{request, "OK"}};
  waiting_.push_back({request, slots, /*add=*/false, clock_.now() + kDecisionMs});
  return {};
}

void QuorumCommands::Tend() {
  std::erase_if(waiting_, [&](const SlotRequest& r) {
    const Record& record = table_->self()->record();
    const quorum::ConfigurationPtr& saved = record.configuration;
    const bool decided =
        saved != nullptr && !saved->ended && (r.slots & (r.add ? ~ToSet(saved->slots) : ToSet(saved->slots))).none();
    // A node without peers leaves its cluster and its group with its last slot.
    const bool dissolved = !r.add && saved == nullptr && table_->size() == 1 && record.claims.empty();
    if (decided || dissolved) {
      out_->Reply(r.request);
      return true;
    }
    if (clock_.now() < r.until_ms) return false;
    out_->Fail(r.request, "INDOUBT The voters of this shard have not decided in time. See CLUSTER DOCTOR");
    return true;
  });
  if (group_->governed() && group_->leader() != nullptr && clock_.now() >= next_verdicts_ms_) AbortUngovernedImports();
}

// This group may have got its first configuration while a migration from it ran under the other protocol. It had given
// no slots then, and will give none by that protocol. There, the owner of the slots decides, even if the import names
// a former owner.
void QuorumCommands::AbortUngovernedImports() {
  next_verdicts_ms_ = clock_.now() + kVerdictsEveryMs;
  if (group_->leader()->in_sync().FailedForMs() >= 0) return;  // it may have been replaced
  for (const auto& node : table_->all()) {
    for (const Transfer& theirs : node->record().transfers) {
      if (theirs.stage != TransferStage::kInDoubt ||
          slots_->owner[theirs.slots.front().first] != table_->self()->index ||
          AnyGiven(own_->transfers(), theirs.slots) || Governed(*groups_, node->record().shard_id)) {
        continue;
      }
      auto message = std::make_shared<proto::BusMessage>();
      message->mutable_transfer_verdict()->set_id(theirs.id.Bytes());
      out_->SendTo(*node, std::move(message));
    }
  }
}

}  // namespace skein::bus
