#include "storage/shard/parallel_replay.h"

#include <algorithm>

#include "storage/keyspace/keyspace.h"

namespace skein::storage {

size_t ParallelReplay::PartitionOf(uint16_t slot) const {
  return slot / shard_.keyspace().shard_count() / kPageSlots % static_cast<uint32_t>(partitions());
}

bool ParallelReplay::Parse(Chunk* chunk) const {
  constexpr size_t kKeptWords = size_t{1} << 14;
  ParsedEffects& parsed = chunk->parsed;
  if (parsed.words.capacity() > kKeptWords) parsed = {};
  parsed.words.clear();
  parsed.effects.clear();
  chunk->partitions.resize(partitions());
  for (std::vector<TimedEffect>& partition : chunk->partitions) partition.clear();
  std::vector<std::string_view> notes;
  for (const Shard::RecordRef& record : chunk->records) {
    size_t i = parsed.effects.size();
    if (!ParseEffects(shard_.context().options(), record.db, record.body, &parsed, &notes).ok() || !notes.empty())
      return false;
    for (; i < parsed.effects.size(); ++i) {
      const ParsedEffect& effect = parsed.effects[i];
      const EffectShape& shape = effect.row->shape;
      if (!shape.has_key()) return false;
      const size_t partition = PartitionOf(effect.key.slot);
      const auto elsewhere = [&](const EffectKey& key) { return PartitionOf(KeySlot(key.db, key.name)) != partition; };
      if (shape.others != KeyAccess::kNone && std::ranges::any_of(parsed.KeysOf(effect), elsewhere)) return false;
      chunk->partitions[partition].push_back({i, record.time});
    }
  }
  return true;
}

absl::Status ParallelReplay::Apply(std::span<const Shard::RecordRef> records, size_t* applied,
                                   const Shard::OnApplied& on_applied) {
  constexpr size_t kChunkRecords = 256;
  if (records.size() < kFewestRecords) return shard_.ApplyRecords(records, applied, on_applied);
  const size_t count = (records.size() + kChunkRecords - 1) / kChunkRecords;
  chunks_.resize(std::max(chunks_.size(), count));
  parallel_for_(count, [&](size_t i, size_t /*worker*/) {
    chunks_[i].records =
        records.subspan(i * kChunkRecords, std::min(kChunkRecords, records.size() - i * kChunkRecords));
    chunks_[i].divisible = Parse(&chunks_[i]);
  });
  for (size_t begin = 0, end = 0; begin < count; begin = ++end) {
    while (end < count && chunks_[end].divisible) ++end;
    if (end != begin) ApplyChunks(std::span(chunks_).subspan(begin, end - begin), on_applied);
    if (end == count) break;
    if (absl::Status status = shard_.ApplyRecords(chunks_[end].records, applied, on_applied); !status.ok()) {
      *applied += end * kChunkRecords;
      return status;
    }
  }
  *applied = records.size();
  return absl::OkStatus();
}

void ParallelReplay::ApplyChunks(std::span<const Chunk> chunks, const Shard::OnApplied& on_applied) {
  // Only the caller may report the effects. It does that first, while the other threads are already applying them.
  auto report = [&, done = false]() mutable {
    if (std::exchange(done, true)) return;
    for (const Chunk& chunk : chunks) {
      count_ += chunk.records.size();
      if (!on_applied) continue;
      for (const ParsedEffect& effect : chunk.parsed.effects) on_applied(*effect.row, chunk.parsed.Applied(effect));
    }
  };
  parallel_for_(partitions(), [&](size_t partition, size_t worker) {
    if (worker == 0) report();
    if (workers_[worker] == nullptr) workers_[worker] = std::make_unique<Worker>(&shard_);
    ApplyPartition(chunks, partition, workers_[worker].get());
  });
  for (const auto& worker : workers_) {
    if (worker != nullptr) worker->lane.Merge();
  }
  report();
}

void ParallelReplay::ApplyPartition(std::span<const Chunk> chunks, size_t partition, Worker* worker) {
  worker->lane.Refresh();
  Shard& view = worker->lane.view();
  for (const Chunk& chunk : chunks) {
    for (const TimedEffect& timed : chunk.partitions[partition]) {
      const ParsedEffect& effect = chunk.parsed.effects[timed.index];
      view.Prefetch(effect.db, effect.key, &worker->prefetcher);
    }
  }
  worker->prefetcher.Run();
  ShardClock& clock = view.context().clock();
  clock.replaying = true;
  view.Begin(clock.now);
  for (const Chunk& chunk : chunks) {
    for (const TimedEffect& timed : chunk.partitions[partition]) {
      clock.now = timed.time;
      ReplayEffect(view, chunk.parsed, chunk.parsed.effects[timed.index]);
    }
  }
  view.End();
  worker->lane.keyspace().Reclaim();
}

}  // namespace skein::storage
