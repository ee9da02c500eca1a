#include "ops/admin/standby/standby_link.h"

#include <map>
#include <utility>
#include <variant>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/wall_clock.h"
#include "storage/log/effect_text.h"
#include "storage/shard/slot_effects.h"

namespace skein::admin {
namespace {

// The effects begin and end in database 0, so that they can be concatenated.
void AppendAsEffect(const Operation& operation, std::string* out) {
  const storage::EffectRow& row = *operation.row;
  const storage::LoggedEffect effect(row.name, operation.event == row.event ? "" : operation.event,
                                     {&operation.key, row.head_words() - 1}, operation.words, row.level);
  if (operation.db != 0) storage::WriteSelect(operation.db, out);
  const size_t start = out->size();
  out->resize(start + storage::EffectBound(effect));
  out->resize(static_cast<size_t>(storage::PutEffect(out->data() + start, effect) - out->data()));
  if (operation.db != 0) storage::WriteSelect(0, out);
}

}  // namespace

absl::StatusOr<std::unique_ptr<LiveReader>> ReadAllChanges(const Site& site, const ChangeCursor& from,
                                                           ChangeListener* listener, Output* output) {
  const LiveReader::Options options{from, {"REQUIRE", "ALL", "COMPRESS", "LZ4"}, kEndlessRetries};
  return LiveReader::Open(std::move(site.Copy().cluster()), options, listener, output);
}

StandbyLink::StandbyLink(Site* source, Site* standby, const Options& options, Output* output)
    : source_(*source),
      standby_(*standby),
      options_(options),
      output_(*output),
      layout_(standby->sharded()),
      reporter_(*standby) {}

absl::Status StandbyLink::Start() {
  RETURN_IF_ERROR(reporter_.Start(options_.displace));
  RETURN_IF_ERROR(CheckEarlierRefusal());
  saved_.AdoptFilesOf(standby_.role().cluster);
  ASSIGN_OR_RETURN(const storage::StandbyPositions positions, ReadPositions(standby_));
  const ResumePoint point = ResumePoint::Of(positions, layout_);
  checkpoint_ = point.checkpoint;
  const link::LinkMachine::Options options{
      .source = source_.name(),
      .standby = standby_.name(),
      .holders = layout_.Holders(),
      .has_own_keys = checkpoint_.number == 0 && standby_.survey().SumOfPrimaries("keys") != 0,
      .accept_emptied_source = options_.accept_emptied_source,
      .deadline = options_.deadline};
  machine_.emplace(options, positions, point, Clock::now());
  RETURN_IF_ERROR(sender_.emplace(standby_, standby_.role().generation, &machine_->queues(), &output_).Start());
  ASSIGN_OR_RETURN(reader_, ReadAllChanges(source_, checkpoint_.cursor, this, &output_));
  return Handle(link::Opened{layout_.Holders(reader_->Unsynced())});
}

absl::Status StandbyLink::Step() {
  const bool reads = machine_->takes_changes();
  if (reads) RETURN_IF_ERROR(reader_->Step());
  RETURN_IF_ERROR(outages_.Note(reader_->Unreadable()));
  RETURN_IF_ERROR(Handle(link::Read{Clock::now(), reader_->CaughtUp(), reader_->DeliveredUntil()}));
  return Pump(/*wait=*/!reads && !sender_->drained());
}

absl::Status StandbyLink::Reach(link::Goal goal) {
  RETURN_IF_ERROR(Handle(link::Pursue{Clock::now(), goal}));
  while (machine_->pursuing()) RETURN_IF_ERROR(Step());
  return absl::OkStatus();
}

absl::Status StandbyLink::Pump(bool wait) {
  if (absl::Status turn = reporter_.status(); !turn.ok()) {
    Finish();
    return turn;
  }
  RETURN_IF_ERROR(sender_->Pump(wait));
  return Handle(link::Sent{Clock::now(), sender_->drained()});
}

void StandbyLink::Finish() {
  constexpr std::chrono::seconds kMaxStall(2);
  // The steps of a copy would only leave a slot partial.
  for (Clock::time_point progressed = Clock::now(); sender_ && !copy_ && !sender_->drained();) {
    const size_t before = machine_->queues().bytes();
    reporter_.Linger();
    if (Aborted() || Clock::now() - progressed >= kMaxStall || !sender_->Pump(/*wait=*/true).ok()) break;
    if (machine_->queues().bytes() != before) progressed = Clock::now();
  }
  reporter_.Leave();
  sender_.reset();
}

absl::Status StandbyLink::Handle(const link::Event& event) {
  for (const link::Effect& effect : machine_->Handle(event))
    RETURN_IF_ERROR(std::visit([&](const auto& each) { return this->Perform(each); }, effect));
  return absl::OkStatus();
}

absl::Status StandbyLink::Perform(const link::CopyAgain& effect) {
  if (const Slots slots = layout_.Covered(effect.were_followed); slots.any())
    output_.Say(fmt::format("Copying {} again, because {}.", Count(slots.count(), "slot"), effect.why));
  reader_->Resync(layout_.Covered(effect.slots));
  return absl::OkStatus();
}

absl::Status StandbyLink::Perform(const link::VetCopy& effect) {
  return Remember(guard_.CheckCopy(*reader_, layout_.Covered(effect.slots), effect.accepts_loss));
}

absl::Status StandbyLink::Perform(const link::VetLostTail& effect) {
  Slots in_a_shard;
  for (const ShardProgress& shard : reader_->Progress()) in_a_shard |= shard.slots;
  return Remember(guard_.CheckLostTail(*reader_, layout_.Covered(effect.slots) & in_a_shard));
}

absl::Status StandbyLink::Perform(const link::ReplaceSlots& effect) {
  for (uint16_t slot = 0; slot < kSlots; ++slot) {
    if (effect.slots[slot]) RETURN_IF_ERROR(ReplaceSlot(slot));
  }
  RETURN_IF_ERROR(AwaitRoom(0));
  const size_t slots = layout_.Covered(effect.slots).count();
  output_.Say(fmt::format("Copied {} in {}.", Count(copy_->keys(), "key"), Count(slots, "slot")));
  copy_.reset();
  return Handle(link::Replaced{effect.slots});
}

absl::Status StandbyLink::Perform(const link::NoteCursor& /*effect*/) {
  noted_ = {reader_->Cursor(), reader_->Progress()};
  return absl::OkStatus();
}

absl::Status StandbyLink::Perform(const link::StoreCheckpoint& effect) {
  ++checkpoint_.number;
  checkpoint_.cursor = noted_.cursor;
  checkpoint_.Note(noted_.progress, layout_.Covered(effect.slots), Clock::now(), storage::WallClock());
  if (effect.settles) checkpoint_.history.Settle();
  const std::string text = checkpoint_.Text();
  ASSIGN_OR_RETURN(const bool added, sender_->AddCheckpoint(effect.slots, text, effect.kept, effect.passed));
  if (added) RETURN_IF_ERROR(RemoveReplicatedCopies());
  return Handle(link::CheckpointStored{added ? std::optional(text) : std::nullopt});
}

absl::Status StandbyLink::Perform(const link::AwaitReplicas& /*effect*/) {
  ASSIGN_OR_RETURN(const bool confirmed, sender_->AwaitReplicas(standby_.cluster().map(), std::chrono::seconds(5)));
  return Handle(link::ReplicasAnswered{confirmed});
}

absl::Status StandbyLink::Perform(const link::Report& /*effect*/) {
  reporter_.Update(machine_->complete(), sender_->Problem());
  return absl::OkStatus();
}

// Until the replicas have a slot, a failover of the standby can make it partial again.
absl::Status StandbyLink::RemoveReplicatedCopies() {
  if (saved_.empty() || !standby_.Refresh().ok()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const bool replicated,
                   sender_->AwaitReplicas(standby_.cluster().map(), std::chrono::milliseconds(200)));
  if (replicated) saved_.RemoveAll();
  return absl::OkStatus();
}

absl::Status StandbyLink::OnChange(const CommittedChange& change) {
  const uint64_t position = PositionAfter(change);
  absl::Status status;
  const auto queue = [&](uint16_t slot, std::string_view bytes, bool spans_slots) {
    status.Update(Handle(link::Changed{slot, position, bytes, spans_slots, change.transaction()}));
  };
  if (change.operations().size() == 1) {
    const Operation& operation = change.operations().front();
    effect_.clear();
    AppendAsEffect(operation, &effect_);
    layout_.ForEachHolder(operation, [&](uint16_t slot) { queue(slot, effect_, /*spans_slots=*/false); });
    if (effect_.capacity() > StepQueues::kBatchBytes) std::string().swap(effect_);
    return status;
  }
  std::map<uint16_t, std::string> effects;
  for (const Operation& operation : change.operations()) {
    layout_.ForEachHolder(operation, [&](uint16_t slot) { AppendAsEffect(operation, &effects[slot]); });
  }
  for (const auto& [slot, bytes] : effects) queue(slot, bytes, effects.size() > 1);
  return status;
}

absl::Status StandbyLink::OnResync(const Slots& slots, ResyncReason why) {
  return Handle(link::Lost{layout_.Holders(slots), why == ResyncReason::kKeyByKey});
}

absl::Status StandbyLink::OnSnapshot(const Slots& slots, storage::UnixMillis /*time*/) {
  if (layout_.Covered(layout_.Holders(slots)) != slots)
    return absl::UnavailableError("the snapshot of an unsharded cluster lacks some slots");
  copy_.emplace();
  return Handle(link::SnapshotBegun{layout_.Holders(slots)});
}

void StandbyLink::OnLogEnd(const ShardProgress& shard) {
  ShardProgress applied = shard;
  applied.slots &= layout_.Covered(machine_->followed());
  guard_.OnLogEnd(applied);
}

absl::Status StandbyLink::OnKey(const storage::RdbItem& item) {
  return copy_->Add(layout_.HolderOf(item.db, item.key), item);
}

absl::Status StandbyLink::Remember(const absl::Status& verdict) {
  if (!absl::IsDataLoss(verdict)) return verdict;
  // The connections have been idle since the start, and the nodes may have changed.
  Site standby = standby_.Copy();
  RETURN_IF_ERROR(standby.Refresh());
  RETURN_IF_ERROR(standby.Survey());
  RETURN_IF_ERROR(standby.SetRole(standby_.role().Become(kStandbyRole), Message(verdict)));
  return verdict;
}

absl::Status StandbyLink::CheckEarlierRefusal() {
  ASSIGN_OR_RETURN(const std::string refusal, standby_.ReadNote());
  if (refusal.empty()) return absl::OkStatus();
  if (!options_.accept_emptied_source) return absl::DataLossError(refusal);
  return standby_.SetRole(standby_.role().Become(kStandbyRole));
}

absl::Status StandbyLink::AwaitRoom(size_t bytes) {
  while (machine_->queues().bytes() > bytes) {
    // The first signal does not stop a replacement that is making progress, because it would leave a slot partial.
    const absl::Status read = reader_->ReadAhead();
    if (!absl::IsCancelled(read) || Aborted() || !sender_->Problem().empty()) RETURN_IF_ERROR(read);
    RETURN_IF_ERROR(Pump(/*wait=*/true));
  }
  return absl::OkStatus();
}

absl::Status StandbyLink::ReplaceSlot(uint16_t slot) {
  const auto send = [&](const storage::StandbyStep& step) {
    RETURN_IF_ERROR(
        Handle(link::Copied{{.slot = slot, .partial = step.partial, .to = step.to, .effects = step.effects}}));
    return AwaitRoom(link::LinkMachine::kMaxQueuedBytes / 4);
  };
  if (copy_->FitsOnePart(slot) || machine_->IsExpendable(slot)) {
    return copy_->Read(slot, [&](std::string_view effects, bool last) {
      return send({.partial = !last, .to = RandomPosition(), .effects = effects});
    });
  }
  SavedCopy saved(standby_.role().cluster, RandomPosition());
  if (const absl::Status written = saved.Write(slot, *copy_); !written.ok()) return ScratchError(written);
  const absl::Status sent = saved.Read(/*position=*/0, send);
  // A link that has taken over may have removed the file.
  RETURN_IF_ERROR(absl::IsNotFound(sent) ? absl::UnavailableError(Message(sent)) : sent);
  RETURN_IF_ERROR(AwaitRoom(0));
  saved_.Add(slot, std::move(saved));
  return absl::OkStatus();
}

absl::Status StandbyLink::OnSynced(const Slots& slots) {
  if (!copy_) return absl::InternalError("the standby's checkpoint is from a stream without snapshots");
  return Handle(link::SnapshotRead{layout_.Holders(slots), RandomPosition()});
}

}  // namespace skein::admin
