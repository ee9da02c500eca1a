#include "bus/quorum/slot_changes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "bus/quorum/key_moves.h"
#include "bus/state/limits.h"

namespace skein::bus::quorum {
namespace {

using Stage = Transfer::Stage;

bool Has(const std::vector<NodeId>& ids, const NodeId& id) { return std::ranges::count(ids, id) != 0; }

bool Contains(const Configuration& configuration, const std::vector<SlotRange>& slots) {
  return (ToSet(slots) & ~ToSet(configuration.slots)).none();
}

// Node records carry the transfers, and their size is limited.
bool Fit(const std::vector<Transfer>& transfers) {
  size_t bytes = 0;
  proto::NodeRecord slots;
  for (const Transfer& transfer : transfers) {
    WriteSlots(ToSet(transfer.slots), &slots);
    bytes += slots.ByteSizeLong();
  }
  return bytes <= kMaxTransferBytes;
}

}  // namespace

void MarkAssigned(const ClusterView& cluster, Configuration* configuration) {
  configuration->assigned_unix_ms = cluster.unix_ms();
  // The record of a lost and forgotten owner can come back with a node that has missed the FORGET. A new node keeps
  // epoch 0, because tools send SET-CONFIG-EPOCH after ADDSLOTS.
  if (cluster.MaxEpoch() > configuration->epoch) configuration->epoch = cluster.MaxEpoch() + 1;
}

std::string SlotChanges::WhyBusy(const Configuration& saved, const Transfer& transfer) const {
  std::vector<Transfer> all = saved.transfers;
  all.insert(all.end(), given_.begin(), given_.end());
  for (const Job& job : expected_) {
    if (!job.saved) all.push_back(job.transfer);
  }
  for (const Transfer& other : all) {
    if (other.id == transfer.id) return "ERR the migration has ended";
    if (other.stage != Stage::kAborted && Overlap(other.slots, transfer.slots)) {
      return "TRYAGAIN the slots are still part of another migration";
    }
  }
  all.push_back(transfer);
  // One place stays free for an abort, which another group may need before it can end one of these.
  if (all.size() >= kMaxTransfers) {
    return "TRYAGAIN too many migrations are in progress: a shard can take part in " +
           std::to_string(kMaxTransfers - 1) +
           " at a time, and each open slot counts as one. Finish or cancel one of them first";
  }
  return Fit(all) ? "" : "TRYAGAIN too many migrations are in progress";
}

std::string SlotChanges::Expect(const Configuration& saved, Transfer transfer) {
  constexpr char kUndecided[] = "TRYAGAIN the voters of the target have not accepted the migration";
  const auto job = std::ranges::find(expected_, transfer.id, [](const Job& j) { return j.transfer.id; });
  if (job != expected_.end()) {
    if (!job->saved) return kUndecided;
    const Transfer* const known = saved.FindTransfer(transfer.id);
    return known != nullptr && known->stage == Stage::kExpected ? "" : "ERR the migration has ended";
  }
  const ConfigurationPtr source = groups_->Newest(transfer.peer_group);
  if (source == nullptr || source->ended) return "TRYAGAIN the write-commit mode is not in force for the source yet";
  if (!Contains(*source, transfer.slots) || Overlap(saved.slots, transfer.slots)) {
    return "TRYAGAIN the slots do not belong to the source";
  }
  if (std::string why = WhyBusy(saved, transfer); !why.empty()) return why;
  transfer.stage = Stage::kExpected;
  transfer.epoch = source->epoch;
  transfer.peer_version = source->version;
  expected_.push_back({std::move(transfer)});
  return kUndecided;
}

void SlotChanges::Abandon(const NodeId& id) {
  for (Job& job : expected_) job.ended |= job.transfer.id == id;
  std::erase_if(expected_, [](const Job& job) { return job.ended && job.saved; });
}

std::string SlotChanges::MayGive(const Configuration& saved, const Transfer& transfer) const {
  if (!Contains(saved, transfer.slots)) return "TRYAGAIN the slots do not belong to this node";
  if (std::string why = WhyBusy(saved, transfer); !why.empty()) return why;
  const ConfigurationPtr target = groups_->Newest(transfer.peer_group);
  const Transfer* const theirs = target == nullptr ? nullptr : target->FindTransfer(transfer.id);
  if (theirs != nullptr && theirs->stage != Stage::kExpected) return "ERR the target has aborted the migration";
  if (theirs == nullptr || theirs->slots != transfer.slots || cluster_->Suspected(target->primary)) {
    return "TRYAGAIN the cluster bus does not show that the target expects the slots";
  }
  return "";
}

std::string SlotChanges::Give(const Configuration& saved, Transfer transfer) {
  if (std::string why = MayGive(saved, transfer); !why.empty()) return why;
  transfer.stage = Stage::kGiven;
  transfer.peer_version = groups_->Newest(transfer.peer_group)->version;
  given_.push_back(std::move(transfer));
  return "";
}

void SlotChanges::Swept(const Configuration& saved, const NodeId& id) {
  const Transfer* const transfer = saved.FindTransfer(id);
  if (transfer != nullptr && transfer->stage == Stage::kLeftOver && !Has(swept_, id)) swept_.push_back(id);
}

void SlotChanges::Revoke(const Configuration& saved, const NodeId& group) {
  for (const Transfer& transfer : Effective(saved)) {
    const bool outgoing = transfer.stage == Stage::kGiven || (transfer.open() && !transfer.incoming());
    if (outgoing && transfer.peer_group == group) revoked_.push_back(transfer.id);
  }
}

bool SlotChanges::AdvanceIncoming(Transfer* transfer, Configuration* next) const {
  const ConfigurationPtr source = groups_->Newest(transfer->peer_group);
  const Transfer* const theirs = source == nullptr ? nullptr : source->FindTransfer(transfer->id);
  if (theirs != nullptr && theirs->stage == Stage::kGiven) {
    next->slots = ToRanges(ToSet(next->slots) | ToSet(transfer->slots));
    next->epoch = std::max({next->epoch, source->epoch, cluster_->MaxEpoch()}) + 1;
    return false;
  }
  if (transfer->stage == Stage::kImporting) return AdvanceKeyMove(*groups_, *next, transfer);
  if (transfer->stage == Stage::kExpected) {
    const auto running = [&](const Job& job) { return job.transfer.id == transfer->id; };
    if (std::ranges::none_of(expected_, running)) transfer->stage = Stage::kInDoubt;
    return true;
  }
  const bool aborted = theirs != nullptr && theirs->stage == Stage::kAborted;
  // A group does not end while it has given slots away.
  const bool ended = source != nullptr && source->ended && source->version > transfer->peer_version;
  const bool moved_on =
      !cluster_->HasNodes(transfer->peer_group) && cluster_->OwnerEpoch(transfer->slots[0].first) > transfer->epoch;
  // An operator may have assigned the slots here. Keys of slots that the group owns are never deleted.
  if (aborted || ended || moved_on || Contains(*next, transfer->slots)) transfer->stage = Stage::kLeftOver;
  return true;
}

bool SlotChanges::AdvanceOutgoing(Transfer* transfer, const SlotSet& released, Configuration* next) const {
  const ConfigurationPtr target = groups_->Newest(transfer->peer_group);
  const Transfer* const theirs = target == nullptr ? nullptr : target->FindTransfer(transfer->id);
  if (transfer->stage == Stage::kAborted) {
    return theirs != nullptr && theirs->incoming() && cluster_->HasNodes(transfer->peer_group);
  }
  if (transfer->stage != Stage::kGiven) {
    return AdvanceKeyMove(*groups_, *next, transfer) && !released[transfer->slot()] && !Has(revoked_, transfer->id);
  }
  // The entry is the target's only way to learn that it may take the slots.
  const bool taken = target != nullptr && target->version > transfer->peer_version && theirs == nullptr;
  if (const SlotSet slots = ToSet(transfer->slots);
      (slots & released).any() && (taken || !cluster_->HasNodes(transfer->peer_group))) {
    next->slots = ToRanges(ToSet(next->slots) & ~slots);
    transfer->stage = Stage::kLeftOver;
    return !transfer->by_key;  // that slot was empty when it was given
  }
  // After a takeover, the target may have lost all knowledge of the transfer. A target that has ended and was founded
  // again has a new generation too, but it took the slots and passed them on.
  const bool unaware = target != nullptr && target->takeovers != 0 &&
                       target->version.generation > transfer->peer_version.generation && theirs == nullptr &&
                       !target->ended && !Overlap(target->slots, transfer->slots) &&
                       cluster_->OwnerEpoch(transfer->slots[0].first) <= next->epoch;
  return !unaware && !Has(revoked_, transfer->id);
}

void SlotChanges::AbortDoubts(Configuration* next) const {
  groups_->ForEachTransferring([&](const Configuration& target) {
    for (const Transfer& theirs : target.transfers) {
      if (theirs.stage != Stage::kInDoubt || theirs.peer_group != next->group ||
          next->FindTransfer(theirs.id) != nullptr || next->transfers.size() >= kMaxTransfers ||
          !cluster_->HasNodes(target.group)) {
        continue;
      }
      next->transfers.push_back({theirs.id, Stage::kAborted, target.group, {theirs.slots[0]}, 0, target.version});
    }
  });
}

void SlotChanges::ApplyWanted(Configuration* next) const {
  SlotSet changed;
  for (const Transfer& move : wanted_) {
    if (changed[move.slot()]) continue;
    changed.set(move.slot());
    if (const auto known = std::ranges::find(next->transfers, move.id, &Transfer::id); known != next->transfers.end()) {
      *known = move;
    } else if (WhyBusy(*next, move).empty()) {
      next->transfers.push_back(move);
    }
  }
  for (Transfer& transfer : next->transfers) {
    if (transfer.stage == Stage::kOffered) PairKeyMove(*groups_, *next, &transfer);
  }
}

bool SlotChanges::Advance(Transfer* transfer, const SlotSet& released, Configuration* next) const {
  if (transfer->stage == Stage::kLeftOver) return !Has(swept_, transfer->id);
  return transfer->incoming() ? AdvanceIncoming(transfer, next) : AdvanceOutgoing(transfer, released, next);
}

void SlotChanges::Propose(const SlotSet& released, Configuration* next) {
  if (added_.any()) {
    next->slots = ToRanges(ToSet(next->slots) | added_);
    MarkAssigned(*cluster_, next);
  }
  std::erase_if(given_, [&](const Transfer& transfer) { return !Contains(*next, transfer.slots); });
  ApplyWanted(next);
  std::vector<Transfer> transfers = std::exchange(next->transfers, {});
  for (Transfer transfer : given_) {
    transfer.epoch = next->epoch;
    // Aborts that were undecided when it was accepted may have taken its place.
    if (transfers.size() < kMaxTransfers) transfers.push_back(std::move(transfer));
  }
  for (const Job& job : expected_) {
    if (!job.saved && transfers.size() < kMaxTransfers) transfers.push_back(job.transfer);
  }
  for (Transfer& transfer : transfers) {
    if (Advance(&transfer, released, next)) next->transfers.push_back(std::move(transfer));
  }
  if (released.any()) {
    SlotSet dropped = released;
    for (const Transfer& transfer : next->transfers) {
      if (transfer.stage == Stage::kGiven) dropped &= ~ToSet(transfer.slots);
    }
    next->slots = ToRanges(ToSet(next->slots) & ~dropped);
  }
  AbortDoubts(next);
}

void SlotChanges::OnSaved(const Configuration& saved) {
  const auto over = [&](const NodeId& id) { return saved.FindTransfer(id) == nullptr; };
  for (Job& job : expected_) job.saved |= !over(job.transfer.id);
  std::erase_if(expected_, [](const Job& job) { return job.ended && job.saved; });
  std::erase_if(given_, [&](const Transfer& transfer) { return !over(transfer.id); });
  wanted_.clear();
  std::erase_if(swept_, over);
  std::erase_if(revoked_, [&](const NodeId& id) { return over(id) && !std::ranges::count(given_, id, &Transfer::id); });
  if (added_.any()) added_ &= ~ToSet(saved.slots);
}

std::vector<Transfer> SlotChanges::Effective(const Configuration& saved) const {
  std::vector<Transfer> transfers = given_;
  for (const Transfer& transfer : saved.transfers) {
    if (!Has(swept_, transfer.id)) transfers.push_back(transfer);
  }
  return transfers;
}

}  // namespace skein::bus::quorum
