// The effects of Shard: the one place where data changes.
#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/log.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_listener.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/shard.h"
#include "storage/shard/slot_export.h"
#include "storage/shard/string_runs.h"

namespace skein::storage {
namespace {

// A record's slot for an effect on two keys.
uint16_t CommonSlot(const Key& a, const Key& b) { return a.slot == b.slot ? a.slot : kNoSlot; }

}  // namespace

// A shorter value takes about as much space as a formula, and less time to apply.
bool Shard::Shortens(size_t size) const {
  constexpr size_t kMaxLoggedValue = 256;
  return size > kMaxLoggedValue && level_ >= kFormulaLevel;
}

// The target of a migration may lack the sources. Replay would read a key that has expired but could not be deleted.
bool Shard::LogsFormula(uint32_t db, const Key& key, size_t size, const Formula* formula) const {
  if (formula == nullptr || !Shortens(size) || export_ != nullptr) return false;
  const auto is_overdue = [&](std::string_view name) {
    const Entry* const entry = Raw(db, Key(name));
    return entry != nullptr && IsExpired(*entry);
  };
  return !is_overdue(key.bytes) && std::ranges::none_of(formula->sources, is_overdue);
}

bool Shard::BeginEffect(uint32_t db, uint16_t slot, Verb verb, std::string_view event, LoggedEffect::Words words,
                        LoggedEffect::Words rest) {
  if (!slot_guard_.Allows(slot)) return false;
  ++changes_;
  if (reports_new_keys_) [[unlikely]]
    keys_before_effect_ = KeyCount(db);
  if (export_ != nullptr) [[unlikely]]
    export_->OnEffect(*this, db, slot, verb, words, rest);
  for (const auto& listener : listeners_) listener->OnEffect(*this, db, verb, event, words, rest);
  if (applying_) highest_level_ = std::max(highest_level_, RowOf(verb).level);
  return true;
}

void Shard::LogEffect(uint32_t db, uint16_t slot, Verb verb, std::string_view event, LoggedEffect::Words words,
                      LoggedEffect::Words rest, bool disposable) {
  if (log_ == nullptr || applying_) return;
  const EffectRow& row = RowOf(verb);
  DCHECK_LE(row.level, level_) << row.name << " is not known to all of the group";
  const bool usual = event == row.event || level_ == 0;
  const uint8_t level = usual ? row.level : std::max<uint8_t>(row.level, 1);
  highest_level_ = std::max(highest_level_, level);
  LoggedEffect effect(row.name, usual ? std::string_view() : event, words, rest, level);
  // Keys are still needed afterwards.
  const auto releases = [&] { return row.keys == 1 && words.front().size() <= kKeptByCopyOnce; };
  effect.disposable = disposable && releases();
  if (deferred_ != nullptr) [[unlikely]]
    return deferred_->Append(*log_, db, slot, effect, releases());
  log_->AppendEffect(db, slot, effect);
}

[[gnu::flatten]] bool Shard::Append(uint32_t db, uint16_t slot, Verb verb, std::string_view event,
                                    std::initializer_list<std::string_view> words, LoggedEffect::Words rest) {
  if (!BeginEffect(db, slot, verb, event, words, rest)) return false;
  LogEffect(db, slot, verb, event, words, rest, /*disposable=*/false);
  return true;
}

void Shard::Announce(uint32_t db, uint16_t slot, std::string_view key, std::string_view event, bool exists) {
  if (observers_.empty() || pinned_.IsHidden(slot)) return;
  const Change change{db, slot, key, event, exists};
  if (reports_new_keys_) [[unlikely]]
    ReportIfNew(change);
  for (MutationObserver* observer : observers_) observer->OnChange(change);
}

void Shard::ReportKeyEvent(uint32_t db, uint16_t slot, std::string_view key, std::string_view event) {
  if (pinned_.IsHidden(slot)) return;
  for (MutationObserver* observer : observers_) observer->OnKeyEvent(db, key, event);
}

[[gnu::noinline]] void Shard::ReportIfNew(const Change& change) {
  const bool grown = KeyCount(change.db) > std::exchange(keys_before_effect_, UINT64_MAX);
  if (change.slot != kNoSlot && (grown || change.event == "restore"))
    ReportKeyEvent(change.db, change.slot, change.key, "new");
}

void Shard::ReportNewKey(uint32_t db, const Key& key) {
  keys_before_effect_ = UINT64_MAX;
  if (reports_new_keys_) ReportKeyEvent(db, key.slot, key.bytes, "new");
}

// ---- Strings -------------------------------------------------------------------------------------------------------

void Shard::PutText(uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at, bool keep_expiry) {
  const uint32_t access = AccessNow(access_rule_.counts ? Raw(db, key) : nullptr);
  Entry* const replaced = keyspace_->db(db).Put(key, StringValue::Of(value), expire_at, keep_expiry, access);
  if (replaced != nullptr) keyspace_->FreeLater(replaced);
}

void Shard::SetString(uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at,
                      std::string_view event) {
  if (expire_at == kNoExpiry) {
    if (!Append(db, key.slot, Verb::kSet, event, {key.bytes, value})) return;
  } else {
    if (!Append(db, key.slot, Verb::kSet, event, {key.bytes, value, "PXAT", Decimal(expire_at).text()})) return;
  }
  PutText(db, key, value, expire_at, /*keep_expiry=*/false);
  Announce(db, key.slot, key.bytes, event, true);
  if (expire_at != kNoExpiry && event == "set") Announce(db, key.slot, key.bytes, "expire", true);
}

void Shard::SetComputedString(uint32_t db, const Key& key, size_t size, absl::FunctionRef<void(char*)> compute,
                              const Formula& formula) {
  const std::string_view event = RowOf(formula.verb).event;
  const bool logs_formula = LogsFormula(db, key, size, &formula);
  const auto append = [&](std::string_view value) {
    return logs_formula ? Append(db, key.slot, formula.verb, event, {key.bytes}, formula.words)
                        : Append(db, key.slot, Verb::kSet, event, {key.bytes, value});
  };
  // A short string may be a number, and a long one is stored in pieces while the log needs it in one.
  if (size <= kEmbedLimit || size > kBlobLimit) {
    const auto text = std::make_unique_for_overwrite<char[]>(size);
    compute(text.get());
    const std::string_view value(text.get(), size);
    if ((!logs_formula && StoreSparseString(*this, db, key, value, kNoExpiry, event)) || !append(value)) return;
    PutText(db, key, value, kNoExpiry, /*keep_expiry=*/false);
    return Announce(db, key.slot, key.bytes, event, true);
  }
  Database& database = keyspace_->db(db);
  const Table::Position at = database.Locate(key);
  Entry* const old = at ? at.entry() : nullptr;
  char* data;
  EntryPtr fresh(EntryOps::NewUnwrittenString(key.bytes, size, AccessNow(access_rule_.counts ? old : nullptr), &data));
  compute(data);
  if (!append({data, size})) return;
  if (old == nullptr) {
    database.Insert(key, fresh.release());
  } else {
    database.Edit(key, at, [&fresh](Entry*) { return fresh.release(); });
    keyspace_->FreeLater(old);
  }
  Announce(db, key.slot, key.bytes, event, true);
}

void Shard::SetInteger(uint32_t db, const Key& key, int64_t value, std::string_view event) {
  if (!Append(db, key.slot, Verb::kSet, event, {key.bytes, Decimal(value).text(), "KEEPTTL"})) return;
  const uint32_t access = AccessNow(access_rule_.counts ? Raw(db, key) : nullptr);
  Entry* const replaced = keyspace_->db(db).Put(key, StringValue::Of(value), kNoExpiry, /*keep_expiry=*/true, access);
  if (replaced != nullptr) keyspace_->FreeLater(replaced);
  Announce(db, key.slot, key.bytes, event, true);
}

void Shard::SetStringKeepExpiry(uint32_t db, const Key& key, std::string_view value, std::string_view event,
                                const Formula* formula) {
  const bool allowed = formula != nullptr && LogsFormula(db, key, value.size(), formula)
                           ? Append(db, key.slot, formula->verb, event, {key.bytes}, formula->words)
                           : Append(db, key.slot, Verb::kSet, event, {key.bytes, value, "KEEPTTL"});
  if (!allowed) return;
  PutText(db, key, value, kNoExpiry, /*keep_expiry=*/true);
  Announce(db, key.slot, key.bytes, event, true);
}

size_t Shard::AppendString(uint32_t db, const Key& key, std::string_view suffix) {
  if (HoldsOther(db, key, ValueType::kString)) return 0;
  if (!Append(db, key.slot, Verb::kAppend, "append", {key.bytes, suffix})) return 0;
  const Entry* entry = Raw(db, key);
  size_t size = suffix.size();
  if (entry == nullptr) {
    PutText(db, key, suffix, kNoExpiry, /*keep_expiry=*/false);
  } else {
    const size_t old_size = entry->string_size();
    size += old_size;
    keyspace_->db(db).WriteString(key, old_size, suffix);
  }
  Announce(db, key.slot, key.bytes, "append", true);
  return size;
}

size_t Shard::SetRange(uint32_t db, const Key& key, size_t offset, std::string_view bytes, std::string_view event) {
  if (HoldsOther(db, key, ValueType::kString)) return 0;
  if (!Append(db, key.slot, Verb::kSetRange, event, {key.bytes, Decimal(static_cast<int64_t>(offset)).text(), bytes})) {
    return 0;
  }
  const Entry* entry = Raw(db, key);
  const size_t size = std::max(entry == nullptr ? 0 : entry->string_size(), offset + bytes.size());
  if (entry == nullptr) PutText(db, key, "", kNoExpiry, /*keep_expiry=*/false);
  keyspace_->db(db).WriteString(key, offset, bytes);
  Announce(db, key.slot, key.bytes, event, true);
  return size;
}

// ---- Keys ----------------------------------------------------------------------------------------------------------

bool Shard::EraseEntry(uint32_t db, const Key& key) {
  Entry* const entry = keyspace_->db(db).Extract(key);
  if (entry == nullptr) return false;
  keyspace_->FreeLater(entry);
  return true;
}

void Shard::PutEntry(uint32_t db, const Key& key, Entry* entry) {
  EraseEntry(db, key);
  keyspace_->db(db).Insert(key, entry);
}

bool Shard::HoldsOther(uint32_t db, const Key& key, ValueType type) const {
  const Entry* const entry = Raw(db, key);
  return entry != nullptr && !Holds(*entry, type);
}

bool Shard::Holds(const Entry& entry, ValueType type) const {
  DCHECK(applying_ || entry.type() == type) << "an effect on a value of another type";
  return entry.type() == type;
}

bool Shard::Delete(uint32_t db, const Key& key, std::string_view event, bool /*lazy*/) {
  if (!slot_guard_.Allows(key.slot)) return false;
  const Entry* entry = Raw(db, key);
  if (entry == nullptr) return false;
  if (!applying_ && IsExpired(*entry)) {
    if (decides_expiry_) DeleteExpired(db, key);
    return false;
  }
  if (!Append(db, key.slot, Verb::kDel, event, {key.bytes})) return false;
  EraseEntry(db, key);
  Announce(db, key.slot, key.bytes, event, false);
  return true;
}

void Shard::SetExpiry(uint32_t db, const Key& key, UnixMillis at) {
  if (Raw(db, key) == nullptr) return;
  if (!Append(db, key.slot, Verb::kPexpireAt, "expire", {key.bytes, Decimal(at).text()})) return;
  keyspace_->db(db).SetExpiry(key, at);
  Announce(db, key.slot, key.bytes, "expire", true);
}

bool Shard::ClearExpiry(uint32_t db, const Key& key) {
  const Entry* entry = Raw(db, key);
  if (entry == nullptr || !entry->has_expiry()) return false;
  if (!Append(db, key.slot, Verb::kPersist, "persist", {key.bytes})) return false;
  keyspace_->db(db).SetExpiry(key, kNoExpiry);
  Announce(db, key.slot, key.bytes, "persist", true);
  return true;
}

void Shard::Rename(uint32_t db, const Key& from, const Key& to) {
  if (from.bytes == to.bytes || Raw(db, from) == nullptr) return;
  if (!Append(db, CommonSlot(from, to), Verb::kRename, "", {from.bytes, to.bytes})) return;
  Entry* const entry = keyspace_->db(db).Extract(from);
  EraseEntry(db, to);
  keyspace_->db(db).Insert(to, EntryOps::RenameAs(entry, to.bytes));
  ReportNewKey(db, to);
  Announce(db, from.slot, from.bytes, "rename_from", false);
  Announce(db, to.slot, to.bytes, "rename_to", true);
}

void Shard::Move(uint32_t db, const Key& key, uint32_t to_db) {
  if (db == to_db || Raw(db, key) == nullptr || Raw(to_db, key) != nullptr) return;
  if (!Append(db, key.slot, Verb::kMove, "", {key.bytes, Decimal(to_db).text()})) return;
  keyspace_->db(to_db).Insert(key, keyspace_->db(db).Extract(key));
  ReportNewKey(to_db, key);
  Announce(db, key.slot, key.bytes, "move_from", false);
  Announce(to_db, key.slot, key.bytes, "move_to", true);
}

void Shard::Copy(uint32_t db, const Key& from, uint32_t to_db, const Key& to) {
  const Entry* const source = Raw(db, from);
  if (source == nullptr || (db == to_db && from.bytes == to.bytes)) return;
  if (!Append(db, CommonSlot(from, to), Verb::kCopy, "",
              {from.bytes, to.bytes, "DB", Decimal(to_db).text(), "REPLACE"})) {
    return;
  }
  Entry* const copy = EntryOps::CopyAs(source, to.bytes);
  PutEntry(to_db, to, copy);
  ReportNewKey(to_db, to);
  Announce(to_db, to.slot, to.bytes, "copy_to", true);
}

// ---- Databases -----------------------------------------------------------------------------------------------------

uint64_t Shard::FlushDb(uint32_t db, bool /*lazy*/) {
  const uint64_t keys = KeyCount(db);
  if (!Append(db, kNoSlot, Verb::kFlushDb, "", {})) return 0;
  changes_ += keys;
  DetachDatabase(db);
  Announce(db, kNoSlot, {}, "flushdb", false);
  return keys;
}

uint64_t Shard::FlushAll(bool /*lazy*/) {
  uint64_t keys = 0;
  if (!Append(0, kNoSlot, Verb::kFlushAll, "", {})) return 0;
  const Keyspace::Exclusive exclusive(keyspace_.get());  // once for all databases
  for (uint32_t db = 0; db < databases(); ++db) {
    keys += KeyCount(db);
    DetachDatabase(db);
    Announce(db, kNoSlot, {}, "flushall", false);
  }
  changes_ += keys;
  return keys;
}

void Shard::SwapDb(uint32_t a, uint32_t b) {
  if (!Append(a, kNoSlot, Verb::kSwapDb, "", {Decimal(a).text(), Decimal(b).text()})) return;
  keyspace_->Swap(a, b);
  Announce(a, kNoSlot, {}, "swapdb", true);
  Announce(b, kNoSlot, {}, "swapdb", true);
}

}  // namespace skein::storage
