#include "storage/shard/access_tracker.h"

#include <cstddef>
#include <utility>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/prefetcher.h"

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

void AccessTracker::set_rule(const AccessRule& rule) {
  rule_ = rule;
  has_rule_ = true;
  if (!rule.evicts_by_use) TakeHints(/*collect=*/false);
}

void AccessTracker::Set(uint32_t db, const Key& key, uint32_t access) {
  Entry* const entry = keyspace_.db(db).Find(key);
  if (entry == nullptr) return;
  entry->set_access(access);
  ShareUse(key.slot, HintOf(db, *entry, /*replaces=*/true));
}

KeyUse AccessTracker::UseOf(const Entry& entry) const {
  return rule_.evicts_by_use ? KeyUse::Of(entry.access(), AccessTime(), rule_) : KeyUse();
}

uint32_t AccessTracker::AccessOfLoaded(const KeyUse& use) {
  if (!has_rule_ && use.kind != KeyUse::Kind::kUnknown)
    rule_ = {.counts = use.kind == KeyUse::Kind::kFrequency, .decay_minutes = 0, .evicts_by_use = true};
  return use.ToAccess(rule_.counts ? WallClock() : AccessTime(), rule_);
}

UseHint AccessTracker::HintOf(uint32_t db, const Entry& entry, bool replaces) const {
  return {db, entry.key(), rule_.counts ? UseOf(entry).value : entry.access(), rule_.counts, replaces};
}

void AccessTracker::ShareUse(uint16_t slot, const UseHint& hint) {
  if (!rule_.evicts_by_use) return;
  if (collects_hints_) hints_.Add(hint);
  migration_.ExportHint(SlotIn(hint.db, slot), hint);
}

std::vector<std::string> AccessTracker::TakeHints(bool collect) {
  collects_hints_ = collect && rule_.evicts_by_use;
  return hints_.Take();
}

bool AccessTracker::ApplyHints(std::string_view hints, UnixMillis now) {
  constexpr size_t kPrefetched = 64;
  std::vector<std::pair<UseHint, Key>> some;
  Prefetcher prefetcher;
  while (!hints.empty() && rule_.evicts_by_use) {
    some.clear();
    for (UseHint hint; some.size() < kPrefetched && !hints.empty();) {
      if (!ReadUseHint(&hints, &hint)) return false;
      const uint16_t slot = KeySlot(hint.db, hint.key);
      if (hint.counts != rule_.counts || !IsDatabaseId(hint.db, keyspace_.databases()) || !keyspace_.OwnsSlot(slot))
        continue;
      prefetcher.Add(keyspace_.db(hint.db), some.emplace_back(hint, Key(hint.key, slot)).second);
    }
    prefetcher.Run();
    for (const auto& [hint, key] : some) {
      Entry* const entry = keyspace_.db(hint.db).Find(key);
      if (entry == nullptr) continue;
      entry->set_access(AccessAfter(hint, entry->access(), now, rule_));
      ShareUse(key.slot, hint);
    }
  }
  return true;
}

}  // namespace skein::storage
