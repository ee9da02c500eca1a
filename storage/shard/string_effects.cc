#include "storage/shard/string_effects.h"

#include <algorithm>
#include <memory>

#include "storage/keyspace/keyspace.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"
#include "storage/shard/string_runs.h"

namespace skein::storage {

void SetString(WriteContext& context, uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at,
               std::string_view event) {
  if (expire_at == kNoExpiry) {
    if (!context.Append(db, key.slot, Verb::kSet, event, {key.bytes, value})) return;
  } else {
    if (!context.Append(db, key.slot, Verb::kSet, event, {key.bytes, value, "PXAT", Decimal(expire_at).text()})) return;
  }
  PutString(context, db, key, value, expire_at, /*keep_expiry=*/false);
  context.Announce(db, key, event, true);
  if (expire_at != kNoExpiry && event == "set") context.Announce(db, key, "expire", true);
}

void SetComputedString(WriteContext& context, uint32_t db, const Key& key, size_t size,
                       absl::FunctionRef<void(char*)> compute, const Formula& formula) {
  const std::string_view event = RowOf(formula.verb).event;
  const bool logs_formula = LogsFormula(context, db, key, size, &formula);
  const auto append = [&](std::string_view value) {
    return logs_formula ? context.Append(db, key.slot, formula.verb, event, {key.bytes}, formula.words)
                        : context.Append(db, key.slot, Verb::kSet, event, {key.bytes, value});
  };
  // A short string may be a number, and a long one is stored in pieces while the log needs it in one.
  if (size <= kEmbedLimit || size > kBlobLimit) {
    const auto text = std::make_unique_for_overwrite<char[]>(size);
    compute(text.get());
    const std::string_view value(text.get(), size);
    if ((!logs_formula && StoreSparseString(context, db, key, value, kNoExpiry, event)) || !append(value)) return;
    PutString(context, db, key, value, kNoExpiry, /*keep_expiry=*/false);
    return context.Announce(db, key, event, true);
  }
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  Entry* const old = at ? at.entry() : nullptr;
  char* data;
  EntryPtr fresh(EntryOps::NewUnwrittenString(
      key.bytes, size, context.access().Next(context.access().rule().counts ? old : nullptr), &data));
  compute(data);
  if (!append({data, size})) return;
  if (old == nullptr) {
    database.Insert(key, fresh.release());
  } else {
    database.Edit(key, at, [&fresh](Entry*) { return fresh.release(); });
    context.keyspace().FreeLater(old);
  }
  context.Announce(db, key, event, true);
}

void SetInteger(WriteContext& context, uint32_t db, const Key& key, int64_t value, std::string_view event) {
  if (!context.Append(db, key.slot, Verb::kSet, event, {key.bytes, Decimal(value).text(), "KEEPTTL"})) return;
  const uint32_t access =
      context.access().Next(context.access().rule().counts ? FindStored(context, db, key) : nullptr);
  Entry* const replaced =
      context.keyspace().db(db).Put(key, StringValue::Of(value), kNoExpiry, /*keep_expiry=*/true, access);
  if (replaced != nullptr) context.keyspace().FreeLater(replaced);
  context.Announce(db, key, event, true);
}

void SetStringKeepExpiry(WriteContext& context, uint32_t db, const Key& key, std::string_view value,
                         std::string_view event, const Formula* formula) {
  const bool allowed = formula != nullptr && LogsFormula(context, db, key, value.size(), formula)
                           ? context.Append(db, key.slot, formula->verb, event, {key.bytes}, formula->words)
                           : context.Append(db, key.slot, Verb::kSet, event, {key.bytes, value, "KEEPTTL"});
  if (!allowed) return;
  PutString(context, db, key, value, kNoExpiry, /*keep_expiry=*/true);
  context.Announce(db, key, event, true);
}

size_t AppendString(WriteContext& context, uint32_t db, const Key& key, std::string_view suffix) {
  if (HasOtherType(context, db, key, ValueType::kString)) return 0;
  if (!context.Append(db, key.slot, Verb::kAppend, "append", {key.bytes, suffix})) return 0;
  const Entry* entry = FindStored(context, db, key);
  size_t size = suffix.size();
  if (entry == nullptr) {
    PutString(context, db, key, suffix, kNoExpiry, /*keep_expiry=*/false);
  } else {
    const size_t old_size = entry->string_size();
    size += old_size;
    context.keyspace().db(db).WriteString(key, old_size, suffix);
  }
  context.Announce(db, key, "append", true);
  return size;
}

size_t SetRange(WriteContext& context, uint32_t db, const Key& key, size_t offset, std::string_view bytes,
                std::string_view event) {
  if (HasOtherType(context, db, key, ValueType::kString)) return 0;
  if (!context.Append(db, key.slot, Verb::kSetRange, event,
                      {key.bytes, Decimal(static_cast<int64_t>(offset)).text(), bytes})) {
    return 0;
  }
  const Entry* entry = FindStored(context, db, key);
  const size_t size = std::max(entry == nullptr ? 0 : entry->string_size(), offset + bytes.size());
  if (entry == nullptr) PutString(context, db, key, "", kNoExpiry, /*keep_expiry=*/false);
  context.keyspace().db(db).WriteString(key, offset, bytes);
  context.Announce(db, key, event, true);
  return size;
}

}  // namespace skein::storage
