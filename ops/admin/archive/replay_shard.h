// Applies effects like a storage shard, but keeps large values, and whatever exceeds its budget, on disk.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_REPLAY_SHARD_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_REPLAY_SHARD_H_

#include <cstdint>
#include <memory>
#include <string_view>

#include "ops/admin/archive/stored_keys.h"
#include "storage/rdb/decoder.h"
#include "storage/shard/parsed_effects.h"
#include "storage/shard/shard.h"

namespace skein::admin {

// A key is either in memory or stored. A stored one is loaded only for an effect that needs its value.
class ReplayShard {
 public:
  // `values` has the stored values, and outlives this object. `calls` bounds those of Load, Put and Apply.
  ReplayShard(const storage::ShardOptions& shape, ScratchFile* values, uint64_t calls);

  // Adds a key that does not exist.
  absl::Status Load(const storage::RdbItem& item);
  // Adds or replaces a key.
  absl::Status Put(uint32_t db, std::string_view key, StoredValue value, bool keep_expiry = false);
  // `effect` is one RESP array.
  absl::Status Apply(uint32_t db, storage::UnixMillis time, std::string_view effect);
  // Calls OnItem for the keys in memory, and OnLargeValue for the others.
  absl::Status Visit(storage::RdbVisitor* visitor);

 private:
  using EffectWords = storage::LoggedEffect::Words;

  void ClearMemory();
  const storage::Entry* InMemory(uint32_t db, std::string_view key);
  absl::Status ForEachInMemory(absl::FunctionRef<absl::Status(const storage::RdbItem&)> visit);
  // Does the effect's work on the stored keys. Returns whether it must also be applied in memory.
  absl::StatusOr<bool> ApplyToStored(const storage::ParsedEffect& effect, EffectWords words);
  // The same for RENAME, MOVE and COPY.
  absl::StatusOr<bool> Transfer(const storage::ParsedEffect& effect, uint32_t to_db, std::string_view to);
  absl::Status FetchOperands(const storage::ParsedEffect& effect, EffectWords words);
  absl::Status Fetch(uint32_t db, std::string_view key);
  // Stores all keys, unless `incoming` more bytes fit in memory.
  absl::Status MakeRoom(uint64_t incoming);
  absl::Status Evict(const storage::RdbItem& item);

  const storage::ShardOptions shape_;
  ScratchFile* const values_;
  StoredKeys stored_;
  std::unique_ptr<storage::Shard> memory_;
  storage::ParsedEffects parsed_;
  uint64_t budget_ = uint64_t{16} << 20;  // besides the largest value
  uint64_t largest_ = 0;
  uint64_t input_bytes_ = 0, fetched_bytes_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_REPLAY_SHARD_H_
