#include "ops/admin/changes/change.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"
#include "storage/shard/pending_transactions.h"

namespace skein::admin {

absl::Status CommittedChange::Read(const Transaction& transaction) {
  constexpr size_t kReignDigits = 16;
  const LogRecord& first = *transaction.parts.front();
  id_.assign(first.reign.substr(0, kReignDigits));
  for (const uint64_t number : {uint64_t{first.log}, first.header.lsn}) {
    const fmt::format_int digits(number);
    (id_ += '-').append(digits.data(), digits.size());
  }
  time_ = first.header.time;
  parsed_.words.clear();
  parsed_.effects.clear();
  operations_.clear();
  slots_.clear();

  struct Unread {
    uint32_t log;
    size_t next, end;  // indexes of effects
  };
  absl::InlinedVector<Unread, 4> parts;
  std::vector<std::string_view> notes;
  for (const LogRecord* const part : transaction.parts) {
    const storage::ShardOptions shape{
        .index = part->log, .count = transaction.storage_shards, .databases = storage::kWholeDatabase - 1};
    const size_t begin = parsed_.effects.size();
    RETURN_IF_ERROR(storage::ParseEffects(shape, part->header.db, part->body.view(), &parsed_, &notes));
    parts.push_back({part->log, begin, parsed_.effects.size()});
  }
  transaction_ = {};
  notes_.clear();
  for (const std::string_view note : notes) {
    if (note.starts_with(storage::kTransactionEvent)) notes_.push_back(note.substr(storage::kTransactionEvent.size()));
  }
  if (!notes_.empty()) transaction_ = storage::PendingTransactions::StepOf(notes_.back()).second;
  // The parts have different slots, so any interleaving is correct. This one brings the pieces of a flush together.
  for (bool again = true; std::exchange(again, false);) {
    for (Unread& part : parts) {
      while (part.next < part.end && parsed_.effects[part.next].row->shape.scope != storage::EffectScope::kDatabases) {
        AddOnKeys(OperationAt(part.next++), *transaction.slots);
      }
    }
    for (Unread& part : parts) {
      if (part.next == part.end) continue;
      AddOnDatabases(OperationAt(part.next++), *transaction.slots & SlotsOfLog(part.log, transaction.storage_shards));
      again = true;
    }
  }
  return absl::OkStatus();
}

Operation CommittedChange::OperationAt(size_t index) const {
  const storage::ParsedEffect& effect = parsed_.effects[index];
  return {effect.row, effect.db, effect.key.bytes, parsed_.WordsOf(effect), effect.event, effect.key.slot};
}

void CommittedChange::AddOnKeys(const Operation& operation, const Slots& followed) {
  const storage::EffectShape& shape = operation.row->shape;
  if (shape.has_key() && shape.others == storage::KeyAccess::kNone && followed[operation.slot])
    return operations_.push_back(operation);
  const storage::EffectKeys keys = operation.Keys();
  const auto is_followed = [&](const storage::EffectKey& key) { return followed[storage::KeySlot(key.db, key.name)]; };
  if (std::ranges::all_of(keys, is_followed)) return operations_.push_back(operation);
  const storage::EffectRow& del = storage::RowOf(storage::Verb::kDel);
  for (const storage::EffectKey& key : keys) {
    if (!key.written() || !is_followed(key)) continue;
    const bool moved_away = operation.row->shape.action == storage::EffectAction::kTransfer && &key == &keys.front();
    operations_.push_back(
        {&del, key.db, key.name, {}, moved_away ? del.event : kChangedEvent, storage::KeySlot(key.db, key.name)});
  }
}

void CommittedChange::AddOnDatabases(Operation operation, Slots slots) {
  if (operation.row->shape.action != storage::EffectAction::kFlushDatabase) operation.db = 0;
  if (storage::IsWhole(operation.db)) slots &= Slots().set(storage::WholeSlot(operation.db));
  if (slots.none()) return;
  const Operation* const last = operations_.empty() ? nullptr : &operations_.back();
  if (last != nullptr && last->row == operation.row && last->db == operation.db && last->event == operation.event &&
      std::ranges::equal(last->words, operation.words) && (slots_.front() & slots).none()) {
    slots_.front() |= slots;
    return;
  }
  operation.slots = &slots_.emplace_front(slots);
  operations_.push_back(operation);
}

std::optional<Slots> CommittedChange::Spoils(const Slots& stale) const {
  const auto matters = [](const Operation& operation) {
    return operation.unknown() || operation.row->shape.others != storage::KeyAccess::kNone;
  };
  if (std::ranges::none_of(operations_, matters)) return std::nullopt;
  Slots invalid = stale, before;
  const auto is_invalid_source = [&](const storage::EffectKey& key) {
    return key.read() && invalid.test(storage::KeySlot(key.db, key.name));
  };
  // A consumer skips the whole change in a spoiled slot, so an earlier operation can spoil a further one.
  do {
    before = invalid;
    for (const Operation& operation : operations_) {
      const storage::EffectKeys keys = operation.Keys();
      if (!operation.unknown() && std::ranges::none_of(keys, is_invalid_source)) continue;
      if (operation.slots != nullptr) invalid |= *operation.slots;
      for (const storage::EffectKey& key : keys) {
        if (key.written()) invalid.set(storage::KeySlot(key.db, key.name));
      }
    }
  } while (invalid != before);
  return invalid == stale ? std::nullopt : std::optional(invalid & ~stale);
}

}  // namespace skein::admin
