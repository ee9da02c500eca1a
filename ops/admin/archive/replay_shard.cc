#include "ops/admin/archive/replay_shard.h"

#include "ops/admin/base/status_macros.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/record.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/large_value.h"
#include "storage/rdb/value_reader.h"
#include "storage/shard/effect_rows.h"

namespace skein::admin {

ReplayShard::ReplayShard(const storage::ShardOptions& shape, ScratchFile* values)
    : shape_(shape), values_(values), memory_(std::make_unique<storage::Shard>(shape, nullptr)) {
  memory_->expiration().set_enabled(false);
}

const storage::Entry* ReplayShard::InMemory(uint32_t db, std::string_view key) {
  return memory_->keyspace().db(db).Find(storage::Key(key));
}

std::optional<StoredValue> ReplayShard::Take(uint32_t db, std::string_view key) {
  const auto found = stored_[db].find(key);
  if (found == stored_[db].end()) return std::nullopt;
  return stored_[db].extract(found).mapped();
}

absl::Status ReplayShard::Put(uint32_t db, std::string_view key, StoredValue value, bool keep_expiry) {
  if (const storage::Entry* const entry = InMemory(db, key)) {
    if (keep_expiry) value.expire_at = entry->expire_at();
    std::string deletion;
    storage::AppendResp({"DEL", key}, &deletion);
    RETURN_IF_ERROR(memory_->ApplyRecord(db, 0, deletion));
  } else if (const std::optional<StoredValue> old = Take(db, key); old && keep_expiry) {
    value.expire_at = old->expire_at;
  }
  stored_[db].emplace(key, value);
  any_stored_ = true;
  return absl::OkStatus();
}

absl::Status ReplayShard::Apply(uint32_t db, storage::UnixMillis time, std::string_view effect) {
  while (memory_->Housekeep()) {
  }
  if (any_stored_) {
    parsed_.words.clear();
    parsed_.effects.clear();
    RETURN_IF_ERROR(storage::ParseEffects(shape_, db, effect, &parsed_));
    const storage::ParsedEffect& parsed = parsed_.effects.front();
    ASSIGN_OR_RETURN(const bool in_memory, ApplyToStored(parsed, parsed_.WordsOf(parsed)));
    if (!in_memory) return absl::OkStatus();
  }
  return memory_->ApplyRecord(db, time, effect);
}

absl::StatusOr<bool> ReplayShard::ApplyToStored(const storage::ParsedEffect& effect, EffectWords words) {
  using Action = storage::EffectAction;
  const storage::EffectShape& shape = effect.row->shape;
  const std::string_view key = effect.key.bytes;
  const storage::EffectKeys keys = shape.Keys(effect.db, key, words);
  if (shape.action == Action::kTransfer) return Transfer(keys[0], keys[1]);
  const std::optional<storage::EffectValue> whole = shape.NewValue(words);
  if (shape.action == Action::kSwapDatabases) {
    const auto databases = shape.NamedDatabases(words);
    stored_[databases[0]].swap(stored_[databases[1]]);
  } else if (shape.action == Action::kFlushDatabase) {
    stored_[effect.db].clear();
  } else if (shape.action == Action::kFlushAll) {
    stored_.clear();
  } else if (shape.action == Action::kDelete || (whole && whole->expire_at)) {
    Take(effect.db, key);
  } else if (shape.action == Action::kSetExpiry) {
    std::optional<StoredValue> value = Take(effect.db, key);
    if (!value) return true;
    value->expire_at = storage::EffectShape::NewExpiry(words);
    stored_[effect.db].emplace(key, *value);
    return false;
  } else {
    for (const storage::EffectKey& each : keys) RETURN_IF_ERROR(Fetch(each.db, each.name));
  }
  return true;
}

absl::StatusOr<bool> ReplayShard::Transfer(const storage::EffectKey& from, const storage::EffectKey& to) {
  if (InMemory(from.db, from.name) != nullptr) {
    Take(to.db, to.name);
    return true;
  }
  const std::optional<StoredValue> value = Take(from.db, from.name);
  if (!value) return false;
  if (!from.written()) stored_[from.db].emplace(from.name, *value);
  RETURN_IF_ERROR(Put(to.db, to.name, *value));
  return false;
}

absl::Status ReplayShard::Fetch(uint32_t db, std::string_view key) {
  const std::optional<StoredValue> value = Take(db, key);
  if (!value) return absl::OkStatus();
  storage::RdbFileInput in(values_->file(), value->offset, value->offset + value->size, /*sum=*/false, nullptr);
  storage::RdbReader reader(&in, storage::kMaxString);
  storage::RdbItem item{.db = db, .key = key, .expire_at = value->expire_at, .string = {}};
  storage::PayloadStorage decoded;
  if (value->type == storage::rdb::kTypeString) {
    storage::ReadString(&reader, &decoded.bytes, &item.string, &decoded.entry);
  } else if (uint64_t module_id = 0; value->type != storage::rdb::kTypeModule || reader.Length(&module_id)) {
    decoded.entry = storage::ReadValue(value->type, module_id, /*valkey=*/false, &reader);
  }
  RETURN_IF_ERROR(in.status());
  RETURN_IF_ERROR(reader.status());
  item.entry = decoded.entry.get();
  if (item.entry != nullptr) item.type = item.entry->type();
  Load(item);
  return absl::OkStatus();
}

absl::Status ReplayShard::ForEachInMemory(absl::FunctionRef<absl::Status(const storage::RdbItem&)> visit) {
  absl::Status status;
  for (const uint32_t db : memory_->database_ids()) {
    if (memory_->KeyCount(db) == 0) continue;
    for (uint32_t each = shape_.index; each < static_cast<uint32_t>(storage::kSlots); each += shape_.count) {
      const auto slot = static_cast<uint16_t>(each);
      if (memory_->KeyCountInSlot(db, slot) == 0) continue;
      memory_->keyspace().db(db).ForEachInSlot(slot, SIZE_MAX, [&](const storage::Entry& entry) {
        storage::IntText scratch;
        storage::RdbItem item{.db = db, .key = entry.key(), .expire_at = entry.expire_at(), .string = {}};
        storage::SetValue(entry, &scratch, &item);
        if (status.ok()) status = visit(item);
      });
    }
  }
  return status;
}

absl::Status ReplayShard::Visit(storage::RdbVisitor* visitor) {
  RETURN_IF_ERROR(ForEachInMemory([visitor](const storage::RdbItem& item) { return visitor->OnItem(item); }));
  for (const auto& [db, values] : stored_) {
    for (const auto& [key, value] : values) {
      RETURN_IF_ERROR(visitor->OnLargeValue({.db = db, .key = key, .expire_at = value.expire_at, .string = {}},
                                            {value.type, storage::PayloadVersionOf(value.type, /*valkey=*/false),
                                             values_->file(), value.offset, value.size, value.memory}));
    }
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
