#include "bus/quorum/key_moves.h"

#include <algorithm>

namespace skein::bus::quorum {
namespace {

using enum Transfer::Stage;

// Never 0. It changes with the primary of either group, so neither has to remember the attempts of earlier terms.
uint64_t FenceOf(const Transfer& import, uint64_t target_term) {
  return Mix(import.id.Hash() ^ Mix(import.source_term ^ Mix(target_term))) | 1;
}

bool AdvanceImport(const Acceptor& groups, const Configuration& next, Transfer* import) {
  const Transfer* const theirs = FindCounterpart(groups, *import);
  const bool given_up = theirs != nullptr && (theirs->stage == kRecalling || theirs->stage == kAborted);
  if (given_up || Overlap(next.slots, import->slots)) {
    import->stage = kInDoubt;
    return true;
  }
  // A successor of this primary may know an older configuration of the source than the entry does.
  const ConfigurationPtr source = groups.Newest(import->peer_group);
  if (source != nullptr && !source->ended && source->version > import->peer_version &&
      source->term != import->source_term) {
    import->source_term = source->term;
    import->peer_version = source->version;
  }
  return true;
}

}  // namespace

const Transfer* FindKeyMove(const Configuration& configuration, uint16_t slot) {
  const auto found = std::ranges::find_if(
      configuration.transfers, [slot](const Transfer& transfer) { return transfer.open() && transfer.slot() == slot; });
  return found == configuration.transfers.end() ? nullptr : &*found;
}

const Transfer* FindCounterpart(const Acceptor& groups, const Transfer& transfer) {
  const ConfigurationPtr peer = groups.Newest(transfer.peer_group);
  return peer == nullptr ? nullptr : peer->FindTransfer(transfer.id);
}

Transfer OpenKeyMove(const NodeId& id, Transfer::Stage stage, uint16_t slot, const NodeId& peer_group) {
  return {
      .id = id, .stage = stage, .peer_group = peer_group, .slots = {{slot, slot}}, .peer_version = {}, .by_key = true};
}

void PairKeyMove(const Acceptor& groups, const Configuration& own, Transfer* offer) {
  const ConfigurationPtr target = groups.Newest(offer->peer_group);
  const Transfer* const import = target == nullptr ? nullptr : FindKeyMove(*target, offer->slot());
  if (import == nullptr || import->stage != kImporting || import->peer_group != own.group ||
      own.FindTransfer(import->id) != nullptr) {
    return;
  }
  offer->id = import->id;
  offer->stage = kMigrating;
  offer->source_term = own.term;
  offer->peer_version = target->version;
}

bool AdvanceKeyMove(const Acceptor& groups, const Configuration& next, Transfer* transfer) {
  if (transfer->stage == kImporting) return AdvanceImport(groups, next, transfer);
  if (!Overlap(next.slots, transfer->slots)) return false;
  if (transfer->stage == kOffered) return true;
  const ConfigurationPtr target = groups.Newest(transfer->peer_group);
  if (target == nullptr || target->version <= transfer->peer_version) return true;
  const Transfer* const import = target->FindTransfer(transfer->id);
  // The target ends an import only on this group's word, unless a takeover has made it forget the import.
  if (import == nullptr || !import->incoming()) return false;
  if (import->stage == kInDoubt) transfer->stage = kRecalling;
  return true;
}

SlotMove ShowKeyMove(const Acceptor& groups, const Configuration& own, const Transfer& transfer) {
  using Phase = SlotMove::Phase;
  const ConfigurationPtr peer = groups.Newest(transfer.peer_group);
  const Transfer* const theirs = FindCounterpart(groups, transfer);
  SlotMove move{.slot = transfer.slot(),
                .peer_id = (peer != nullptr ? peer->primary : NodeId()).Hex(),
                .phase = Phase::kUnpaired,
                .transfer_id = transfer.id.Hex(),
                .session = Mix(transfer.id.Hash() ^ Mix(own.term)) | 1};
  if (transfer.stage == kRecalling || transfer.stage == kInDoubt) {
    move.phase = Phase::kRecalled;
  } else if (transfer.stage == kImporting) {
    if (theirs != nullptr && (theirs->stage == kMigrating || theirs->stage == kGiven)) move.phase = Phase::kOpen;
    move.fence = FenceOf(transfer, own.term);
  } else if (transfer.stage != kOffered) {
    move.phase = Phase::kOpen;
    move.inherited = transfer.source_term != own.term;
    if (theirs != nullptr && theirs->stage == kImporting && theirs->source_term == own.term) {
      move.fence = FenceOf(*theirs, peer->term);
    }
  }
  return move;
}

}  // namespace skein::bus::quorum
