#include "ops/admin/changes/value_lines.h"

#include <algorithm>
#include <vector>

#include "fmt/format.h"
#include "ops/admin/base/spilling_heap.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/changes/slot_runs.h"
#include "ops/admin/data/key_sizes.h"
#include "storage/base/wall_clock.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/module_entry.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/keyspace/stream.h"
#include "storage/modules/json/document.h"
#include "storage/rdb/decoder.h"
#include "storage/shard/decimal.h"

namespace skein::admin {

// Versions follow the clock, so that they also grow after a restart from an older cursor.
int64_t ValueLines::NextVersion() { return version_ = std::max(version_ + 1, storage::WallClock() * 1000); }

absl::Status ValueLines::OnChange(const CommittedChange& change) {
  constexpr size_t kMaxChangedBytes = size_t{2} << 20, kBytesPerKey = 100;
  for (const Operation& operation : change.operations()) {
    const storage::EffectShape& shape = operation.row->shape;
    if (shape.changes_definitions()) continue;
    if (shape.action == storage::EffectAction::kFlushDatabase) {
      RETURN_IF_ERROR(PrintClear(NextVersion(), operation.db, *operation.slots));
    } else if (shape.action == storage::EffectAction::kFlushAll) {
      RETURN_IF_ERROR(PrintClear(NextVersion(), std::nullopt, *operation.slots));
    } else if (!shape.has_key()) {
      unknown_ |= *operation.slots;
    }
    for (const storage::EffectKey& key : operation.Keys()) {
      if (!key.written()) continue;
      ASSIGN_OR_RETURN(const bool readable, CanRead(key.db));
      if (!readable) {
        unknown_.set(storage::KeySlot(key.db, key.name));
      } else if (changed_.insert({storage::DatabaseNumber(key.db), std::string(key.name)}).second) {
        changed_bytes_ += kBytesPerKey + key.name.size();
      }
    }
  }
  return changed_bytes_ < kMaxChangedBytes ? absl::OkStatus() : PrintChanged();
}

// A standby learns that a database has become whole or sharded only after it has received the first keys for it.
absl::StatusOr<bool> ValueLines::CanRead(uint32_t db) {
  if (!std::exchange(knows_databases_, true)) {
    const absl::Status status = patience_.Retry([this] { return primaries_.RefreshIfDue(); });
    if (absl::IsCancelled(status)) return true;  // PrintChanged handles the signal.
    RETURN_IF_ERROR(status);
  }
  return db == IdOf(storage::DatabaseNumber(db));
}

uint32_t ValueLines::IdOf(uint32_t number) const {
  return primaries_.whole().contains(number) ? storage::WholeId(number) : number;
}

absl::Status ValueLines::Review(LiveReader& reader) {
  knows_databases_ = false;
  std::map<std::string, ShardProgress> earlier = std::exchange(reviewed_, {});
  for (const ShardProgress& shard : reader.Progress()) {
    const ShardProgress& before = earlier[shard.id];
    if (!before.positions.empty() &&
        !std::ranges::equal(before.positions, shard.positions, {}, ReignOfPosition, ReignOfPosition)) {
      // A value that was read from the earlier primary can have come from a write that no log has any more.
      ASSIGN_OR_RETURN(const bool may_have_lost, CanLoseWrites());
      if (may_have_lost) unknown_ |= before.slots | shard.slots;
    }
    reviewed_.emplace(shard.id, shard);
  }
  if (unknown_.none()) return absl::OkStatus();
  const Slots slots = std::exchange(unknown_, {}) & ~reader.Unsynced();
  reader.Resync(slots);
  return slots.any() ? OnResync(slots, ResyncReason::kUnknownValue) : absl::OkStatus();
}

absl::StatusOr<bool> ValueLines::CanLoseWrites() {
  if (!primaries_.clustered()) return true;
  std::vector<Reply> infos;
  RETURN_IF_ERROR(patience_.Retry([&]() -> absl::Status {
    RETURN_IF_ERROR(primaries_.Refresh());
    ASSIGN_OR_RETURN(infos, primaries_.CallAll({"CLUSTER", "INFO"}));
    return absl::OkStatus();
  }));
  return std::ranges::any_of(infos,
                             [](const Reply& info) { return InfoField(info.text, "cluster_quorum_state") != "on"; });
}

absl::Status ValueLines::ReadAndPrintChanged() {
  const std::vector<Key> keys(changed_.begin(), changed_.end());
  ASSIGN_OR_RETURN(const std::vector<uint64_t> sizes, SizesForRuns(primaries_, keys));
  return ForEachRun(keys, sizes, [this](std::span<const Key> run) {
    ASSIGN_OR_RETURN(const std::vector<KeyValue> values, ReadValues(primaries_, run));
    for (size_t i = 0; i < run.size(); ++i) {
      changed_.erase(run[i]);
      RETURN_IF_ERROR(PrintRead(run[i], values[i]));
    }
    return absl::OkStatus();
  });
}

absl::Status ValueLines::PrintChanged() {
  if (changed_.empty()) return absl::OkStatus();
  const absl::Status status = patience_.Retry([this]() -> absl::Status {
    RETURN_IF_ERROR(primaries_.RefreshIfDue());
    const DatabaseSet whole = primaries_.whole();
    absl::Status printed = ReadAndPrintChanged();
    if (printed.ok() || absl::IsUnavailable(printed) || absl::IsCancelled(printed)) return printed;
    const bool has_changed = primaries_.Refresh().ok() && primaries_.whole() != whole;
    return has_changed ? absl::UnavailableError("a database has become whole or sharded") : printed;
  });
  // After a signal, the last checkpoint must still be printed.
  if (!absl::IsCancelled(status) || !changed_.empty()) RETURN_IF_ERROR(status);
  changed_bytes_ = 0;
  return Flush();
}

absl::Status ValueLines::PrintRead(const Key& key, const KeyValue& value) {
  const uint32_t db = IdOf(key.db);
  if (!value.exists()) {
    BeginValue(db, key.name);
    return EndLine(R"(,"kind":"none","expires":null,"value":null})");
  }
  const SpillingHeap heap(value.payload.view().size() > SpillingHeap::kSmallPayloadBytes);
  storage::PayloadStorage decoded;
  ASSIGN_OR_RETURN(storage::RdbItem item, storage::DecodeDumpPayload(value.payload.view(), &decoded));
  item.db = db;
  item.key = key.name;
  item.expire_at = value.expire_at;
  return OnKey(item);
}

absl::Status ValueLines::OnSnapshot(const Slots& slots, storage::UnixMillis time) {
  snapshot_version_ = NextVersion();
  return ChangeLines::OnSnapshot(slots, time);
}

// The old rows go only now, so that the consumer's table never lacks a key that exists.
absl::Status ValueLines::OnSynced(const Slots& slots) {
  if (snapshot_version_ != 0) RETURN_IF_ERROR(PrintClear(std::exchange(snapshot_version_, 0), std::nullopt, slots));
  return ChangeLines::OnSynced(slots);
}

absl::Status ValueLines::PrintClear(int64_t version, std::optional<uint32_t> db, const Slots& slots) {
  return EndLine(fmt::format(R"({{"type":"clear","version":{},"db":{},"slots":{}}})", version,
                             db ? std::to_string(storage::DatabaseNumber(*db)) : "null", SlotRunsText(slots)));
}

void ValueLines::BeginValue(uint32_t db, std::string_view key) {
  Put(fmt::format(R"({{"type":"value","version":{},)", NextVersion()));
  PutKey(db, key);
}

absl::Status ValueLines::OnKey(const storage::RdbItem& item) {
  BeginValue(item.db, item.key);
  Put(fmt::format(R"(,"kind":"{}","expires":{},"value":)",
                  item.entry == nullptr ? "string" : storage::TypeName(*item.entry),
                  item.expire_at == storage::kNoExpiry ? "null" : std::to_string(item.expire_at)));
  PutValue(item);
  return EndLine("}");
}

void ValueLines::PutValue(const storage::RdbItem& item) {
  using storage::ValueType;
  const char* separator = "";
  const auto put_element = [&](std::string_view bytes) {
    Put(std::exchange(separator, ","));
    PutBytes(bytes);
    return true;
  };
  const auto put_member = [&](std::string_view name, std::string_view bytes) {
    Put(std::exchange(separator, ","));
    PutName(name);
    Put(":");
    PutBytes(bytes);
  };
  switch (item.type) {
    case ValueType::kString: {
      storage::IntText scratch;
      return PutBytes(storage::StringOf(item, &scratch));
    }
    case ValueType::kList: {
      const storage::List list(*item.entry);
      storage::ListElement::Scratch scratch;
      Put("[");
      list.ForEach(0, list.size(), [&](const storage::ListElement& one) { return put_element(one.text(&scratch)); });
      return Put("]");
    }
    case ValueType::kSet:
      Put("[");
      storage::Set(*item.entry).ForEach([&](std::string_view member) { put_element(member); });
      return Put("]");
    case ValueType::kHash:
      Put("{");
      storage::Hash(*item.entry).ForEach([&](const storage::FieldValue& pair) { put_member(pair.field, pair.value); });
      return Put("}");
    case ValueType::kSortedSet:
      Put("{");
      storage::SortedSet(*item.entry).ForEach([&](const storage::ScoredMember& member) {
        put_member(member.member, storage::Decimal::OfScore(member.score).text());
      });
      return Put("}");
    case ValueType::kStream: {
      const storage::Stream stream(*item.entry);
      std::vector<std::string_view> words;
      std::string numbers;
      Put("{");
      stream.ForEach(0, stream.size(), [&](const storage::StreamEntry& entry) {
        words.clear();
        entry.AppendWords(&words, &numbers);
        put_element(storage::StreamIdText(entry.id()).text());
        separator = ":[";
        std::ranges::for_each(words, put_element);
        Put("]");
      });
      return Put("}");
    }
    case ValueType::kModule:
      return Put(storage::ModuleEntry::IdOf(*item.entry) == storage::ModuleId::kJson
                     ? storage::json::RootOf(storage::ModuleEntry::BytesOf(*item.entry)).ToText()
                     : "null");
  }
}

}  // namespace skein::admin
