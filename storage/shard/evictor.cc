#include "storage/shard/evictor.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "storage/keyspace/keyspace.h"

namespace skein::storage {

uint64_t Evictor::Random() {
  random_state_ = random_state_ * 6364136223846793005u + 1442695040888963407u;
  return random_state_ ^ (random_state_ >> 32);
}

void Evictor::Consider(uint64_t score, uint32_t db, const Entry& entry) {
  if (kept_.size() == kKept && score <= kept_.front().score) return;
  const std::string_view key = entry.key();
  // One that is kept already may have another score now.
  const auto same = std::find_if(kept_.begin(), kept_.end(),
                                 [&](const Scored& s) { return s.candidate.db == db && s.candidate.key == key; });
  if (same != kept_.end()) {
    kept_.erase(same);
  } else if (kept_.size() == kKept) {
    kept_.erase(kept_.begin());
  }
  const auto at = std::upper_bound(kept_.begin(), kept_.end(), score,
                                   [](uint64_t value, const Scored& s) { return value < s.score; });
  kept_.insert(at, {score, {db, std::string(key)}});
}

void Evictor::Gather(const Keyspace& keyspace, const EvictionRule& rule, const AccessRule& access, UnixMillis now,
                     Exempt exempt) {
  const auto score = [&](const Entry& entry) -> uint64_t {
    switch (rule.first) {
      case EvictionRule::First::kLeastRecent:
        return IdleSecondsOf(entry.access(), now);
      case EvictionRule::First::kLeastUsed:
        return 255 - FrequencyOf(entry.access(), now, access);
      default:
        return std::numeric_limits<uint64_t>::max() - static_cast<uint64_t>(entry.expire_at());
    }
  };
  for (uint32_t db = 0; db < keyspace.databases(); ++db) {
    if (keyspace.db(db).size() == 0) continue;
    keyspace.db(db).Sample(Random(), rule.samples, rule.only_expiring, [&](const Entry& entry) {
      if (!exempt(entry.key())) Consider(score(entry), db, entry);
    });
  }
}

std::optional<Evictor::Candidate> Evictor::Next(const Keyspace& keyspace, const EvictionRule& rule,
                                                const AccessRule& access, UnixMillis now, Exempt exempt) {
  if (!(rule == kept_for_)) {
    kept_.clear();
    kept_for_ = rule;
  }
  if (rule.first == EvictionRule::First::kNone) return std::nullopt;
  const auto size = [&](uint32_t db) {
    return rule.only_expiring ? keyspace.db(db).expiring() : keyspace.db(db).size();
  };
  uint64_t keys = 0;
  for (uint32_t db = 0; db < keyspace.databases(); ++db) keys += size(db);
  // After so many samples of only exempt keys, hardly another key is left.
  constexpr int kMostSamples = 256;
  for (int i = 0; keys != 0 && i < kMostSamples; ++i) {
    if (rule.first == EvictionRule::First::kAny) {
      // Each database in proportion to its keys.
      uint32_t db = 0;
      for (uint64_t rank = Random() % keys; rank >= size(db); ++db) rank -= size(db);
      keyspace.db(db).Sample(Random(), 1, rule.only_expiring, [&](const Entry& entry) { Consider(0, db, entry); });
    } else {
      Gather(keyspace, rule, access, now, exempt);
    }
    while (!kept_.empty()) {
      Candidate best = std::move(kept_.back().candidate);
      kept_.pop_back();
      const Entry* const entry = keyspace.db(best.db).Find(Key(best.key));
      // It may have gone since, or have lost its time to live.
      if (entry != nullptr && (!rule.only_expiring || entry->has_expiry()) && !exempt(best.key)) return best;
    }
  }
  return std::nullopt;
}

}  // namespace skein::storage
