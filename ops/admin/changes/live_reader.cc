#include "ops/admin/changes/live_reader.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {

absl::StatusOr<std::unique_ptr<LiveReader>> LiveReader::Open(Cluster cluster, const Options& options,
                                                             ChangeListener* listener, Output* output) {
  ASSIGN_OR_RETURN(ClusterReader logs, ClusterReader::FromCursor(options.from.logs));
  const std::string cluster_id = cluster.id();
  std::unique_ptr<LiveReader> reader(new LiveReader(std::move(cluster), options, std::move(logs), listener, output));
  reader->context_.state.cluster_id = cluster_id;
  RETURN_IF_ERROR(reader->watch_.Start());
  return reader;
}

LiveReader::LiveReader(Cluster cluster, const Options& options, ClusterReader reader, ChangeListener* listener,
                       Output* output)
    : context_{cluster.access(), options.selection,        listener, output, std::move(reader),
               options.from,     options.divides_snapshots},
      watch_(std::move(cluster), Patience(options.retry_limit, output), &context_.wakeup) {
  context_.readable.insert(context_.readable.begin(), "READABLE");
  context_.state.logs.clear();
  for (const std::string& id : context_.reader.ShardIds()) sources_.try_emplace(id, id, &context_);
}

LiveReader::~LiveReader() {
  for (auto& [id, source] : sources_) source.Stop();  // so that the threads end together
}

absl::Status LiveReader::Step() {
  if (!context_.more) context_.wakeup.Wait(std::chrono::milliseconds(50));
  ASSIGN_OR_RETURN(listing_, watch_.Current());
  if (listing_ == nullptr) return absl::OkStatus();
  RETURN_IF_ERROR(FeedAll());
  ASSIGN_OR_RETURN(context_.more, context_.reader.Advance(*this, Clock::now(), all_attached_));
  context_.has_copied = false;
  for (auto& [id, source] : sources_) RETURN_IF_ERROR(source.Sync([this] { return ReadAhead(); }));
  return absl::OkStatus();
}

absl::Status LiveReader::FeedAll() {
  for (const auto& [id, shard] : listing_->shards) sources_.try_emplace(id, id, &context_);
  bool all_attached = listing_->has_all_slots;
  for (auto entry = sources_.begin(); entry != sources_.end();) {
    auto& [id, source] = *entry;
    RETURN_IF_ERROR(source.Feed(*listing_));
    if (source.Departed(*listing_)) {
      source.EndLogs();
      context_.state.views.erase(id);
      entry = sources_.erase(entry);
    } else {
      all_attached = all_attached && source.connected();
      ++entry;
    }
  }
  if (all_attached) all_attached_ = listing_->began;
  return absl::OkStatus();
}

absl::Status LiveReader::ReadAhead() {
  for (auto& [id, source] : sources_) RETURN_IF_ERROR(source.ReadAhead());
  return CheckInterrupt();
}

absl::Status LiveReader::OnTransaction(const Transaction& transaction) {
  RETURN_IF_ERROR(change_.Read(transaction));
  if (!change_.notes().empty()) RETURN_IF_ERROR(context_.listener->OnNotes(transaction.shard_id, change_.notes()));
  if (change_.operations().empty()) return absl::OkStatus();
  if (context_.state.copies) {
    if (const std::optional<Slots> spoiled = change_.Spoils(context_.state.stale)) {
      context_.state.stale |= *spoiled;
      RETURN_IF_ERROR(context_.listener->OnResync(*spoiled, ResyncReason::kUnknownValue));
    }
  }
  return context_.listener->OnChange(change_);
}

absl::Status LiveReader::OnLost(const Slots& slots, SlotLoss why) {
  context_.state.stale &= ~slots;
  return context_.listener->OnResync(slots, why == SlotLoss::kNoHistory  ? ResyncReason::kNoHistory
                                            : why == SlotLoss::kKeyByKey ? ResyncReason::kKeyByKey
                                                                         : ResyncReason::kNoHandover);
}

ChangeCursor LiveReader::Cursor() const {
  ChangeCursor cursor = context_.state;
  cursor.logs = context_.reader.Cursor();
  return cursor;
}

bool LiveReader::Complete() const { return CaughtUp() && (Unsynced() & listing_->assigned).none(); }

bool LiveReader::CaughtUp() const {
  const auto is_current = [](const auto& entry) { return entry.second.connected() && entry.second.caught_up(); };
  return listing_ != nullptr && listing_->has_all_slots && std::ranges::all_of(sources_, is_current);
}

std::optional<Clock::time_point> LiveReader::DeliveredUntil() {
  Clock::time_point until = Clock::time_point::max();
  Slots covered;
  for (const auto& [id, source] : sources_) {
    const Slots& followed = context_.reader.FollowedIn(id);
    if (followed.any()) until = std::min(until, source.delivered().own);
    covered |= followed;
  }
  return covered.all() && context_.state.stale.none() ? std::optional(until) : std::nullopt;
}

std::vector<ShardProgress> LiveReader::Progress() const {
  std::vector<ShardProgress> shards;
  shards.reserve(sources_.size());
  for (const auto& [id, source] : sources_) shards.push_back(source.Progress());
  return shards;
}

const ShardListing::Shard* LiveReader::FindShard(const std::string& id) const {
  return listing_ != nullptr && listing_->shards.contains(id) ? &listing_->shards.at(id) : nullptr;
}

absl::Status LiveReader::Unreadable() const {
  if (listing_ != nullptr) RETURN_IF_ERROR(listing_->obstacle);
  if (listing_ == nullptr || !listing_->has_all_slots) {
    return absl::UnavailableError("some slots have no primary that answers");
  }
  for (const auto& [id, source] : sources_) {
    if (source.attached()) continue;
    const std::string cause = source.failure().empty() ? "" : ": " + source.failure();
    return absl::UnavailableError(absl::StrCat("the change feed of shard ", id, " is unavailable", cause));
  }
  return absl::OkStatus();
}

absl::Status LiveReader::Obstacle() const {
  RETURN_IF_ERROR(Unreadable());
  bool working = false;
  for (const auto& [id, source] : sources_) working = working || source.copying() || !source.caught_up();
  const Slots missing = Unsynced() & listing_->assigned;
  if (working || missing.none()) return absl::OkStatus();
  return absl::UnavailableError("waiting for a snapshot, or for the end of a key-by-key migration, of " +
                                Count(missing.count(), "slot"));
}

}  // namespace skein::admin
