// Applies effects like a storage shard, but decodes a large value only when an effect needs its contents.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_REPLAY_SHARD_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_REPLAY_SHARD_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/base/scratch_file.h"
#include "storage/rdb/decoder.h"
#include "storage/shard/parsed_effects.h"
#include "storage/shard/shard.h"

namespace skein::admin {

// A value in RDB format, without its type, in a temporary file. Several keys can share it.
struct StoredValue {
  uint64_t offset = 0, size = 0;
  uint64_t memory = 0;  // the estimated memory usage of the decoded value
  storage::UnixMillis expire_at = storage::kNoExpiry;
  uint8_t type = 0;
};

// A key is either in memory or stored, never both.
class ReplayShard {
 public:
  // `values` has the stored values, and outlives this object.
  ReplayShard(const storage::ShardOptions& shape, ScratchFile* values);

  // Adds a key that does not exist.
  void Load(const storage::RdbItem& item) { memory_->LoadItem(item); }
  // Adds or replaces a key.
  absl::Status Put(uint32_t db, std::string_view key, StoredValue value, bool keep_expiry = false);
  // `effect` is one RESP array.
  absl::Status Apply(uint32_t db, storage::UnixMillis time, std::string_view effect);
  // Calls OnItem for the keys in memory, and OnLargeValue for the others.
  absl::Status Visit(storage::RdbVisitor* visitor);

 private:
  using EffectWords = storage::LoggedEffect::Words;

  // Removes a stored key, and returns its value.
  std::optional<StoredValue> Take(uint32_t db, std::string_view key);
  const storage::Entry* InMemory(uint32_t db, std::string_view key);
  absl::Status ForEachInMemory(absl::FunctionRef<absl::Status(const storage::RdbItem&)> visit);
  // Does the effect's work on the stored keys. Returns whether it must also be applied in memory.
  absl::StatusOr<bool> ApplyToStored(const storage::ParsedEffect& effect, EffectWords words);
  // Like ApplyToStored, for RENAME, MOVE and COPY.
  absl::StatusOr<bool> Transfer(const storage::EffectKey& from, const storage::EffectKey& to);
  // Moves the key into memory, if it is stored.
  absl::Status Fetch(uint32_t db, std::string_view key);

  const storage::ShardOptions shape_;
  ScratchFile* const values_;
  std::map<uint32_t, std::map<std::string, StoredValue, std::less<>>> stored_;  // by database ID
  bool any_stored_ = false;
  std::unique_ptr<storage::Shard> memory_;
  storage::ParsedEffects parsed_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_REPLAY_SHARD_H_
