#include "storage/shard/evictor.h"

#include <algorithm>
#include <limits>

#include "storage/keyspace/keyspace.h"

namespace skein::storage {
namespace {

uint64_t EvictionScore(const Entry& entry, const EvictionRule& rule, const AccessRule& access, UnixMillis now) {
  switch (rule.first) {
    case EvictionRule::First::kLeastRecent:
      return IdleSecondsOf(entry.access(), now);
    case EvictionRule::First::kLeastUsed:
      return 255 - FrequencyOf(entry.access(), now, access);
    case EvictionRule::First::kSoonestGone:
      return std::numeric_limits<uint64_t>::max() - static_cast<uint64_t>(entry.expire_at());
    default:
      return 0;
  }
}

}  // namespace

uint64_t Evictor::Random() {
  random_state_ = random_state_ * 6364136223846793005u + 1442695040888963407u;
  return random_state_ ^ (random_state_ >> 32);
}

void Evictor::Consider(uint64_t score, uint32_t db, const Entry& entry) {
  // One that is kept already may have another score now.
  const auto same = std::ranges::find(kept_, &entry, &Scored::entry);
  if (same != kept_.end()) {
    kept_.erase(same);
  } else if (kept_.size() == kKept) {
    kept_.erase(kept_.begin());
  }
  const Key key(entry.key());
  kept_.insert(std::ranges::upper_bound(kept_, score, {}, &Scored::score), {score, &entry, key.hash, db, key.slot});
}

void Evictor::Gather(const Keyspace& keyspace, const EvictionRule& rule, const AccessRule& access, UnixMillis now,
                     Exempt exempt) {
  for (uint32_t db = 0; db < keyspace.databases(); ++db) {
    if (keyspace.db(db).size() == 0) continue;
    keyspace.db(db).Sample(Random(), size_t{rule.samples} * kBatch, rule.only_expiring, [&](const Entry& entry) {
      const uint64_t score = EvictionScore(entry, rule, access, now);
      if ((kept_.size() < kKept || score > kept_.front().score) && !exempt(entry.key())) Consider(score, db, entry);
    });
  }
  sampled_for_ = kBatch;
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
  // After so many tries that find only exempt keys, hardly another key is left.
  constexpr int kMostTries = 256;
  for (int i = 0; keys != 0 && i < kMostTries; ++i) {
    if (rule.first == EvictionRule::First::kAny) {
      // Each database in proportion to its keys.
      uint32_t db = 0;
      for (uint64_t rank = Random() % keys; rank >= size(db); ++db) rank -= size(db);
      keyspace.db(db).Sample(Random(), 1, rule.only_expiring, [&](const Entry& entry) { Consider(0, db, entry); });
    } else if (sampled_for_ == 0 || kept_.empty()) {
      Gather(keyspace, rule, access, now, exempt);
    }
    if (!kept_.empty()) {
      const Scored best = kept_.back();
      kept_.pop_back();
      sampled_for_ -= sampled_for_ != 0 ? 1 : 0;
      // Since it was sampled it may have gone, been used, or lost its time to live.
      if (!keyspace.db(best.db).Holds(best.slot, best.hash, best.entry)) continue;
      if (EvictionScore(*best.entry, rule, access, now) < best.score) continue;
      if ((rule.only_expiring && !best.entry->has_expiry()) || exempt(best.entry->key())) continue;
      key_ = best.entry->key();
      return Candidate{best.db, Key(key_, best.slot)};
    }
  }
  return std::nullopt;
}

}  // namespace skein::storage
