// The change of owner at the end of an atomic migration, on both sides (bus/TRANSFERS.md).
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/engine/core.h"

namespace skein::bus {

void EngineCore::On(uint64_t request, const TransferCommand& c) {
  const auto id = NodeId::FromHex(c.id);
  if (!id) return Fail(request, "ERR malformed name of a migration");
  if (c.step == TransferStep::kDoubt || c.step == TransferStep::kSwept) {
    Transfer* const t = FindTransfer(transfers_, *id);
    const bool doubt = c.step == TransferStep::kDoubt;
    if (t == nullptr || t->stage != (doubt ? TransferStage::kExpected : TransferStage::kLeftOver))
      return Reply(request);
    if (doubt) {
      t->stage = TransferStage::kInDoubt;
    } else {
      transfers_.erase(transfers_.begin() + (t - transfers_.data()));
    }
    TransfersChanged();
    return Reply(request);
  }
  const auto bad = [](SlotRange r) { return r.first > r.last || r.last >= kSlots; };
  if (c.slots.empty() || std::ranges::any_of(c.slots, bad)) return Fail(request, "ERR Invalid or out of range slot");
  if (!started() || !self_->record().primary() || !own_.primary_id().empty()) {
    return Fail(request, "ERR Slot migration can only be used on primary nodes.");
  }
  const Node* const peer = table_.FindHex(c.peer_id);
  if (peer == nullptr) return Fail(request, absl::StrCat("TRYAGAIN Unknown node ", c.peer_id));
  if (!peer->record().primary() || peer->record().shard_id == self_->record().shard_id) {
    return Fail(request, absl::StrCat("ERR ", Name(*peer), " is not the primary of another shard"));
  }
  Transfer transfer{*id, TransferStage::kExpected, peer->record().shard_id, ToRanges(ToSet(c.slots))};
  std::string error = c.step == TransferStep::kExpect
                          ? Expect(std::move(transfer), *peer)
                          : Give(std::move(transfer), *peer, c.step == TransferStep::kMayGive);
  error.empty() ? Reply(request) : Fail(request, std::move(error));
}

std::string EngineCore::WhyNoTransfer(const Transfer& transfer, const Node& owner) const {
  for (const auto& node : table_.all()) {
    const Record& r = node->record();
    if (!r.knows_transfers && (r.shard_id == transfer.peer_group || r.shard_id == self_->record().shard_id)) {
      return absl::StrCat("ERR ", Name(*node), " runs a release without atomic migration: upgrade or forget it first");
    }
  }
  const SlotSet busy = SlotsIn(transfers_) | closing_;
  for (const SlotRange range : transfer.slots) {
    for (uint16_t slot = range.first; slot <= range.last; ++slot) {
      if (migrating_.contains(slot) || importing_.contains(slot)) {
        return absl::StrCat("ERR slot ", slot, " is being moved key by key: finish that first");
      }
      if (owner_[slot] != owner.index) return absl::StrCat("TRYAGAIN slot ", slot, " does not belong to ", Name(owner));
      if (busy[slot]) return absl::StrCat("TRYAGAIN slot ", slot, " is still part of another migration");
    }
  }
  if (FindTransfer(transfers_, transfer.id) != nullptr) return "ERR another migration has this name";
  Transfers all = transfers_;
  all.push_back(transfer);
  return FitInRecord(all) ? "" : "TRYAGAIN too many migrations are under way";
}

std::string EngineCore::Expect(Transfer transfer, const Node& source) {
  if (const Transfer* known = FindTransfer(transfers_, transfer.id)) {
    if (*known != transfer) return "ERR the migration has ended";
    if (own_.config_epoch() <= std::max(source.record().config_epoch, source.record().reserved_epoch)) ReserveEpoch();
    return "";
  }
  if (std::string why = WhyNoTransfer(transfer, source); !why.empty()) return why;
  if (own_claims_.none() && IncomingSlots(transfers_).none()) {
    // From now on the owners may replace this node. What they have answered so far has promised nothing.
    if (own_.witnesses_size() >= static_cast<int>(kFewOwners)) {
      // Its last witnesses may have elected a successor that no owner knows of.
      if (electorate_.past().size() >= kMaxPastElectorates) return "TRYAGAIN former voters have not answered yet";
      PastElectorate past{{}, own_.version() + 1};
      for (const std::string& bytes : own_.witnesses()) past.others.push_back(*NodeId::FromBytes(bytes));
      electorate_.AddPast(std::move(past));
    }
    own_.set_own_electorate(false);
    own_.clear_witnesses();
    NameWitnessesFor(ToSet(transfer.slots));
    primary_since_ = own_.version() + 1;
    for (const auto& node : table_.all()) table_.confirmed_ms(*node) = table_.agreed_ms(*node) = 0;
  }
  transfers_.push_back(std::move(transfer));
  ReserveEpoch();
  TransfersChanged();
  return "";
}

std::string EngineCore::Give(Transfer transfer, const Node& target, bool only_ask) {
  if (refused_transfers_.Has(transfer.id, now())) return "ERR the target has given the migration up";
  if (std::string why = WhyNoTransfer(transfer, *self_); !why.empty()) return why;
  const Transfer* const theirs = FindTransfer(target.record().transfers, transfer.id);
  if (theirs == nullptr || theirs->stage != TransferStage::kExpected || theirs->slots != transfer.slots ||
      target.pfail || target.fail || target.link() == 0) {
    return "TRYAGAIN the cluster bus does not show that the target expects the slots";
  }
  if (lease_.over() || freeze_.until_ms != 0) return "TRYAGAIN this primary may not write at the moment";
  if (retry_persist_ms_ != 0) return "TRYAGAIN the cluster configuration cannot be saved";
  if (!MayCommit()) return "TRYAGAIN a replica of this primary may have been elected: bring it back, or forget it";
  // A source hands over one job at a time, so none of its own comes between asking and giving.
  if (only_ask) return !target.owner() && AnotherJoins(target) ? "TRYAGAIN another primary takes its first slots" : "";
  transfer.stage = TransferStage::kGiven;
  transfer.epoch = own_.config_epoch();
  Note(EventKind::kSlots, absl::StrCat(CountSlots(transfer.slots), " slots are given to ", Name(target)));
  transfers_.push_back(std::move(transfer));
  TransfersChanged();
  return "";
}

void EngineCore::OnTransferVerdict(const proto::TransferVerdict& verdict) {
  const auto id = NodeId::FromBytes(verdict.id());
  Transfer* const t = id ? FindTransfer(transfers_, *id) : nullptr;
  if (t == nullptr || !t->awaits_verdict() || promote_epoch_ != 0 || !EpochPlausible(verdict.epoch())) return;
  if (verdict.given()) return Take(t, verdict.epoch());
  t->stage = TransferStage::kLeftOver;
  Note(EventKind::kSlots, absl::StrCat("migration ", t->id.Hex(), " is off: its slots stay with their owner"));
  TransfersChanged();
}

// If it cannot yet, it is called again: the verdict is repeated until the slots are claimed.
void EngineCore::Take(Transfer* transfer, uint64_t above_epoch) {
  if (Superseded(*self_) || stand_down_) return;
  current_epoch_ = std::max(current_epoch_, above_epoch);
  if (own_.config_epoch() <= above_epoch) return ReserveEpoch();
  const SlotSet slots = ToSet(transfer->slots);
  if (!KeepPresentOwners(slots)) return;
  NameWitnessesFor(slots);
  transfer->stage = TransferStage::kTaken;
  own_claims_ |= slots;
  std::erase_if(overrides_, [&](const auto& o) { return slots[o.first]; });
  Note(EventKind::kSlots, absl::StrCat(slots.count(), " slots are taken over with epoch ", own_.config_epoch()));
  TransfersChanged();
}

void EngineCore::TendTransfers() {
  if (!started() || promote_epoch_ != 0 || !self_->record().primary() || !own_.primary_id().empty()) return;
  const bool reserved = own_.reserved_epoch() > own_.config_epoch();
  const bool committed = (reserved || !transfers_.empty()) && CommitRecord();
  // After a partition it first learns which of its slots others have taken.
  if (reserved && committed && closing_.none() && !must_sync_) {
    SetConfigEpoch(own_.reserved_epoch(), "a majority has committed its reservation");
    RunHeld();
  }
  for (size_t i = transfers_.size(); i-- > 0;) {
    if (Advance(&transfers_[i], committed)) continue;
    transfers_.erase(transfers_.begin() + static_cast<std::ptrdiff_t>(i));
    TransfersChanged();
  }
  if (owners_dirty_) RebuildOwners();
  std::erase_if(commit_.given_since, [&](const auto& g) { return FindTransfer(transfers_, g.first) == nullptr; });
  if (!commit_.transferring.empty()) SendVerdicts();
  const bool shown = committed && !own_dirty_ && self_->record().config_epoch >= own_.reserved_epoch();
  if (std::exchange(commit_.shown, shown) != shown) publish_ = urgent_ = true;
}

bool EngineCore::Advance(Transfer* transfer, bool committed) {
  const SlotSet claimed = ToSet(transfer->slots) & own_claims_;
  if (transfer->stage == TransferStage::kTaken) return !committed;
  if (transfer->stage == TransferStage::kLeftOver) return true;
  // The giver has lost them; or an operator has assigned slots here whose verdict nobody is left to give.
  if (transfer->stage == TransferStage::kGiven ? claimed.none() : claimed == ToSet(transfer->slots)) {
    transfer->stage = TransferStage::kLeftOver;
    TransfersChanged();
  }
  for (const Node* node : Transferring()) {
    // A predecessor has had the verdict.
    const Transfer* const theirs = FindTransfer(node->record().transfers, transfer->id);
    if (transfer->awaits_verdict() && theirs != nullptr && theirs->stage == TransferStage::kTaken) {
      Take(transfer, node->record().config_epoch);
    }
  }
  return true;
}

void EngineCore::SendVerdicts() {
  constexpr int64_t kRepeatMs = 100;
  if (now() < commit_.next_verdicts_ms) return;
  for (const Node* node : Transferring()) {
    if (node->self || node->link() == 0) continue;
    for (const Transfer& theirs : node->record().transfers) {
      if (!theirs.awaits_verdict() || owner_[theirs.slots.front().first] != self_->index) continue;
      const Transfer* const ours = FindTransfer(transfers_, theirs.id);
      if (ours != nullptr ? ours->stage != TransferStage::kGiven : theirs.stage != TransferStage::kInDoubt) continue;
      // Slots that were given to another may be that one's by now, and given on.
      if (ours == nullptr && AnyGiven(transfers_, theirs.slots)) continue;
      if (!(ours != nullptr ? CommitGiven(ours->id) : CommitRecord())) continue;
      if (ours == nullptr) refused_transfers_.Add(theirs.id, INT64_MAX);
      auto message = std::make_shared<proto::BusMessage>();
      proto::TransferVerdict* const verdict = message->mutable_transfer_verdict();
      verdict->set_id(theirs.id.Bytes());
      verdict->set_given(ours != nullptr);
      verdict->set_epoch(ours != nullptr ? ours->epoch : 0);
      if (!node->owner()) BriefTarget(*node, node->link());
      SendTo(*node, std::move(message));
      commit_.next_verdicts_ms = now() + kRepeatMs;
    }
  }
}

// The operator's word that the target's whole group is gone: the source still has the keys, and serves them again.
void EngineCore::RevokeTransfersTo(const Node& forgotten) {
  const NodeId& group = forgotten.record().shard_id;
  const auto remains = [&](const auto& node) { return node.get() != &forgotten && node->record().shard_id == group; };
  if (transfers_.empty() || std::ranges::any_of(table_.all(), remains)) return;
  std::erase_if(transfers_,
                [&](const Transfer& t) { return t.stage == TransferStage::kGiven && t.peer_group == group; });
  TransfersChanged();
}

void EngineCore::DropTransfers() {
  transfers_.clear();
  own_.clear_transfers();
  own_.clear_reserved_epoch();
  commit_.shown = false;
  commit_.given_since.clear();
}

}  // namespace skein::bus
