#include "storage/shard/slot_export.h"

#include <algorithm>
#include <array>
#include <utility>

#include "storage/base/address_space.h"
#include "storage/base/copy_once.h"
#include "storage/base/prefetch.h"
#include "storage/base/resp_array.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/slot_effects.h"
#include "storage/shard/standby_positions.h"

namespace skein::storage {
namespace {

absl::Status TargetIsOlder(uint8_t level) {
  return absl::FailedPreconditionError(
      "the slots need records of level " + std::to_string(level) +
      ", and the target or one of its replicas runs an older release: upgrade it first");
}

}  // namespace

absl::Status SlotExport::CheckLevel(const Keyspace& keyspace) const {
  for (const uint32_t db : keyspace.used_databases()) {
    const uint8_t needed = keyspace.db(db).size() == 0 ? 0 : keyspace.db(db).level_census().HighestIn(slots_);
    if (needed > level_) return TargetIsOlder(needed);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<SlotExport::Piece>> SlotExport::Take(const Keyspace& keyspace, const AccessTracker& access,
                                                                size_t keys) {
  // Few enough to bound what large values add, and enough to fetch their memory together.
  constexpr size_t kAtOnce = 16;
  constexpr uint64_t kEnoughBytes = 256u << 10;
  if (!status_.ok()) return status_;
  std::vector<const Entry*> found;
  uint64_t bytes = 0;
  for (size_t done = 0; done < keys && bytes < kEnoughBytes && !scanned();) {
    if (slots_[slot_]) {
      found.clear();
      cursor_ =
          keyspace.Scan(db_, cursor_, std::min(keys, kAtOnce), static_cast<uint16_t>(slot_), [&](const Entry& entry) {
            PrefetchToRead(&entry);
            found.push_back(&entry);
          });
      for (const Entry* entry : found) {
        AddValue(db_, *entry);
        if (access.rule().evicts_by_use) hints_.Add(access.HintOf(db_, *entry, /*replaces=*/true));
        bytes += entry->memory_usage();
      }
      done += found.size();
    }
    if (cursor_ != 0 || (++slot_ < kSlots && keyspace.db(db_).size() != 0)) continue;
    slot_ = 0;
    db_ = NextDatabase(db_) != keyspace.databases() ? NextDatabase(db_) : kScanned;
  }
  if (!status_.ok()) return status_;
  bytes_ = 0;
  return std::exchange(pieces_, {});
}

bool SlotExport::Passed(uint32_t db, uint16_t slot, std::string_view key) const {
  if (db != db_) return scanned() || DatabaseIndex(db) < DatabaseIndex(db_);
  return slot < slot_ || (slot == slot_ && Database::ScanHasPassed(cursor_, Key(key, slot).hash));
}

void SlotExport::OnEffect(const Keyspace& keyspace, UnixMillis now, uint32_t db, uint16_t slot, Verb verb,
                          LoggedEffect::Words words, LoggedEffect::Words rest) {
  if (!status_.ok()) return;
  if (RowOf(verb).shape.scope == EffectScope::kDatabases) {
    status_ = absl::AbortedError("the keys of the source have been flushed");
  }
  if (slot >= kSlots || !slots_[slot]) return;
  if (RowOf(verb).level > level_) {
    status_ = TargetIsOlder(RowOf(verb).level);
  } else if (RowOf(verb).shape.action == EffectAction::kTransfer) {
    OnTransfer(keyspace, db, slot, verb, words);
  } else if (Passed(db, slot, words[0])) {
    verb == Verb::kHashSetKeep ? OnHashSetKeep(keyspace, now, db, words[0], rest) : AddEffect(db, verb, words, rest);
  }
  if (bytes_ <= limit_) return;
  status_ = absl::ResourceExhaustedError(
      "writes come faster than the target takes them (client-output-buffer-limit replica)");
  pieces_.clear();
}

// RENAME, COPY and MOVE. The copy must end up with those of the two keys that the scan has passed, and without the
// others.
void SlotExport::OnTransfer(const Keyspace& keyspace, uint32_t db, uint16_t slot, Verb verb,
                            LoggedEffect::Words words) {
  const EffectKeys keys = RowOf(verb).shape.Keys(db, words[0], words.subspan(1));
  const bool from = Passed(db, slot, words[0]);
  const bool to = Passed(keys[1].db, slot, keys[1].name);
  if (to && !from) AddValue(db, *keyspace.db(db).Find(Key(words[0], slot)));
  if (to) {
    Require(keys[1].db);
    AddEffect(db, verb, words);
  }
  if (keys[0].written() ? from && !to : to && !from) AddEffect(db, Verb::kDel, words.first(1));
}

// The only effect that looks at the clock. It is spelled out, since the copy has another.
void SlotExport::OnHashSetKeep(const Keyspace& keyspace, UnixMillis now, uint32_t db, std::string_view key,
                               LoggedEffect::Words pairs) {
  AddEffect(db, Verb::kHashSet, {&key, 1}, pairs);
  const Hash hash(*keyspace.db(db).Find(Key(key)));
  for (size_t i = 0; i < pairs.size(); i += 2) {
    FoundField found;
    if (!hash.Find(pairs[i], &found) || found.expire_at == kNoExpiry || found.expire_at < now) continue;
    AddEffect(db, Verb::kHashPexpireAt, std::array{key, Decimal(found.expire_at).text(), pairs[i]});
  }
}

void SlotExport::Require(uint32_t db) {
  if (IsWhole(db) || db < databases_) return;
  status_ = absl::FailedPreconditionError("the slots have keys in database " + std::to_string(db) +
                                          ", but cluster-databases is " + std::to_string(databases_) +
                                          " on the target: raise it");
}

void SlotExport::AddValue(uint32_t db, const Entry& entry) {
  Require(db);
  if (!pieces_.empty() && pieces_.back().effects.empty() && pieces_.back().values->Add(db, &entry)) return;
  pieces_.push_back({std::make_unique<PackedChunk>(EntryOps::PackedSize(&entry)), {}});
  bytes_ += pieces_.back().values->bytes();
  pieces_.back().values->Add(db, &entry);
}

void SlotExport::AddEffect(uint32_t db, Verb verb, LoggedEffect::Words words, LoggedEffect::Words rest) {
  Require(db);
  // The write itself has yet to allocate its memory, and must not fail.
  status_.Update(CheckEffectMemory(words, rest, 2 * kCopiesOfWrite));
  if (!status_.ok()) return;
  // A string that went on growing would be copied on the loop.
  if (pieces_.empty() || pieces_.back().effects.size() >= PackedChunk::kBytes) pieces_.emplace_back();
  std::string& out = pieces_.back().effects;
  const size_t before = out.size();
  if (db != 0) WriteSelect(db, &out);
  WriteEffect(verb, words, rest, &out);
  if (db != 0) WriteSelect(0, &out);
  bytes_ += out.size() - before;
}

void SlotExport::AddStandbyNote(std::string_view note) {
  if (!status_.ok()) return;
  if (pieces_.empty() || pieces_.back().effects.size() >= PackedChunk::kBytes) pieces_.emplace_back();
  AppendResp({std::string("SELECT:").append(kStandbyEvent).append(note), "0"}, &pieces_.back().effects);
  bytes_ += note.size();
}

absl::Status EncodePiece(const SlotExport::Piece& piece, std::string* body, absl::FunctionRef<void()> send) {
  absl::Status status;
  uint32_t db = 0;
  if (piece.values != nullptr) {
    piece.values->ForEach([&](const RdbItem& item) {
      if (std::exchange(db, item.db) != item.db) WriteSelect(db, body);
      if (status.ok()) status = WriteKey(item, body, send);
    });
  }
  if (status.ok()) status = CheckAllocation(piece.effects.size());
  if (!status.ok()) return status;
  if (db != 0) WriteSelect(0, body);
  if (piece.effects.size() >= kLeastReleased) body->reserve(body->size() + piece.effects.size());
  CopyOnce(piece.effects, [body](std::string_view part) { body->append(part); });
  return absl::OkStatus();
}

}  // namespace skein::storage
