#include "node/search/index_updater.h"

#include <map>
#include <utility>

#include "glog/logging.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/keyspace.h"

namespace skein::node {

IndexUpdater::IndexUpdater(storage::Shard* shard) : shard_(*shard) {
  for (size_t slot = shard->index(); slot < storage::kSlots; slot += shard->keyspace().shard_count()) slots_->set(slot);
}

void IndexUpdater::Adopt(const IndexSetPtr& indexes) {
  const IndexSetPtr before = std::exchange(indexes_, indexes);
  const auto is_unchanged_in = [](const IndexSet& set, const search::RegisteredIndex& index) {
    const auto other = set.registry().Find(index.definition->name);
    return other.ok() && other->definition == index.definition;
  };
  for (const search::RegisteredIndex& index : before->registry().List()) {
    if (is_unchanged_in(*indexes_, index)) continue;
    for (Backfill& backfill : backfills_) backfill.Remove(index.id);
  }
  std::vector<std::string_view> prefixes;
  for (const search::RegisteredIndex& index : indexes_->registry().List()) {
    prefixes.insert(prefixes.end(), index.definition->prefixes.begin(), index.definition->prefixes.end());
    if (!is_unchanged_in(*before, index) || indexes_->live().at(index.id)->NeedsBackfill(shard_.index()))
      BeginBackfill(index);
  }
  filter_ = PrefixFilter(prefixes);
  if (indexes_->live().empty()) touched_.clear();
  shard_.ObserveKeys(indexes_->live().empty() ? nullptr : this);
}

void IndexUpdater::BeginBackfill(const search::RegisteredIndex& index) {
  LiveIndex& live = *indexes_->live().at(index.id);
  for (Backfill& earlier : backfills_) earlier.Remove(index.id);
  const bool rebuilds = live.backfill().rebuilds;
  if (backfills_.empty() || !backfills_.back().Accepts(rebuilds)) backfills_.emplace_back(&shard_, rebuilds);
  backfills_.back().Add(index, live);
  backfilling_.store(true, std::memory_order_relaxed);
}

Backfill::Result IndexUpdater::StepBackfills(const Backfill::Room& room) {
  using enum Backfill::Result;
  if (backfills_.empty()) return kDone;
  Backfill::Result obstacle = kPaused;
  for (size_t left = backfills_.size(); left > 0 && !shard_.loading(); --left) {
    erased_ = false;
    const Backfill::Result result = backfills_.front().Step(*indexes_, room);
    if (result != kDone) backfills_.push_back(std::move(backfills_.front()));
    backfills_.pop_front();
    backfilling_.store(!backfills_.empty(), std::memory_order_relaxed);
    if (result == kProgress || result == kDone) return kProgress;
    if (result == kAwaitsWorkers) obstacle = result;
  }
  return obstacle;
}

void IndexUpdater::OnDatabaseReplaced() {
  if (std::exchange(erased_, true)) return;
  touched_.clear();
  backfills_.clear();
  for (const search::RegisteredIndex& index : indexes_->registry().List()) {
    indexes_->live().at(index.id)->EraseShard(shard_.index(), slots_);
    BeginBackfill(index);
  }
}

void IndexUpdater::Touch(const storage::Key& key, const storage::Entry& entry, bool before) {
  const std::optional<search::KeyType> type = DocumentTypeOf(entry);
  if (!type.has_value() || erased_) return;
  bool covered = false, wants_image = false;
  indexes_->registry().ForEachCovering(entry.key(), [&](const search::RegisteredIndex& index) {
    if (index.definition->key_type != type) return;
    covered = true;
    wants_image |= before && indexes_->live().at(index.id)->wants_images();
  });
  if (!covered) return;
  const auto [touched, first] = touched_.try_emplace(std::string(entry.key()), Touched{key.slot});
  if (!first || !before) return;
  touched->second.type_before = type;
  if (wants_image) touched->second.image = storage::EntryPtr(storage::EntryOps::CopyAs(&entry, entry.key()));
}

void IndexUpdater::PushChanges(bool record_ended) {
  std::map<uint64_t, Outgoing> outgoing;
  for (const auto& pair : touched_) {
    const std::string& key = pair.first;
    const Touched& touched = pair.second;
    const storage::Entry* const entry = shard_.keyspace().db(0).Find(storage::Key(key, touched.slot));
    indexes_->registry().ForEachCovering(key, [&](const search::RegisteredIndex& index) {
      std::optional<search::Capture> capture;
      if (entry != nullptr) capture = search::Capture::OfEntry(*index.definition, *entry, touched.slot);
      const bool was_document = touched.type_before == index.definition->key_type;
      if (!capture.has_value() && !was_document) return;
      Outgoing& out = outgoing[index.id];
      out.definition = index.definition;
      out.changes.push_back(capture.has_value() ? IndexChange(*std::move(capture)) : ErasedKey{key});
      DCHECK(!was_document || touched.image != nullptr || !indexes_->live().at(index.id)->wants_images())
          << "query rule 3: a writer does not keep the earlier value";
      if (was_document && touched.image != nullptr) out.images.push_back(touched.image);
    });
  }
  touched_.clear();
  for (auto& [id, out] : outgoing) {
    LiveIndex& index = *indexes_->live().at(id);
    if (!record_ended) index.RestartUnstartedJobs();
    DCHECK(record_ended || !index.HasUnstartedJobs()) << "query rule 7: a job could see half of a record";
    index.Push(out.definition, out.changes, out.images);
  }
}

}  // namespace skein::node
