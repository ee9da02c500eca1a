#include "bus/elections/slot_transfers.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::bus {

SlotTransfers::SlotTransfers(const NodeTable* table, const Lease* lease, OwnState* own, SlotMap* slots,
                             const DiskState* disk, const ClusterStatus* status, Dirty* dirty, Epochs* epochs,
                             const Promotion* promotion, const VotingRules* rules, const ManualFailover* failover,
                             RecordCommit* commit, OwnElectorate* own_electorate, SlotOwnership* ownership, Clock clock,
                             Outbox* out)
    : table_(table),
      lease_(lease),
      own_(own),
      slots_(slots),
      disk_(disk),
      status_(status),
      dirty_(dirty),
      epochs_(epochs),
      promotion_(promotion),
      rules_(rules),
      failover_(failover),
      commit_(commit),
      own_electorate_(own_electorate),
      ownership_(ownership),
      clock_(clock),
      out_(out) {}

void SlotTransfers::On(uint64_t request, const TransferCommand& c) {
  const auto id = NodeId::FromHex(c.id);
  if (!id) return out_->Fail(request, "ERR invalid migration name");
  if (c.step == TransferStep::kDoubt || c.step == TransferStep::kSwept) {
    const Transfer* const t = FindTransfer(own_->transfers(), *id);
    const bool doubt = c.step == TransferStep::kDoubt;
    if (t == nullptr || t->stage != (doubt ? TransferStage::kExpected : TransferStage::kLeftOver))
      return out_->Reply(request);
    if (doubt) {
      own_->AdvanceTransfer(t->id, TransferStage::kInDoubt);
    } else {
      own_->EndTransfer(*id);
    }
    return out_->Reply(request);
  }
  const auto bad = [](SlotRange r) { return r.first > r.last || r.last >= kSlots; };
  if (c.slots.empty() || std::ranges::any_of(c.slots, bad))
    return out_->Fail(request, "ERR Invalid or out of range slot");
  if (!own_->started() || !table_->self()->record().primary() || !own_->record().primary_id().empty()) {
    return out_->Fail(request, "ERR Slot migration can only be used on primary nodes.");
  }
  const Node* const peer = table_->FindHex(c.peer_id);
  if (peer == nullptr) return out_->Fail(request, absl::StrCat("TRYAGAIN Unknown node ", c.peer_id));
  if (!peer->record().primary() || peer->record().shard_id == table_->self()->record().shard_id) {
    return out_->Fail(request, absl::StrCat("ERR ", Name(*peer), " is not the primary of another shard"));
  }
  Transfer transfer{*id, TransferStage::kExpected, peer->record().shard_id, ToRanges(ToSet(c.slots))};
  std::string error = c.step == TransferStep::kExpect
                          ? Expect(std::move(transfer), *peer)
                          : Give(std::move(transfer), *peer, c.step == TransferStep::kMayGive);
  error.empty() ? out_->Reply(request) : out_->Fail(request, std::move(error));
}

std::string SlotTransfers::WhyNoTransfer(const Transfer& transfer, const Node& owner) const {
  const SlotSet busy = SlotsIn(own_->transfers()) | own_->slots().closing();
  for (const SlotRange range : transfer.slots) {
    for (uint16_t slot = range.first; slot <= range.last; ++slot) {
      if (own_->migrating().contains(slot) || own_->importing().contains(slot)) {
        return absl::StrCat("ERR slot ", slot, " is being moved key by key: finish that first");
      }
      if (slots_->owner[slot] != owner.index)
        return absl::StrCat("TRYAGAIN slot ", slot, " does not belong to ", Name(owner));
      if (busy[slot]) return absl::StrCat("TRYAGAIN slot ", slot, " is still part of another migration");
    }
  }
  if (FindTransfer(own_->transfers(), transfer.id) != nullptr) return "ERR another migration has this name";
  Transfers all = own_->transfers();
  all.push_back(transfer);
  return FitInRecord(all) ? "" : "TRYAGAIN too many migrations are in progress";
}

std::string SlotTransfers::Expect(Transfer transfer, const Node& source) {
  if (const Transfer* known = FindTransfer(own_->transfers(), transfer.id)) {
    if (*known != transfer) return "ERR the migration has ended";
    if (own_->record().config_epoch() <= std::max(source.record().config_epoch, source.record().reserved_epoch))
      epochs_->Reserve();
    return "";
  }
  if (std::string why = WhyNoTransfer(transfer, source); !why.empty()) return why;
  if (own_->slots().claimed().none() && IncomingSlots(own_->transfers()).none() &&
      !own_electorate_->BeginFirstImport(ToSet(transfer.slots))) {
    return "TRYAGAIN former voters have not answered yet";
  }
  own_->AddTransfer(std::move(transfer));
  epochs_->Reserve();
  return "";
}

std::string SlotTransfers::Give(Transfer transfer, const Node& target, bool only_ask) {
  if (refused_transfers_.Has(transfer.id, clock_.now())) return "ERR the target has aborted the migration";
  if (std::string why = WhyNoTransfer(transfer, *table_->self()); !why.empty()) return why;
  const Transfer* const theirs = FindTransfer(target.record().transfers, transfer.id);
  if (theirs == nullptr || theirs->stage != TransferStage::kExpected || theirs->slots != transfer.slots ||
      target.pfail || target.fail || target.link() == 0) {
    return "TRYAGAIN the cluster bus does not show that the target expects the slots";
  }
  if (lease_->over() || failover_->freezing()) return "TRYAGAIN this primary may not write at the moment";
  if (disk_->retry_ms != 0) return "TRYAGAIN the cluster configuration cannot be saved";
  if (!commit_->MayCommit())
    return "TRYAGAIN a replica of this primary may have been elected: bring it back, or forget it";
  // A source hands over one job at a time, so none of its own comes between asking and giving.
  if (only_ask)
    return !target.owner() && own_electorate_->AnotherJoins(target) ? "TRYAGAIN another primary takes its first slots"
                                                                    : "";
  transfer.stage = TransferStage::kGiven;
  transfer.epoch = own_->record().config_epoch();
  out_->Note(EventKind::kSlots, absl::StrCat(CountSlots(transfer.slots), " slots are given to ", Name(target)));
  own_->AddTransfer(std::move(transfer));
  return "";
}

void SlotTransfers::OnVerdict(const proto::TransferVerdict& verdict) {
  const auto id = NodeId::FromBytes(verdict.id());
  const Transfer* const t = id ? FindTransfer(own_->transfers(), *id) : nullptr;
  if (t == nullptr || !t->awaits_verdict() || promotion_->pending() || !epochs_->Plausible(verdict.epoch())) return;
  if (verdict.given()) return Take(*t, verdict.epoch());
  own_->AdvanceTransfer(t->id, TransferStage::kLeftOver);
  out_->Note(EventKind::kSlots,
             absl::StrCat("migration ", t->id.Hex(), " was aborted: its slots stay with their owner"));
}

// If it cannot yet, it is called again: the verdict is repeated until the slots are claimed.
void SlotTransfers::Take(const Transfer& transfer, uint64_t above_epoch) {
  if (rules_->Superseded(*table_->self()) || own_->standing_down()) return;
  epochs_->Observe(above_epoch);
  if (own_->record().config_epoch() <= above_epoch) return epochs_->Reserve();
  const SlotSet slots = ToSet(transfer.slots);
  if (!own_electorate_->KeepPresentOwners(slots)) return;
  own_electorate_->NameWitnessesFor(slots);
  own_->AdvanceTransfer(transfer.id, TransferStage::kTaken);
  own_->Claim(slots);
  std::erase_if(slots_->overrides, [&](const auto& o) { return slots[o.first]; });
  out_->Note(EventKind::kSlots,
             absl::StrCat(slots.count(), " slots are taken over with epoch ", own_->record().config_epoch()));
}

std::optional<SlotTransfers::CommitResult> SlotTransfers::Commit() {
  if (!own_->started() || promotion_->pending() || !table_->self()->record().primary() ||
      !own_->record().primary_id().empty())
    return std::nullopt;
  const bool reserved = own_->record().reserved_epoch() > own_->record().config_epoch();
  const bool committed = (reserved || !own_->transfers().empty()) && commit_->CommitRecord();
  // After a partition it first learns which of its slots others have taken.
  const bool raise_epoch = reserved && committed && own_->slots().closing().none() && !status_->must_sync;
  if (raise_epoch) epochs_->Set(own_->record().reserved_epoch(), "a majority has committed its reservation");
  return CommitResult{committed, raise_epoch};
}

void SlotTransfers::AdvanceAll(bool committed) {
  for (size_t i = own_->transfers().size(); i-- > 0;) {
    if (Advance(own_->transfers()[i], committed)) continue;
    own_->EndTransfer(own_->transfers()[i].id);
  }
  if (dirty_->owners) ownership_->RebuildOwners();
  commit_->ForgetEndedTransfers();
  if (commit_->any_transfers()) SendVerdicts();
  committed_ = committed && !dirty_->Has(Dirty::kSaveNow) &&
               table_->self()->record().config_epoch >= own_->record().reserved_epoch();
}

bool SlotTransfers::Advance(const Transfer& transfer, bool committed) {
  const SlotSet claimed = ToSet(transfer.slots) & own_->slots().claimed();
  if (transfer.stage == TransferStage::kTaken) return !committed;
  if (transfer.stage == TransferStage::kLeftOver) return true;
  // The giver has lost them; or an operator has assigned slots here whose verdict nobody is left to give.
  if (transfer.stage == TransferStage::kGiven ? claimed.none() : claimed == ToSet(transfer.slots)) {
    own_->AdvanceTransfer(transfer.id, TransferStage::kLeftOver);
  }
  for (const Node* node : commit_->Transferring()) {
    // A predecessor has had the verdict.
    const Transfer* const theirs = FindTransfer(node->record().transfers, transfer.id);
    if (transfer.awaits_verdict() && theirs != nullptr && theirs->stage == TransferStage::kTaken) {
      Take(transfer, node->record().config_epoch);
    }
  }
  return true;
}

void SlotTransfers::SendVerdicts() {
  constexpr int64_t kRepeatMs = 100;
  if (clock_.now() < next_verdicts_ms_) return;
  for (const Node* node : commit_->Transferring()) {
    if (node->self || node->link() == 0) continue;
    for (const Transfer& theirs : node->record().transfers) {
      if (!theirs.awaits_verdict() || slots_->owner[theirs.slots.front().first] != table_->self()->index) continue;
      const Transfer* const ours = FindTransfer(own_->transfers(), theirs.id);
      if (ours != nullptr ? ours->stage != TransferStage::kGiven : theirs.stage != TransferStage::kInDoubt) continue;
      // Slots that were given to another may be that one's by now, and given on.
      if (ours == nullptr && AnyGiven(own_->transfers(), theirs.slots)) continue;
      if (!(ours != nullptr ? commit_->CommitGiven(ours->id) : commit_->CommitRecord())) continue;
      if (ours == nullptr) refused_transfers_.Add(theirs.id, INT64_MAX);
      auto message = std::make_shared<proto::BusMessage>();
      proto::TransferVerdict* const verdict = message->mutable_transfer_verdict();
      verdict->set_id(theirs.id.Bytes());
      verdict->set_given(ours != nullptr);
      verdict->set_epoch(ours != nullptr ? ours->epoch : 0);
      if (!node->owner()) commit_->BriefTarget(*node, node->link());
      out_->SendTo(*node, std::move(message));
      next_verdicts_ms_ = clock_.now() + kRepeatMs;
    }
  }
}

// The operator's word that the target's whole group is gone: the source still has the keys, and serves them again.
void SlotTransfers::RevokeTo(const Node& forgotten) {
  const NodeId& group = forgotten.record().shard_id;
  const auto remains = [&](const auto& node) { return node.get() != &forgotten && node->record().shard_id == group; };
  if (own_->transfers().empty() || std::ranges::any_of(table_->all(), remains)) return;
  Transfers remaining = own_->transfers();
  std::erase_if(remaining,
                [&](const Transfer& t) { return t.stage == TransferStage::kGiven && t.peer_group == group; });
  own_->ReplaceTransfers(std::move(remaining));
}

void SlotTransfers::Drop() {
  committed_ = false;
  commit_->ForgetEndedTransfers();
}

}  // namespace skein::bus
