#include "ops/admin/archive/replay_shard.h"

#include <algorithm>
#include <string>
#include <vector>

#include "ops/admin/archive/key_partition.h"
#include "ops/admin/base/status_macros.h"
#include "ops/aof_tool/text.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/record.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/large_value.h"
#include "storage/rdb/value_reader.h"
#include "storage/rdb/value_writer.h"
#include "storage/shard/effect_rows.h"

namespace skein::admin {
namespace {

uint64_t MemoryOf(const storage::RdbItem& item) {
  return item.entry != nullptr ? item.entry->memory_usage() : item.string.size();
}

}  // namespace

ReplayShard::ReplayShard(const storage::ShardOptions& shape, ScratchFile* values, uint64_t calls)
    : shape_(shape), values_(values), stored_(shape.databases, calls) {
  ClearMemory();
}

void ReplayShard::ClearMemory() {
  memory_.reset();
  memory_ = std::make_unique<storage::Shard>(shape_, nullptr);
  memory_->expiration().set_enabled(false);
}

const storage::Entry* ReplayShard::InMemory(uint32_t db, std::string_view key) {
  return memory_->keyspace().db(db).Find(storage::Key(key));
}

absl::Status ReplayShard::Load(const storage::RdbItem& item) {
  input_bytes_ += MemoryOf(item);
  memory_->LoadItem(item);
  return MakeRoom(0);
}

absl::Status ReplayShard::Put(uint32_t db, std::string_view key, StoredValue value, bool keep_expiry) {
  input_bytes_ += value.memory;
  if (const storage::Entry* const entry = InMemory(db, key)) {
    if (keep_expiry) value.expire_at = entry->expire_at();
    std::string deletion;
    storage::AppendResp({"DEL", key}, &deletion);
    RETURN_IF_ERROR(memory_->ApplyRecord(db, 0, deletion));
  } else if (keep_expiry) {
    ASSIGN_OR_RETURN(const std::optional<StoredValue> old, stored_.Find(db, key));
    if (old) value.expire_at = old->expire_at;
  }
  return stored_.Put(db, key, value);
}

absl::Status ReplayShard::Apply(uint32_t db, storage::UnixMillis time, std::string_view effect) {
  input_bytes_ += effect.size();
  RETURN_IF_ERROR(MakeRoom(0));
  if (!stored_.unused()) {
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
  const std::string_view name = effect.row->name, key = effect.key.bytes;
  const auto number = [&](size_t index) { return ops::ParseNumber(words[index]).value_or(0); };
  if (name == "RENAME") return Transfer(effect, effect.db, words[0]);
  if (name == "MOVE") return Transfer(effect, number(0), key);
  if (name == "COPY") return Transfer(effect, number(2), words[0]);
  if (name == "SWAPDB") {
    stored_.Swap(number(0), number(1));
  } else if (name == "FLUSHDB") {
    stored_.Flush(effect.db);
  } else if (name == "FLUSHALL") {
    for (uint32_t db = 0; db < shape_.databases; ++db) stored_.Flush(db);
  } else if (name == "DEL" || name == "RESTORE" || (name == "SET" && words.size() != 2)) {
    if (InMemory(effect.db, key) == nullptr) RETURN_IF_ERROR(stored_.Erase(effect.db, key));
  } else if (name == "PEXPIREAT" || name == "PERSIST") {
    ASSIGN_OR_RETURN(std::optional<StoredValue> value, stored_.Find(effect.db, key));
    if (!value) return true;
    value->expire_at = words.empty() ? storage::kNoExpiry : static_cast<storage::UnixMillis>(number(0));
    RETURN_IF_ERROR(stored_.Put(effect.db, key, *value));
    return false;
  } else {
    RETURN_IF_ERROR(FetchOperands(effect, words));
  }
  return true;
}

absl::StatusOr<bool> ReplayShard::Transfer(const storage::ParsedEffect& effect, uint32_t to_db, std::string_view to) {
  if (InMemory(effect.db, effect.key.bytes) != nullptr) {
    RETURN_IF_ERROR(stored_.Erase(to_db, to));
    return true;
  }
  ASSIGN_OR_RETURN(const std::optional<StoredValue> value, stored_.Find(effect.db, effect.key.bytes));
  if (effect.row->name != "COPY") RETURN_IF_ERROR(stored_.Erase(effect.db, effect.key.bytes));
  if (value) RETURN_IF_ERROR(Put(to_db, to, *value));
  return false;
}

absl::Status ReplayShard::FetchOperands(const storage::ParsedEffect& effect, EffectWords words) {
  const EffectWords others = OtherKeys(*effect.row, words);
  std::vector<std::string_view> keys(others.begin(), others.end());
  keys.push_back(effect.key.bytes);
  std::optional<uint64_t> incoming;
  for (const std::string_view key : keys) {
    if (InMemory(effect.db, key) != nullptr) continue;
    ASSIGN_OR_RETURN(const std::optional<StoredValue> value, stored_.Find(effect.db, key));
    if (value) incoming = incoming.value_or(0) + value->memory;
  }
  if (!incoming) return absl::OkStatus();
  RETURN_IF_ERROR(MakeRoom(*incoming));
  for (const std::string_view key : keys) RETURN_IF_ERROR(Fetch(effect.db, key));
  return absl::OkStatus();
}

absl::Status ReplayShard::Fetch(uint32_t db, std::string_view key) {
  constexpr uint64_t kCheapFetchBytes = uint64_t{16} << 10;
  ASSIGN_OR_RETURN(const std::optional<StoredValue> value, stored_.Find(db, key));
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
  largest_ = std::max(largest_, MemoryOf(item));
  if (value->memory > kCheapFetchBytes) fetched_bytes_ += value->memory;
  memory_->LoadItem(item);
  return stored_.Erase(db, key);
}

absl::Status ReplayShard::MakeRoom(uint64_t incoming) {
  constexpr uint64_t kMaxFetchesPerByte = 4;
  while (memory_->Housekeep()) {
  }
  const uint64_t limit = budget_ + std::max(largest_, incoming);
  if (memory_->memory().live + incoming <= limit) return absl::OkStatus();
  // Large values that change in turn would otherwise be stored and fetched for every effect.
  if (fetched_bytes_ > kMaxFetchesPerByte * (input_bytes_ + limit)) {
    budget_ += limit;
    fetched_bytes_ = 0;
    return absl::OkStatus();
  }
  RETURN_IF_ERROR(ForEachInMemory([this](const storage::RdbItem& item) { return Evict(item); }));
  ClearMemory();
  return absl::OkStatus();
}

absl::Status ReplayShard::Evict(const storage::RdbItem& item) {
  StoredValue value{values_->size(), 0, MemoryOf(item), item.expire_at,
                    storage::ValueTypeOf(item, /*valkey=*/false, /*active_times=*/true, /*blocks=*/false)};
  std::string buffer;
  absl::Status status;
  const auto drain = [&] {
    if (buffer.size() < storage::RdbEncoder::kDrainFrom) return;
    if (status.ok()) status = values_->Append(buffer);
    buffer.clear();
  };
  storage::RdbWriter writer(/*compress=*/true, &buffer);
  storage::CompressionLuck luck;
  writer.set_pause(drain);
  if (item.entry == nullptr) {
    writer.String(item.string, nullptr);
  } else {
    storage::WriteValue(item, value.type, /*short_backlen=*/false, &luck, &writer, drain);
  }
  RETURN_IF_ERROR(status);
  RETURN_IF_ERROR(values_->Append(buffer));
  value.size = values_->size() - value.offset;
  return stored_.Put(item.db, item.key, value);
}

absl::Status ReplayShard::ForEachInMemory(absl::FunctionRef<absl::Status(const storage::RdbItem&)> visit) {
  absl::Status status;
  for (uint32_t db = 0; db < shape_.databases; ++db) {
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
  return stored_.ForEach([&](uint32_t db, std::string_view key, const StoredValue& value) {
    return visitor->OnLargeValue({.db = db, .key = key, .expire_at = value.expire_at, .string = {}},
                                 {value.type, storage::PayloadVersionOf(value.type, /*valkey=*/false), values_->file(),
                                  value.offset, value.size, value.memory});
  });
}

}  // namespace skein::admin
