#include "node/search/backfill.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "node/search/index_growth.h"
#include "storage/keyspace/module_entry.h"

namespace skein::node {

std::optional<search::KeyType> DocumentTypeOf(const storage::Entry& entry) {
  if (entry.type() == storage::ValueType::kHash) return search::KeyType::kHash;
  if (storage::ModuleEntry::Holds(entry, storage::ModuleId::kJson)) return search::KeyType::kJson;
  return std::nullopt;
}

void Backfill::Add(const search::RegisteredIndex& index, LiveIndex& live) {
  progress_->total = shard_->KeyCount(db_) + 1;
  const size_t complete_fields = live.BeginBackfill(shard_->index(), progress_);
  Target& target = targets_[index.id] = {rebuilds_ ? 0 : live.counted_bytes(), nullptr};
  if (complete_fields != 0)
    target.complete = std::make_shared<search::Definition>(search::WithFirstFields(*index.definition, complete_fields));
}

std::optional<DefinitionPtr> Backfill::TakesOverChange(uint64_t id) {
  const auto target = targets_.find(id);
  if (!progress_->paused || target == targets_.end()) return std::nullopt;
  repeats_ = true;
  return target->second.complete;
}

Backfill::Result Backfill::Step(const IndexSet& indexes, const Room& room) {
  constexpr size_t kKeysPerStep = 16;
  if (targets_.empty()) return Result::kDone;
  if (!initial_free_bytes_.has_value()) initial_free_bytes_ = room.free_bytes;
  // The memory of documents that have been erased for later is needed again, so it does not end a pause.
  const int64_t headroom = static_cast<int64_t>(room.limit + GrownBytes(indexes) - room.used_bytes);
  if (!progress_->paused) pause_ = {room.limit, headroom, room.evicts};
  const bool has_no_more = room.limit != 0 && room.limit == pause_.limit && room.evicts == pause_.evicts &&
                           headroom <= pause_.headroom + static_cast<int64_t>(room.limit / 32);
  if (progress_->paused && repeats_ && has_no_more && !pause_.lacks_address_space) return Result::kPaused;
  Result result = Visit(kKeysPerStep, indexes, room);
  if (result == Result::kPaused) result = Visit(1, indexes, room);
  if (result != Result::kAwaitsWorkers) progress_->paused = result == Result::kPaused;
  return result;
}

uint64_t Backfill::GrownBytes(const IndexSet& indexes) const {
  uint64_t grown = 0;
  for (const auto& [id, target] : targets_)
    grown += std::max(indexes.live().at(id)->counted_bytes(), target.initial_bytes) - target.initial_bytes;
  return grown;
}

bool Backfill::MayExceedFreeMemory(uint64_t growth, const IndexSet& indexes, const Room& room) const {
  if (!room.evicts && !room.follows && !rebuilds_) return false;
  const uint64_t grown = GrownBytes(indexes);
  // The estimate needs a sample. It is not needed as long as other writes are what has taken the free memory.
  if (grown < room.limit / 32 || grown + growth <= *initial_free_bytes_) return true;
  const BackfillSummary scan = indexes.live().at(targets_.begin()->first)->backfill();
  // An index of real text grows more slowly than its documents, because ever fewer words are new.
  constexpr double kGrowthExponent = 0.75;
  const double factor = static_cast<double>(scan.total) / static_cast<double>(std::max<uint64_t>(1, scan.scanned));
  const double remaining = static_cast<double>(grown) * (std::pow(factor, kGrowthExponent) - 1);
  if (!room.evicts) return remaining <= static_cast<double>(room.spare_bytes());
  // What the index has taken already does not count, so a backfill that has begun to evict keys tends to finish.
  const uint64_t free = std::min(*initial_free_bytes_, room.limit) + room.limit / 8;
  const uint64_t affordable = std::max(room.limit / 2, free - std::min(free, grown));
  return remaining <= static_cast<double>(affordable);
}

Backfill::Result Backfill::Visit(size_t keys, const IndexSet& indexes, const Room& room) {
  std::map<uint64_t, std::vector<IndexChange>> captures;
  uint64_t scanned = 0;
  const uint64_t next = shard_->Scan(db_, cursor_, keys, storage::kNoSlot, [&](const storage::Entry& entry) {
    ++scanned;
    if (!DocumentTypeOf(entry).has_value()) return;
    indexes.registry().ForEachCovering(entry.key(), [&](const search::RegisteredIndex& index) {
      const auto target = targets_.find(index.id);
      if (target == targets_.end()) return;
      const DefinitionPtr& complete = target->second.complete;
      if (complete != nullptr && !search::MayHaveFieldFrom(*index.definition, complete->fields.size(), entry)) return;
      if (auto capture = search::Capture::OfEntry(*index.definition, entry, storage::KeySlot(db_, entry.key())))
        captures[index.id].emplace_back(*std::move(capture));
    });
  });
  uint64_t pending_bytes = 0, new_bytes = 0;
  for (const auto& [id, changes] : captures) {
    const ChangeCounts pending = indexes.live().at(id)->pending();
    // Writes can keep the queue busy, and they make the index grow until the backfill has paused.
    if (room.IsBusy(pending)) return room.IsExhausted() ? Result::kPaused : Result::kAwaitsWorkers;
    pending_bytes += pending.bytes;
    for (const IndexChange& change : changes) new_bytes += std::get<search::Capture>(change).memory();
  }
  // Any document may double the table of terms, which adds about an eighth. A cache would evict keys for that.
  const uint64_t doubling = room.evicts ? GrownBytes(indexes) / 8 : 0;
  const auto fits = [&](uint64_t bytes) {
    const uint64_t growth = kLargestIndexGrowth * bytes + doubling;
    if (bytes == 0) return true;
    if (!HasAddressSpaceToIndex(bytes, room.index_bytes, room.reusable_bytes)) return false;
    // Few documents grow by the largest factor, so a single one is tried whatever its size.
    const bool has_spare = growth <= room.spare_bytes() || (keys == 1 && bytes == new_bytes && room.spare_bytes() != 0);
    return growth <= room.free_bytes || (has_spare && MayExceedFreeMemory(growth, indexes, room));
  };
  if (!fits(pending_bytes + new_bytes)) {
    pause_.lacks_address_space = !HasAddressSpaceToIndex(new_bytes, room.index_bytes, room.reusable_bytes);
    const bool awaits_eviction = room.evicts && room.spare_bytes() == 0;
    return awaits_eviction || fits(new_bytes) ? Result::kAwaitsWorkers : Result::kPaused;
  }

  const auto definition_of = [&](uint64_t id) { return indexes.registry().by_id().at(id).definition; };
  for (auto& [id, changes] : captures) indexes.live().at(id)->Push(definition_of(id), changes);
  cursor_ = next;
  // Keys come and go meanwhile, so only the end of the scan makes the progress complete.
  progress_->total = std::max(progress_->scanned += scanned, shard_->KeyCount(db_)) + 1;
  if (cursor_ != 0 || std::exchange(repeats_, false)) return Result::kProgress;
  for (const auto& [id, target] : targets_) indexes.live().at(id)->EndBackfill(shard_->index(), definition_of(id));
  return Result::kDone;
}

}  // namespace skein::node
