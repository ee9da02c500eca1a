#include "node/search/backfill.h"

#include <algorithm>
#include <utility>

#include "storage/base/address_space.h"
#include "storage/keyspace/module_entry.h"

namespace skein::node {

std::optional<search::KeyType> DocumentTypeOf(const storage::Entry& entry) {
  if (entry.type() == storage::ValueType::kHash) return search::KeyType::kHash;
  if (storage::ModuleEntry::Holds(entry, storage::ModuleId::kJson)) return search::KeyType::kJson;
  return std::nullopt;
}

void Backfill::Add(const search::RegisteredIndex& index, LiveIndex& live) {
  targets_[index.id] = index.definition;
  progress_->total = shard_->KeyCount(0) + 1;
  live.BeginBackfill(shard_->index(), progress_);
}

// The scan leaves most of each queue to writes. Near maxmemory, it also waits to see how much the index has grown.
bool Backfill::WorkersAreBehind(uint64_t free_bytes) const {
  constexpr uint64_t kLargestGrowth = 32;
  const uint64_t most_bytes = std::min<uint64_t>(ChangeQueue::kMaxBytes / 4, free_bytes / kLargestGrowth);
  return std::ranges::any_of(last_fed_, [most_bytes](const LiveIndexPtr& index) {
    const ChangeCounts pending = index->pending();
    return pending.changes > ChangeQueue::kMaxChanges / 4 || pending.bytes > most_bytes;
  });
}

Backfill::Result Backfill::Step(const IndexSet& indexes, uint64_t free_bytes) {
  constexpr size_t kKeysPerStep = 16;
  if (targets_.empty()) return Result::kDone;
  if (rebuilds_) free_bytes = UINT64_MAX;
  if (storage::IsAddressSpaceLow()) free_bytes = 0;
  if (free_bytes != 0 && WorkersAreBehind(free_bytes)) return Result::kAwaitsWorkers;

  std::map<uint64_t, std::vector<IndexChange>> captures;
  uint64_t scanned = 0;
  const uint64_t next = shard_->Scan(0, cursor_, kKeysPerStep, storage::kNoSlot, [&](const storage::Entry& entry) {
    ++scanned;
    if (!DocumentTypeOf(entry).has_value()) return;
    indexes.registry().ForEachCovering(entry.key(), [&](const search::RegisteredIndex& index) {
      if (!targets_.contains(index.id)) return;
      if (auto capture = search::Capture::OfEntry(*index.definition, entry, storage::KeySlot(entry.key())))
        captures[index.id].emplace_back(*std::move(capture));
    });
  });
  progress_->paused = free_bytes == 0 && !captures.empty();
  if (progress_->paused) return Result::kPaused;

  last_fed_.clear();
  for (auto& [id, changes] : captures) last_fed_.emplace_back(indexes.live().at(id))->Push(targets_.at(id), changes);
  cursor_ = next;
  // Keys come and go meanwhile, so only the end of the scan makes the progress complete.
  progress_->total = std::max(progress_->scanned += scanned, shard_->KeyCount(0)) + 1;
  if (cursor_ != 0) return Result::kProgress;
  for (const auto& [id, definition] : targets_)
    indexes.live().at(id)->EndBackfill(shard_->index(), definition->fields.size());
  return Result::kDone;
}

}  // namespace skein::node
