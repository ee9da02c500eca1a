#include "storage/shard/shard.h"

#include <algorithm>
#include <random>
#include <utility>

#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/base/wall_clock.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/prefetcher.h"
#include "storage/keyspace/reclaimer.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/log/log.h"
#include "storage/shard/effect_listener.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/snapshot_engine.h"

namespace skein::storage {
namespace {

// Commands of a Redis AOF or primary run at time 0, so that nothing expires. Records and access times need the clock.
UnixMillis RealTime(UnixMillis now) { return now != 0 ? now : WallClock(); }

}  // namespace

Shard::Shard(const ShardOptions& options, Log* log)
    : options_(options),
      log_(log),
      keyspace_(std::make_unique<Keyspace>(options.databases, options.index, options.count, options.background_free)),
      random_state_(HashKey("random") | 1) {}

Shard::~Shard() {
  for (QueuedSnapshot& queued : std::exchange(queued_, {})) queued.begun(absl::CancelledError("the shard has gone"));
  CancelSnapshot();
}

void Shard::AddObserver(MutationObserver* observer) { observers_.push_back(observer); }

void Shard::AddListener(std::unique_ptr<EffectListener> listener) { listeners_.push_back(std::move(listener)); }

[[gnu::noinline]] void Shard::EndListenersRecord() {
  std::erase_if(listeners_, [this](const auto& listener) { return !listener->OnRecordEnd(*this); });
}

bool Shard::SnapshotDelaysExpiry() const { return snapshot_ != nullptr && snapshot_->overfull(); }

void Shard::AddDisposable(std::span<const std::string_view> arguments) {
  for (const std::string_view argument : arguments) {
    if (argument.size() < kLeastReleased) continue;
    if (deferred_ == nullptr) deferred_ = std::make_unique<DeferredEffects>();
    deferred_->AddDisposable(argument);
  }
}

Lsn Shard::End() {
  if (!omitted_.empty()) [[unlikely]]
    DeleteOmitted();
  if (!listeners_.empty()) [[unlikely]]
    EndListenersRecord();
  if (deferred_ != nullptr) [[unlikely]] {
    if (log_ != nullptr) deferred_->End(*log_);
    deferred_.reset();
  }
  return log_ == nullptr ? 0 : log_->EndRecord(RealTime(now_));
}

// ---- Lookup --------------------------------------------------------------------------------------------------------

void Shard::Prefetch(uint32_t db, const Key& key, Prefetcher* prefetcher) const {
  prefetcher->Add(keyspace_->db(db), key);
}

Shard::FieldHint Shard::PrefetchPiece(uint32_t db, const Key& key, std::string_view field) const {
  const Entry* const entry = Raw(db, key);
  if (entry == nullptr) return {};
  const uint64_t hash = HashKey(field);
  if (entry->type() == ValueType::kSortedSet) return {.members = SortedSet(*entry).Prefetch(hash), .hash = hash};
  if (!Hash::IsIn(*entry)) return {};
  const PackedPairs piece = Hash(*entry).PieceOf(hash);
  piece.PrefetchTags();
  return {.piece = piece.data(), .hash = hash};
}

void Shard::PrefetchField(const FieldHint& hint) {
  if (hint.piece != nullptr) PackedPairs(hint.piece).PrefetchPair(PackedPairs::TagOf(hint.hash));
  if (hint.members != nullptr) hint.members->PrefetchLeaf(hint.hash);
}

Entry* Shard::Raw(uint32_t db, const Key& key) const { return keyspace_->db(db).Find(key); }

Entry* Shard::Find(uint32_t db, const Key& key, Touch touch) {
  if (!slot_guard_.Allows(key.slot)) return nullptr;
  Entry* const entry = Raw(db, key);
  if (entry == nullptr) return nullptr;
  if (IsExpired(*entry)) {
    if (deletes_expired_) DeleteExpired(db, key);
    return nullptr;
  }
  if (touch == Touch::kYes) {
    // Written only when it differs: a read that writes costs a cache line.
    const uint32_t access = AccessNow(entry);
    if (entry->access() != access) {
      entry->set_access(access);
      if ((collects_hints_ && hints_.HasRoom(/*replaces=*/false)) || export_ != nullptr) [[unlikely]]
        ShareUse(key.slot, HintOf(db, *entry, /*replaces=*/false));
    }
  }
  return entry;
}

bool Shard::IsExpired(const Entry& entry) const { return entry.has_expiry() && now_ > entry.expire_at(); }

// Counters decay by this node's clock, and only while it runs: a log has no reads that would make up for the decay.
UnixMillis Shard::AccessTime() const { return access_rule_.counts && applying_ ? WallClock() : RealTime(now_); }

uint32_t Shard::AccessNow(const Entry* entry) {
  const UnixMillis now = AccessTime();
  if (!access_rule_.counts) [[likely]]
    return LruClock(now);
  if (entry == nullptr) return FirstAccess(now, access_rule_);
  random_state_ = random_state_ * 6364136223846793005u + 1442695040888963407u;
  return NextAccess(entry->access(), now, access_rule_, static_cast<uint32_t>(random_state_ >> 32));
}

// ---- Room ----------------------------------------------------------------------------------------------------------

Shard::Evicted Shard::EvictSome(const EvictionRule& rule, uint64_t bytes, uint64_t most, uint64_t floor) {
  DCHECK(decides_expiry_);
  Evicted gone;
  const uint64_t before = entry_bytes();
  const auto pinned = [this](std::string_view key) { return pinned_.Contains(key); };
  while (gone.keys < most && gone.bytes < bytes) {
    const auto [next, spared] = evictor_.Next(*keyspace_, rule, access_rule_, now_, floor, pinned);
    gone.more = next.has_value() || spared;
    gone.spared = spared;
    if (!next.has_value()) break;
    ++gone.keys;
    Delete(next->db, next->key, "evicted", /*lazy=*/true);
    gone.bytes = before - entry_bytes();
  }
  expired_.evicted += gone.keys;
  return gone;
}

uint64_t Shard::entry_bytes() const { return keyspace_->entry_bytes(); }

// ---- Expiry --------------------------------------------------------------------------------------------------------

void Shard::DeleteExpired(uint32_t db, const Key& key) {
  if (pinned_.Contains(key.slot) || !Append(db, key.slot, Verb::kDel, "expired", {key.bytes})) return;
  EraseEntry(db, key);
  ++expired_.keys;
  Announce(db, key.slot, key.bytes, "expired", false);
}

void Shard::OmitExpired(uint32_t db, const Entry& entry, std::optional<std::string_view> field) {
  if (!deletes_omitted_ || !deletes_expired_) return;
  auto& fields = omitted_[{db, std::string(entry.key())}];
  if (field.has_value()) fields.emplace(*field);
}

bool Shard::OmitIfExpired(uint32_t db, const Entry& entry) {
  if (!IsExpired(entry)) return false;
  OmitExpired(db, entry);
  return true;
}

// Both calls check the time again, because a later command of the transaction may have written the key.
[[gnu::noinline]] void Shard::DeleteOmitted() {
  for (const auto& [place, fields] : std::exchange(omitted_, {})) {
    const auto& [db, name] = place;
    const Key key(name);
    if (Find(db, key, Touch::kNo) == nullptr) continue;
    ExpireFields(db, key, std::vector<std::string_view>(fields.begin(), fields.end()));
  }
}

uint32_t Shard::ExpireDueKeys(uint32_t db, uint32_t budget) {
  // For keys that cannot be deleted now, such as those of an import.
  constexpr UnixMillis kRetryMillis = 1000;
  Database& database = keyspace_->db(db);
  std::vector<const Entry*> due;
  const ExpiryBounds::Step step = database.expiry_bounds().Sweep(now_, budget, &due);
  expiry_.position(db).keys_due = step.more;
  std::vector<Key> keys;
  keys.reserve(due.size());
  Prefetcher prefetcher;
  for (const Entry* entry : due) prefetcher.Add(database, keys.emplace_back(entry->key()));
  prefetcher.Run();
  std::string name;  // outlives the entry
  for (Key& key : keys) {
    key.bytes = name.assign(key.bytes);
    const uint64_t before = expired_.keys;
    DeleteExpired(db, key);
    if (expired_.keys == before) database.expiry_bounds().Schedule(key.hash, now_ + kRetryMillis);
  }
  return step.work;
}

Shard::ExpireSlice Shard::ExpireSome(uint32_t max_keys) {
  DCHECK(decides_expiry_);
  const uint64_t before = expired_.keys;
  expiry_.Refill(*keyspace_, now_);
  uint64_t used = 0;
  for (size_t left = expiry_.size(); left > 0 && used < max_keys; --left) {
    const uint32_t db = expiry_.Pop();
    const uint32_t fields = ExpireDueFields(db, max_keys);
    used += fields;
    if (ExpiringKeyCount(db) != 0) used += ExpireDueKeys(db, max_keys);
    if (fields == max_keys || (ExpiringKeyCount(db) != 0 && expiry_.position(db).keys_due)) expiry_.Push(db);
  }
  return {static_cast<uint32_t>(expired_.keys - before), expiry_.size() != 0};
}

// ---- Whole-keyspace reads ------------------------------------------------------------------------------------------

uint64_t Shard::KeyCount(uint32_t db) const { return keyspace_->db(db).size(); }

uint64_t Shard::ExpiringKeyCount(uint32_t db) const { return keyspace_->db(db).expiring(); }

uint64_t Shard::PartlyExpiringKeyCount(uint32_t db) const { return keyspace_->db(db).partly_expiring_hashes(); }

uint8_t Shard::NeededLevel() const { return keyspace_->level_totals().Highest(); }

uint64_t Shard::AverageTtlMillis(uint32_t db) const {
  const UnixMillis mean = keyspace_->db(db).mean_expiry();
  return mean > now_ ? static_cast<uint64_t>(mean - now_) : 0;
}

uint64_t Shard::KeyCountInSlot(uint32_t db, uint16_t slot) const {
  if (slot >= kSlots || slot % options_.count != options_.index) return 0;
  return keyspace_->db(db).size_in_slot(slot);
}

uint64_t Shard::KeyCountInSlot(uint16_t slot) const {
  uint64_t keys = 0;
  for (const uint32_t db : keyspace_->used_databases()) keys += KeyCountInSlot(db, slot);
  return keys;
}

void Shard::KeysInSlot(uint32_t db, uint16_t slot, size_t limit,
                       const std::function<void(std::string_view key)>& fn) const {
  if (KeyCountInSlot(db, slot) == 0) return;
  keyspace_->db(db).ForEachInSlot(slot, limit, [&](const Entry& entry) { fn(entry.key()); });
}

uint64_t Shard::Scan(uint32_t db, uint64_t cursor, size_t count, uint16_t only_slot,
                     const std::function<void(const Entry& entry)>& fn) const {
  if (only_slot != kNoSlot && KeyCountInSlot(db, only_slot) == 0) return 0;
  return keyspace_->db(db).Scan(cursor, std::max<size_t>(count, 1), only_slot, fn);
}

std::optional<std::string> Shard::RandomKey(uint32_t db) {
  constexpr int kTries = 100;  // as Redis does
  for (int i = 0; i < kTries; ++i) {
    random_state_ = random_state_ * 6364136223846793005u + 1442695040888963407u;
    const Entry* entry = keyspace_->db(db).Random(random_state_ ^ (random_state_ >> 32));
    if (entry == nullptr) return std::nullopt;
    std::string key(entry->key());
    if (pinned_.IsHidden(key)) continue;
    if (!IsExpired(*entry)) return key;
    if (deletes_expired_) DeleteExpired(db, Key(key));
  }
  return std::nullopt;
}

// ---- Snapshots -----------------------------------------------------------------------------------------------------

absl::StatusOr<SnapshotStart> Shard::BeginSnapshot(const SnapshotOptions& options) {
  if (snapshot_ != nullptr) {
    return absl::FailedPreconditionError("a snapshot of shard " + std::to_string(index()) + " is running");
  }
  if (loading_) {
    return absl::FailedPreconditionError("shard " + std::to_string(index()) + " is still being loaded");
  }
  SnapshotStart start;
  start.lsn = log_ == nullptr ? 0 : log_->end();
  for (uint32_t db = 0; db < databases(); ++db) {
    if (KeyCount(db) != 0) start.databases.push_back({db, KeyCount(db), ExpiringKeyCount(db)});
    start.timed_fields = start.timed_fields || PartlyExpiringKeyCount(db) != 0;
  }
  start.libraries = libraries_;
  snapshot_ = std::make_unique<Snapshot>(options, index(), keyspace_.get(), access_rule_);
  snapshot_sink_ = options.sink.get();
  return start;
}

SnapshotStep Shard::StepSnapshot(size_t entries) {
  if (snapshot_ == nullptr) return SnapshotStep::kNone;
  const SnapshotStep step = snapshot_->Step(entries);
  if (step != SnapshotStep::kDone) return step;
  const bool others_wait = !queued_.empty();
  EndSnapshot(absl::OkStatus());
  return others_wait && snapshot_ != nullptr ? SnapshotStep::kMore : SnapshotStep::kDone;
}

void Shard::CancelSnapshot() {
  if (snapshot_ != nullptr) EndSnapshot(absl::CancelledError("the snapshot was cancelled"));
}

void Shard::EndSnapshot(const absl::Status& status) {
  // The sink may begin the next one.
  const std::unique_ptr<Snapshot> ended = std::move(snapshot_);
  ended->End(status);
  BeginQueued();
}

void Shard::QueueSnapshot(SnapshotOptions options, std::function<void(absl::StatusOr<SnapshotStart>)> begun,
                          std::function<void(Shard&)> before) {
  queued_.push_back({std::move(options), std::move(begun), std::move(before)});
  BeginQueued();
}

void Shard::BeginQueued() {
  while (snapshot_ == nullptr && !queued_.empty()) {
    const QueuedSnapshot next = std::move(queued_.front());
    queued_.pop_front();
    if (next.before) next.before(*this);
    next.begun(BeginSnapshot(next.options));
  }
}

void Shard::CancelSnapshotOf(const SnapshotSink* sink) {
  if (snapshot_ != nullptr && snapshot_sink_ == sink) return CancelSnapshot();
  for (auto at = queued_.begin(); at != queued_.end(); ++at) {
    if (at->options.sink.get() != sink) continue;
    const QueuedSnapshot taken = std::move(*at);
    queued_.erase(at);
    taken.begun(absl::CancelledError("the snapshot was cancelled"));
    return;
  }
}

uint64_t Shard::snapshot_saved_keys() const { return snapshot_ == nullptr ? 0 : snapshot_->saved_keys(); }

uint64_t Shard::snapshot_kept_bytes() const { return snapshot_ == nullptr ? 0 : snapshot_->kept_bytes(); }

absl::Status Shard::SlowMayWrite() const {
  if (log_ != nullptr) {
    absl::Status status = log_->MayWrite();
    if (!status.ok()) return status;
  }
  if (snapshot_ != nullptr && snapshot_->overfull()) return absl::UnavailableError("room");
  return absl::OkStatus();
}

void Shard::DetachDatabase(uint32_t db) {
  ++flushes_;
  std::unique_ptr<Database> detached = keyspace_->Detach(db);
  if (snapshot_ != nullptr) snapshot_->Keep(&detached);
  if (detached == nullptr) return;
  keyspace_->reclaimer()->borrowed().OnFlushed(detached.get());
  keyspace_->FreeLater(std::move(detached));
}

// ---- Accounting ----------------------------------------------------------------------------------------------------

uint64_t Shard::used_bytes() const { return keyspace_->bytes() + snapshot_kept_bytes(); }

uint64_t Shard::reclaiming_bytes() const { return keyspace_->reclaiming_bytes(); }

Shard::Memory Shard::memory() const {
  const BorrowedValues::Retained values = keyspace_->reclaimer()->borrowed().retained();
  Memory memory{.lazy_free = reclaiming_bytes(), .snapshot_retained = values.bytes, .largest_retained = values.largest};
  memory.live = keyspace_->live_bytes();
  if (snapshot_ != nullptr) {
    memory.snapshot_buffer = snapshot_->buffer_bytes();
    memory.snapshot_retained += snapshot_->detached_bytes();
  }
  return memory;
}

bool Shard::Housekeep() { return keyspace_->Reclaim(); }

}  // namespace skein::storage
