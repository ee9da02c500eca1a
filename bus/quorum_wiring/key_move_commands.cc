#include "bus/quorum_wiring/key_move_commands.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "bus/quorum/key_moves.h"

namespace skein::bus {
namespace {

using MoveStage = quorum::Transfer::Stage;

// These apply unless the command has a TIMEOUT. STABLE may have to fetch the keys of the slot.
constexpr int64_t kSetSlotMs = 10'000, kStableMs = 60'000;
// How long the first import of a new shard waits for its replicas to be in sync.
constexpr int64_t kAwaitReplicasMs = 2000;

constexpr char kNotDecided[] = "INDOUBT The voters of this shard have not decided in time. See CLUSTER DOCTOR";

int64_t PatienceOf(const SetSlotCommand& c) {
  if (c.timeout_ms == SetSlotCommand::kDefaultTimeoutMs) return c.kind == SetSlotKind::kStable ? kStableMs : kSetSlotMs;
  return c.timeout_ms == 0 ? INT64_MAX : c.timeout_ms;
}

std::optional<uint16_t> OnlySlot(const std::vector<SlotRange>& slots) {
  if (slots.size() != 1 || slots[0].first != slots[0].last || slots[0].first >= kSlots) return std::nullopt;
  return slots[0].first;
}

bool HasSlot(const quorum::Configuration& configuration, uint16_t slot) {
  return Overlap(configuration.slots, {{slot, slot}});
}

std::string AlreadyOwner(uint16_t slot) { return absl::StrCat("ERR I'm already the owner of hash slot ", slot); }

std::string OpenElsewhere(uint16_t slot) {
  return absl::StrCat("ERR Slot ", slot,
                      " is already open with another shard: finish that migration, or cancel it with CLUSTER SETSLOT ",
                      slot, " STABLE on the slot's owner");
}

std::string NotMigrating(uint16_t slot) {
  return absl::StrCat("ERR Slot ", slot,
                      " is not being migrated to that node: first use CLUSTER SETSLOT IMPORTING and MIGRATING, or "
                      "move it with CLUSTER MIGRATESLOTS");
}

}  // namespace

std::string NodeWithoutKeyMoves(const NodeTable& table) {
  for (const auto& node : table.all()) {
    if (!node->self && !node->record().capabilities.Has(Capability::kKeyMoves)) return Name(*node);
  }
  return "";
}

bool KeyMoveCommands::IsGoverned(const Node* node) const {
  return node != nullptr && Governed(*parts_.groups, node->record().shard_id);
}

const quorum::Transfer* KeyMoveCommands::FindOpen(uint16_t slot) const {
  const quorum::Leader* const leader = parts_.group->leader();
  return leader == nullptr ? nullptr : quorum::FindKeyMove(leader->saved(), slot);
}

// Two groups that are not governed migrate by the rules of bus/ownership.
bool KeyMoveCommands::Concerns(const SetSlotCommand& c) const {
  if (c.slot >= kSlots) return false;
  if (parts_.group->governed()) return true;
  if (c.kind == SetSlotKind::kStable) return false;
  const Node* const named = parts_.table->FindHex(c.id);
  if (c.kind != SetSlotKind::kNode) return IsGoverned(named);
  const Node* const owner = parts_.table->At(parts_.slots->owner[c.slot]);
  return named != owner &&
         (IsGoverned(named) || IsGoverned(owner) || !parts_.commands->WhyNotAssign({{c.slot, c.slot}}).empty());
}

bool KeyMoveCommands::On(uint64_t request, const OperatorCommand& command) {
  if (const auto* c = std::get_if<DelSlotsCommand>(&command)) return OnDeleteSlots(request, c->ranges);
  if (const auto* c = std::get_if<AddSlotsCommand>(&command)) return OnAddSlots(request, c->ranges);
  const auto* const c = std::get_if<SetSlotCommand>(&command);
  if (c == nullptr || !Concerns(*c)) return false;
  waiting_.push_back({request, *c, parts_.clock.now()});
  return true;
}

// The tool deletes a slot on a node that is not to own it, and then moves that node's keys away. The slot keeps its
// owner meanwhile, so that clients reach all its keys.
bool KeyMoveCommands::OnDeleteSlots(uint64_t request, const std::vector<SlotRange>& slots) {
  const std::optional<uint16_t> slot = OnlySlot(slots);
  const quorum::Leader* const leader = parts_.group->leader();
  if (!slot.has_value()) {
    if (leader == nullptr) return false;
    for (const quorum::Transfer& move : leader->saved().transfers) {
      const auto covers = [&](SlotRange range) { return range.first <= move.slot() && move.slot() <= range.last; };
      if (!move.open() || std::ranges::none_of(slots, covers)) continue;
      parts_.out->Fail(request,
                       absl::StrCat("ERR Slot ", move.slot(), " is being migrated: finish or cancel that first"));
      return true;
    }
    return false;
  }
  const Node* const owner = parts_.table->At(parts_.slots->owner[*slot]);
  if (!IsGoverned(owner)) return false;
  if (owner->self) {
    const quorum::Transfer* const move = FindOpen(*slot);
    if (move == nullptr || move->stage == MoveStage::kOffered) return false;
    disowned_.insert(move->id);
  } else if (!owner->reachable() && !parts_.commands->NoteDeletion(*slot)) {
    return false;  // the refusal explains how to give up a lost shard
  }
  parts_.out->Reply(request);
  return true;
}

// The target gets the slot when its source is empty, which the tool goes on to bring about.
bool KeyMoveCommands::OnAddSlots(uint64_t request, const std::vector<SlotRange>& slots) {
  const std::optional<uint16_t> slot = OnlySlot(slots);
  const quorum::Transfer* const move = slot.has_value() ? FindOpen(*slot) : nullptr;
  if (move == nullptr || move->stage != MoveStage::kImporting || parts_.slots->owner[*slot] == kNobody ||
      quorum::FindCounterpart(*parts_.groups, *move) == nullptr) {
    return false;
  }
  parts_.out->Reply(request);
  return true;
}

void KeyMoveCommands::Tend() {
  std::erase_if(waiting_, [&](const Request& request) {
    const size_t wanted_before = wanted_.size();
    Outcome outcome = Attempt(request);
    if (!outcome.final && parts_.clock.now() - request.since_ms < PatienceOf(request.command)) return false;
    wanted_.resize(wanted_before);
    outcome.text == "OK" ? parts_.out->Reply(request.request) : parts_.out->Fail(request.request, outcome.text);
    return true;
  });
  quorum::Leader* const leader = parts_.group->leader();
  if (leader == nullptr) return disowned_.clear();
  leader->slots().Want(std::exchange(wanted_, {}));
  std::erase_if(disowned_, [&](const NodeId& id) { return leader->saved().FindTransfer(id) == nullptr; });
}

KeyMoveCommands::Outcome KeyMoveCommands::Attempt(const Request& request) {
  const SetSlotCommand& c = request.command;
  if (!parts_.table->self()->record().primary() || !parts_.own->record().primary_id().empty()) {
    if (parts_.clock.now() == request.since_ms) return {true, "ERR Please use SETSLOT only with masters."};
    return {true, "UNBLOCKED this node is no longer a primary: repeat the command on its successor"};
  }
  const Node* const named = c.kind == SetSlotKind::kStable ? nullptr : parts_.table->FindHex(c.id);
  const bool mine = parts_.own->slots().Keeps(c.slot);
  if (c.kind == SetSlotKind::kMigrating && !mine) {
    return {true, absl::StrCat("ERR I'm not the owner of hash slot ", c.slot)};
  }
  if (c.kind == SetSlotKind::kImporting && mine && named == nullptr) return {true, AlreadyOwner(c.slot)};
  if (c.kind != SetSlotKind::kStable) {
    const char* const unknown = c.kind == SetSlotKind::kNode ? "ERR Unknown node " : "ERR I don't know about node ";
    if (named == nullptr) return {true, absl::StrCat(unknown, c.id)};
    if (!named->record().primary()) return {true, "ERR Target node is not a master"};
  }
  // Tools tell every primary. Those that do not take part learn the owner from the cluster bus.
  if (c.kind == SetSlotKind::kNode && !named->self && !mine) return {true, "OK"};
  if (c.kind == SetSlotKind::kNode && named->self && !mine) {
    if (std::string why = parts_.commands->WhyNotAssign({{c.slot, c.slot}}); !why.empty()) return {true, why};
    if (!parts_.group->governed() && !parts_.own->importing().contains(c.slot)) return {true, NotMigrating(c.slot)};
  }
  const quorum::Leader* const leader = parts_.group->governed() ? parts_.group->leader() : nullptr;
  if (leader == nullptr || leader->ending()) {
    if (c.kind == SetSlotKind::kImporting) parts_.commands->AwaitFounding();
    return {false, parts_.group->governed()
                       ? "TRYAGAIN This node is not the elected primary of its shard at the moment"
                       : "TRYAGAIN This shard does not use the write-commit mode of the other one. See CLUSTER DOCTOR"};
  }
  const quorum::Configuration& saved = leader->saved();
  if (c.kind == SetSlotKind::kImporting) return Import(saved, request, *named);
  if (c.kind == SetSlotKind::kMigrating) return Migrate(saved, c.slot, *named);
  if (c.kind == SetSlotKind::kNode) return named->self ? Take(saved, c.slot) : Give(saved, c, *named);
  const quorum::Transfer* const move = quorum::FindKeyMove(saved, c.slot);
  if (move == nullptr) return {true, "OK"};
  return move->incoming() ? CloseImport(*move, c) : Recall(saved, *move, c);
}

KeyMoveCommands::Outcome KeyMoveCommands::Want(quorum::Transfer transfer, MoveStage stage) {
  transfer.stage = stage;
  wanted_.push_back(std::move(transfer));
  return {false, kNotDecided};
}

KeyMoveCommands::Outcome KeyMoveCommands::Open(const quorum::Configuration& saved, MoveStage stage, uint16_t slot,
                                               const Node& peer) {
  if (peer.record().shard_id == saved.group) {
    return {true, absl::StrCat("ERR ", Name(peer), " is not the primary of another shard")};
  }
  if (const std::string old = NodeWithoutKeyMoves(*parts_.table); !old.empty()) {
    return {true, absl::StrCat("ERR Node ", old,
                               " runs a release that cannot migrate key by key in this write-commit mode: upgrade it, "
                               "or use CLUSTER MIGRATESLOTS")};
  }
  // A target without slots is governed only from its first import on.
  if (!IsGoverned(&peer) && (stage == MoveStage::kImporting || peer.owner())) {
    return {false, absl::StrCat("TRYAGAIN The shard of ", Name(peer),
                                " does not use the write-commit mode of this one. See CLUSTER DOCTOR")};
  }
  quorum::Transfer move = quorum::OpenKeyMove(NodeId::Make(parts_.random), stage, slot, peer.record().shard_id);
  move.epoch = peer.record().config_epoch;
  if (std::string why = parts_.group->leader()->slots().WhyBusy(saved, move); !why.empty()) return {false, why};
  return Want(std::move(move), stage);
}

bool KeyMoveCommands::HasReplicaOutOfSync(const quorum::Configuration& saved) const {
  return std::ranges::any_of(parts_.table->all(), [&](const auto& node) {
    return node->record().primary_id == saved.primary && node->reachable() &&
           std::ranges::count(saved.members, node->id(), &quorum::Member::node) == 0;
  });
}

KeyMoveCommands::Outcome KeyMoveCommands::Import(const quorum::Configuration& saved, const Request& request,
                                                 const Node& source) {
  const uint16_t slot = request.command.slot;
  const quorum::Transfer* const move = quorum::FindKeyMove(saved, slot);
  const bool same_peer = move != nullptr && move->peer_group == source.record().shard_id;
  if (move != nullptr && (move->stage == MoveStage::kInDoubt || move->stage == MoveStage::kGiven)) {
    return {false, absl::StrCat("TRYAGAIN The previous migration of slot ", slot, " has not ended yet")};
  }
  if (HasSlot(saved, slot)) {
    if (same_peer && disowned_.contains(move->id)) return {true, "OK"};
    return {true, AlreadyOwner(slot)};
  }
  if (move == nullptr) return Open(saved, MoveStage::kImporting, slot, source);
  if (!same_peer) return {true, OpenElsewhere(slot)};
  const bool early = saved.slots.empty() && parts_.clock.now() - request.since_ms < kAwaitReplicasMs;
  return {!early || !HasReplicaOutOfSync(saved), "OK"};
}

KeyMoveCommands::Outcome KeyMoveCommands::Migrate(const quorum::Configuration& saved, uint16_t slot,
                                                  const Node& target) {
  const quorum::Transfer* const move = quorum::FindKeyMove(saved, slot);
  if (move == nullptr) return Open(saved, MoveStage::kOffered, slot, target);
  if (move->stage == MoveStage::kRecalling) {
    return {false, absl::StrCat("TRYAGAIN The previous migration of slot ", slot, " has not ended yet")};
  }
  if (move->peer_group == target.record().shard_id) {
    disowned_.erase(move->id);
    return {true, "OK"};
  }
  return move->stage == MoveStage::kOffered ? Want(*move, MoveStage::kAborted) : Outcome{true, OpenElsewhere(slot)};
}

KeyMoveCommands::Outcome KeyMoveCommands::CloseImport(const quorum::Transfer& import, const SetSlotCommand& c) {
  const quorum::ConfigurationPtr source = parts_.groups->Newest(import.peer_group);
  const Node* const primary = source == nullptr ? nullptr : parts_.table->Find(source->primary);
  if (import.stage == MoveStage::kInDoubt) {
    if (primary == nullptr) return {true, "OK"};
    return {false, absl::StrCat("INDOUBT The import is closed, but ", Name(*primary), " has not confirmed that yet")};
  }
  if (c.keys_in_slot == 0 || primary == nullptr) return Want(import, MoveStage::kInDoubt);
  // The slot stays open until its source ends the migration, in either direction.
  if (source->FindTransfer(import.id) != nullptr) return {true, "OK"};
  return {true, absl::StrCat("ERR This node has keys of slot ", c.slot,
                             " that its owner does not know of: use CLUSTER SETSLOT ", c.slot, " MIGRATING on ",
                             Name(*primary), ", and try again")};
}

KeyMoveCommands::Outcome KeyMoveCommands::Recall(const quorum::Configuration& saved, const quorum::Transfer& move,
                                                 const SetSlotCommand& c) {
  const auto in_target = [&](const auto& node) { return node->record().shard_id == move.peer_group; };
  if (move.stage == MoveStage::kGiven) {
    return {true, absl::StrCat("ERR Slot ", c.slot, " has already been handed over to the target")};
  }
  if (move.stage == MoveStage::kOffered || std::ranges::none_of(parts_.table->all(), in_target)) {
    return Want(move, MoveStage::kAborted);
  }
  if (c.session != 0) {
    if (move.stage == MoveStage::kRecalling && c.session == ShowKeyMove(*parts_.groups, saved, move).session) {
      return Want(move, MoveStage::kAborted);
    }
    return {true, "ERR The migration has changed"};
  }
  if (move.stage == MoveStage::kRecalling) {
    return {false, absl::StrCat("INDOUBT The keys of slot ", c.slot, " are still being fetched from the target")};
  }
  // The tool has emptied the slot, and is about to assign it to the target.
  if (c.keys_in_slot == 0 && disowned_.erase(move.id) != 0) return {true, "OK"};
  // The slot is closed during a recall, so one that cannot finish must not begin.
  const quorum::ConfigurationPtr target = parts_.groups->Newest(move.peer_group);
  const Node* const primary = target == nullptr ? nullptr : parts_.table->Find(target->primary);
  if (primary == nullptr || !primary->reachable()) {
    return {true, absl::StrCat("TRYAGAIN The target may have keys of slot ", c.slot,
                               ", and cannot be reached. If its shard is lost, use CLUSTER FORGET on all its nodes")};
  }
  return Want(move, MoveStage::kRecalling);
}

KeyMoveCommands::Outcome KeyMoveCommands::Take(const quorum::Configuration& saved, uint16_t slot) {
  const quorum::Transfer* const move = quorum::FindKeyMove(saved, slot);
  if (HasSlot(saved, slot)) {
    if (move == nullptr || move->incoming()) return {true, "OK"};
    return Recall(saved, *move, {slot, SetSlotKind::kStable, "", /*keys_in_slot=*/1});
  }
  const quorum::Transfer* const theirs = move == nullptr ? nullptr : quorum::FindCounterpart(*parts_.groups, *move);
  if (theirs != nullptr && theirs->stage == MoveStage::kGiven) return {false, kNotDecided};
  if (parts_.slots->owner[slot] == kNobody) {
    parts_.group->leader()->slots().Add(SlotSet().set(slot));
    return {false, kNotDecided};
  }
  if (theirs == nullptr) return {true, NotMigrating(slot)};
  return {false, absl::StrCat("TRYAGAIN The owner of slot ", slot, " has not handed it over")};
}

KeyMoveCommands::Outcome KeyMoveCommands::Give(const quorum::Configuration& saved, const SetSlotCommand& c,
                                               const Node& target) {
  const quorum::Transfer* move = quorum::FindKeyMove(saved, c.slot);
  if (move != nullptr && move->peer_group != target.record().shard_id) move = nullptr;
  if (c.keys_in_slot != 0) {
    if (move != nullptr && disowned_.contains(move->id)) return {true, "OK"};
    return {true, absl::StrCat("ERR Can't assign hashslot ", c.slot,
                               " to a different node while I still hold keys for this hash slot.")};
  }
  if (move != nullptr && move->stage == MoveStage::kGiven) {
    return {false, absl::StrCat("INDOUBT Slot ", c.slot, " has been handed over, but the target has not taken it yet")};
  }
  if (move == nullptr || move->stage != MoveStage::kMigrating) return {true, NotMigrating(c.slot)};
  if (c.session != ShowKeyMove(*parts_.groups, saved, *move).session) {
    return {true, "TRYAGAIN The primary of this shard or the migration has changed"};
  }
  quorum::Transfer given = *move;
  given.epoch = saved.epoch;
  return Want(std::move(given), MoveStage::kGiven);
}

}  // namespace skein::bus
