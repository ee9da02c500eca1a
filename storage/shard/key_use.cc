// How the use of keys enters and leaves a storage shard.
#include <string>
#include <utility>
#include <vector>

#include "storage/base/wall_clock.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/prefetcher.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/shard.h"
#include "storage/shard/slot_export.h"

namespace skein::storage {
namespace {

// The access data of an entry after a hint of the rule's kind.
uint32_t AccessAfter(const UseHint& hint, uint32_t access, UnixMillis now, const AccessRule& rule) {
  const uint32_t known = KeyUse::Of(access, now, rule).value;
  const KeyUse told =
      hint.counts ? KeyUse::Frequency(static_cast<uint8_t>(hint.value)) : KeyUse::Of(hint.value, now, rule);
  const bool more_use = hint.counts ? told.value > known : told.value < known;
  return more_use || hint.replaces ? told.ToAccess(now, rule) : access;
}

}  // namespace

void Shard::set_access_rule(const AccessRule& rule) {
  access_rule_ = rule;
  has_access_rule_ = true;
  if (!rule.evicts_by_use) TakeUseHints(/*collect=*/false);
}

KeyUse Shard::UseOf(const Entry& entry) const {
  return access_rule_.evicts_by_use ? KeyUse::Of(entry.access(), AccessTime(), access_rule_) : KeyUse();
}

uint32_t Shard::AccessOfLoaded(const KeyUse& use) {
  if (!has_access_rule_ && use.kind != KeyUse::Kind::kUnknown)
    access_rule_ = {.counts = use.kind == KeyUse::Kind::kFrequency, .decay_minutes = 0, .evicts_by_use = true};
  return use.ToAccess(access_rule_.counts ? WallClock() : AccessTime(), access_rule_);
}

void Shard::TouchForEffect(const EffectRow& row, const AppliedEffect& effect) {
  // SET does it by itself, and expiration is not a use.
  if (row.keys == 0 || &row == &RowOf(Verb::kSet) || &row == &RowOf(Verb::kDel) ||
      &row == &RowOf(Verb::kProducersExpire) || effect.event == "hexpired") {
    return;
  }
  if (Entry* const entry = Raw(effect.db, effect.key)) entry->set_access(AccessNow(entry));
}

void Shard::SetAccess(uint32_t db, const Key& key, uint32_t access) {
  Entry* const entry = Raw(db, key);
  if (entry == nullptr) return;
  entry->set_access(access);
  ShareUse(key.slot, HintOf(db, *entry, /*replaces=*/true));
}

UseHint Shard::HintOf(uint32_t db, const Entry& entry, bool replaces) const {
  return {db, entry.key(), access_rule_.counts ? UseOf(entry).value : entry.access(), access_rule_.counts, replaces};
}

void Shard::ShareUse(uint16_t slot, const UseHint& hint) {
  if (!access_rule_.evicts_by_use) return;
  if (collects_hints_) hints_.Add(hint);
  if (export_ != nullptr && export_->Covers(slot)) export_->hints().Add(hint);
}

std::vector<std::string> Shard::TakeUseHints(bool collect) {
  collects_hints_ = collect && access_rule_.evicts_by_use;
  return hints_.Take();
}

bool Shard::ApplyUseHints(std::string_view hints, UnixMillis now) {
  constexpr size_t kPrefetched = 64;
  std::vector<std::pair<UseHint, Key>> some;
  Prefetcher prefetcher;
  while (!hints.empty() && access_rule_.evicts_by_use) {
    some.clear();
    for (UseHint hint; some.size() < kPrefetched && !hints.empty();) {
      if (!ReadUseHint(&hints, &hint)) return false;
      const uint16_t slot = KeySlot(hint.key);
      if (hint.counts != access_rule_.counts || hint.db >= databases() || slot % options_.count != index()) continue;
      Prefetch(hint.db, some.emplace_back(hint, Key(hint.key, slot)).second, &prefetcher);
    }
    prefetcher.Run();
    for (const auto& [hint, key] : some) {
      Entry* const entry = Raw(hint.db, key);
      if (entry == nullptr) continue;
      entry->set_access(AccessAfter(hint, entry->access(), now, access_rule_));
      ShareUse(key.slot, hint);
    }
  }
  return true;
}

}  // namespace skein::storage
