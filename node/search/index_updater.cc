#include "node/search/index_updater.h"

#include <algorithm>
#include <map>
#include <utility>

#include "glog/logging.h"
#include "node/search/index_growth.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/keyspace.h"

namespace skein::node {

IndexUpdater::IndexUpdater(storage::Shard* shard) : shard_(*shard) {
  for (size_t slot = shard->index(); slot < storage::kSlots; slot += shard->keyspace().shard_count()) slots_->set(slot);
}

void IndexUpdater::Adopt(const IndexSetPtr& indexes) {
  const IndexSetPtr before = std::exchange(indexes_, indexes);
  const auto& now = indexes_->registry().by_id();
  bool filter_fits = true;
  now.ForEachDifference(before->registry().by_id(), [&](uint64_t id) {
    const auto *const earlier = before->registry().by_id().Find(id), *const current = now.Find(id);
    ReviewBackfill(id, earlier == nullptr || current == nullptr ||
                           !search::HaveSameFields(*earlier->definition, *current->definition));
    if (current == nullptr) {
      deferred_.erase(id);
      ++stale_in_filter_;
      return;
    }
    for (const std::string& prefix : current->definition->prefixes) filter_fits &= filter_.Add(prefix);
  });
  if (incomplete_.exchange(false)) {
    for (const auto& [id, index] : now.List()) ReviewBackfill(id, /*has_new_fields=*/false);
  }
  if (!filter_fits || 8 * stale_in_filter_ > now.size()) RebuildFilter();
  if (now.empty()) touched_.clear();
  shard_.ObserveKeys(now.empty() ? nullptr : this, database());
}

void IndexUpdater::ReviewBackfill(uint64_t id, bool has_new_fields) {
  const LiveIndexPtr* const live = indexes_->live().Find(id);
  if (live == nullptr || !(*live)->WantsBackfill(shard_.index())) {
    for (Backfill& backfill : backfills_) backfill.Remove(id);
  } else if (has_new_fields || (*live)->NeedsBackfill(shard_.index())) {
    BeginBackfill(indexes_->registry().by_id().at(id));
  }
}

void IndexUpdater::RebuildFilter() {
  std::vector<std::string_view> prefixes;
  for (const auto& [id, index] : indexes_->registry().by_id().List())
    prefixes.insert(prefixes.end(), index.definition->prefixes.begin(), index.definition->prefixes.end());
  filter_ = PrefixFilter(prefixes);
  stale_in_filter_ = 0;
}

void IndexUpdater::Follow(uint32_t db) {
  if (db == database()) return;
  db_.store(db, std::memory_order_relaxed);
  if (indexes_->live().empty()) return;
  shard_.ObserveKeys(this, db);
  erased_ = false;
  OnDatabaseReplaced();
}

void IndexUpdater::BeginBackfill(const search::RegisteredIndex& index) {
  LiveIndex& live = *indexes_->live().at(index.id);
  for (Backfill& earlier : backfills_) earlier.Remove(index.id);
  const bool rebuilds = live.backfill().rebuilds;
  if (backfills_.empty() || !backfills_.back().Accepts(rebuilds))
    backfills_.emplace_back(&shard_, database(), rebuilds);
  backfills_.back().Add(index, live);
  backfilling_.store(true, std::memory_order_relaxed);
}

Backfill::Result IndexUpdater::StepBackfills(const Backfill::Room& room) {
  using enum Backfill::Result;
  if (!deferred_.empty()) return PushDeferred(room);
  backfilling_.store(!backfills_.empty(), std::memory_order_relaxed);
  if (backfills_.empty()) return kDone;
  Backfill::Result obstacle = kPaused;
  for (size_t left = backfills_.size(); left > 0 && !shard_.loading(); --left) {
    erased_ = false;
    const Backfill::Result result = backfills_.front().Step(*indexes_, room);
    if (result != kDone) backfills_.push_back(std::move(backfills_.front()));
    backfills_.pop_front();
    backfilling_.store(!backfills_.empty(), std::memory_order_relaxed);
    if (result == kProgress || result == kDone) return result;
    if (result == kAwaitsWorkers) obstacle = result;
  }
  return obstacle;
}

void IndexUpdater::OnDatabaseReplaced() {
  if (std::exchange(erased_, true)) return;
  touched_.clear();
  backfills_.clear();
  deferred_.clear();
  for (const search::RegisteredIndex& index : indexes_->registry().List()) {
    indexes_->live().at(index.id)->EraseShard(shard_.index(), slots_);
    BeginBackfill(index);
  }
}

void IndexUpdater::Touch(const storage::Key& key, const storage::Entry& entry, bool before) {
  const std::optional<search::KeyType> type = DocumentTypeOf(entry);
  if (!type.has_value() || erased_) return;
  // A small document is indexed about as fast as two are compared.
  constexpr size_t kSmallestComparedJson = 2048;
  // Each earlier value takes memory until the record ends.
  constexpr size_t kMostRevisions = 16;
  Touched* touched = nullptr;
  bool first_before = false, wants_image = false;
  indexes_->registry().ForEachCovering(entry.key(), [&](const search::RegisteredIndex& index) {
    if (index.definition->key_type != type) return;
    if (touched == nullptr) {
      const auto [position, first] = touched_.try_emplace(std::string(entry.key()), Touched{key.slot});
      touched = &position->second;
      first_before = first && before;
    }
    if (!first_before) return;
    wants_image |= indexes_->live().at(index.id)->wants_images();
    if (type == search::KeyType::kHash) {
      touched->digests.emplace_back(index.id, search::HashDigest::Of(*index.definition, entry));
    } else if (touched->json_before == nullptr && touched_.size() <= kMostRevisions &&
               entry.memory_usage() >= kSmallestComparedJson) {
      touched->json_before =
          std::make_shared<search::Capture>(*search::Capture::OfEntry(*index.definition, entry, key.slot));
    }
  });
  if (!first_before) return;
  touched->type_before = type;
  if (wants_image) touched->image = storage::EntryPtr(storage::EntryOps::CopyAs(&entry, entry.key()));
}

const storage::Entry* IndexUpdater::Find(std::string_view key) const {
  return shard_.keyspace().db(database()).Find(storage::Key(key, storage::KeySlot(database(), key)));
}

std::optional<IndexChange> IndexUpdater::ChangeFor(const search::RegisteredIndex& index, const std::string& key,
                                                   const Touched& touched, const storage::Entry* entry) const {
  const search::Definition& definition = *index.definition;
  if (entry == nullptr || DocumentTypeOf(*entry) != definition.key_type)
    return touched.type_before == definition.key_type ? std::optional<IndexChange>(ErasedKey{key}) : std::nullopt;
  for (const auto& [id, before] : touched.digests) {
    if (id != index.id) continue;
    const search::HashDigest now = search::HashDigest::Of(definition, *entry);
    if (now.fields != before.fields) break;
    // An image needs a change in the queue, which tells the jobs that read the index before from those that do after.
    if (now.expire_at == before.expire_at && touched.image == nullptr) return std::nullopt;
    return UnchangedValues{key, now.expire_at};
  }
  search::Capture capture = *search::Capture::OfEntry(definition, *entry, touched.slot);
  if (touched.json_before == nullptr || definition.key_type != search::KeyType::kJson) return capture;
  return JsonRevision{touched.json_before, std::move(capture)};
}

DefinitionPtr IndexUpdater::LeaveToBackfill(const search::RegisteredIndex& index, const std::string& key,
                                            IndexChange* change) {
  if (std::holds_alternative<ErasedKey>(*change)) return index.definition;
  for (Backfill& backfill : backfills_) {
    const std::optional<DefinitionPtr> complete = backfill.TakesOverChange(index.id);
    if (!complete.has_value()) continue;
    if (*complete == nullptr) {
      *change = ErasedKey{key};
      break;
    }
    *change = *search::Capture::OfEntry(**complete, *Find(key), storage::KeySlot(database(), key));
    return *complete;
  }
  return index.definition;
}

bool IndexUpdater::MayCapture(size_t bytes, const LiveIndex& index) const {
  constexpr size_t kAlwaysCaptured = 1 << 20, kMostQueued = 2 * ChangeQueue::kMaxBytes;
  if (bytes < kAlwaysCaptured) return true;
  return bytes + index.queued_bytes_of_all_indexes() < kMostQueued && HasAddressSpaceToIndex(bytes, 0, 0);
}

Backfill::Result IndexUpdater::PushDeferred(const Backfill::Room& room) {
  auto& [id, keys] = *deferred_.begin();
  LiveIndex& live = *indexes_->live().at(id);
  const search::RegisteredIndex& index = indexes_->registry().by_id().at(id);
  const ChangeCounts pending = live.pending();
  if (room.IsBusy(pending)) return Backfill::Result::kAwaitsWorkers;
  const std::string& key = *keys.begin();
  const storage::Entry* const entry = Find(key);
  std::optional<search::Capture> capture;
  if (entry != nullptr)
    capture = search::Capture::OfEntry(*index.definition, *entry, storage::KeySlot(database(), key));
  IndexChange change = capture.has_value() ? IndexChange(*std::move(capture)) : ErasedKey{key};
  const DefinitionPtr definition = LeaveToBackfill(index, key, &change);
  if (HasAddressSpaceToIndex(pending.bytes + BytesOfChange(change), room.index_bytes, room.reusable_bytes)) {
    live.Push(definition, {&change, 1});
    keys.erase(keys.begin());
  } else if (pending.changes != 0) {
    return Backfill::Result::kAwaitsWorkers;
  } else {
    // Writes must not wait for memory, but a backfill can.
    live.Invalidate();
    keys.clear();
  }
  if (keys.empty()) {
    live.EndDeferral(shard_.index());
    deferred_.erase(deferred_.begin());
  }
  return Backfill::Result::kProgress;
}

void IndexUpdater::PushChanges(bool record_ended) {
  std::map<uint64_t, Outgoing> outgoing;
  size_t bytes = 0;
  for (const auto& pair : touched_) {
    const std::string& key = pair.first;
    const Touched& touched = pair.second;
    const storage::Entry* const entry = shard_.keyspace().db(database()).Find(storage::Key(key, touched.slot));
    indexes_->registry().ForEachCovering(key, [&](const search::RegisteredIndex& index) {
      std::optional<IndexChange> change = ChangeFor(index, key, touched, entry);
      if (!change.has_value()) return;
      DefinitionPtr definition = LeaveToBackfill(index, key, &*change);
      Outgoing& out = outgoing[index.id];
      if (out.definition == nullptr || definition != index.definition) out.definition = std::move(definition);
      // A deletion is never deferred, because the backfill that may replace the deferral would not find it.
      const bool captures =
          !std::holds_alternative<ErasedKey>(*change) && !std::holds_alternative<UnchangedValues>(*change);
      if (captures && touched_.size() > 1 && !MayCapture(bytes, *indexes_->live().at(index.id))) {
        deferred_[index.id].insert(key);
        out.defers = true;
        return;
      }
      if (captures) bytes += BytesOfChange(*change);
      out.changes.push_back(*std::move(change));
      const bool was_document = touched.type_before == index.definition->key_type;
      DCHECK(!was_document || touched.image != nullptr || !indexes_->live().at(index.id)->wants_images())
          << "query rule 3: a writer does not keep the earlier value";
      if (was_document && touched.image != nullptr) out.images.push_back(touched.image);
    });
  }
  touched_.clear();
  for (auto& [id, out] : outgoing) {
    LiveIndex& index = *indexes_->live().at(id);
    if (out.defers) {
      index.Defer(shard_.index());
      backfilling_.store(true, std::memory_order_relaxed);
    }
    if (!record_ended) index.RestartUnstartedJobs();
    DCHECK(record_ended || !index.HasUnstartedJobs()) << "query rule 7: a job could see half of a record";
    index.Push(out.definition, out.changes, out.images);
  }
}

}  // namespace skein::node
